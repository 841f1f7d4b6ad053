/* Holds a test program to its word that it starts no thread. The thread sanitizer does not run such
 * a program, so a thread in it would go unwatched.
 *
 * The linker sends our own calls of pthread_create here. Criterion's are in a shared library, and
 * are not affected. */
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>

int __wrap_pthread_create(pthread_t *thread, const pthread_attr_t *attributes, void *(*run)(void *),
                          void *argument);

int __wrap_pthread_create(pthread_t *thread, const pthread_attr_t *attributes, void *(*run)(void *),
                          void *argument) {
    (void)fputs("This program may start no thread: the thread sanitizer does not run it. Move the "
                "test to one without single_threaded_dep, such as test_range_threads.\n",
                stderr);
    abort();
}
