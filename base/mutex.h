/* Locking that stops the process when it fails, which only a programmer's error can cause. */
#ifndef FLOTILLA_BASE_MUTEX_H
#define FLOTILLA_BASE_MUTEX_H

#include <pthread.h>

#include "base/assert.h"

static inline void mutex_lock(pthread_mutex_t *mutex) {
    ASSERT(pthread_mutex_lock(mutex) == 0);
}

static inline void mutex_unlock(pthread_mutex_t *mutex) {
    ASSERT(pthread_mutex_unlock(mutex) == 0);
}

#endif
