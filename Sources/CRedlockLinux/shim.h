// Declarations that Swift's Glibc module lacks: epoll, timerfd, eventfd, and malloc_trim (for measurements).
#ifndef REDLOCK_CLINUX_SHIM_H
#define REDLOCK_CLINUX_SHIM_H

#include <malloc.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/timerfd.h>

#endif
