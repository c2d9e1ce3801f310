// Exposes the reply parser of hiredis to Swift. Only symbols that exist in both hiredis 0.14 and 1.x are used.
#ifndef REDLOCK_CHIREDIS_SHIM_H
#define REDLOCK_CHIREDIS_SHIM_H

#if !__has_include(<hiredis/hiredis.h>)
#ifdef __APPLE__
#error "hiredis is missing: install it with `brew install hiredis`"
#else
#error "hiredis is missing: install it with `apt-get install libhiredis-dev`"
#endif
#endif

#include <hiredis/hiredis.h>

#endif
