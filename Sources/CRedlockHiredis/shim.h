// hiredis' reply reader. Only names that hiredis 0.14 and 1.x share are used.
#ifndef REDLOCK_CHIREDIS_SHIM_H
#define REDLOCK_CHIREDIS_SHIM_H

#if !__has_include(<hiredis/hiredis.h>)
#error "hiredis is missing: install it with `apt-get install libhiredis-dev` or `brew install hiredis`"
#endif

#include <hiredis/hiredis.h>

#endif
