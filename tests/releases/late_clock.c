/* Preloaded into a stored cluster's placement: the program's own wall clock stands at CLOCK_S, a
 * Unix time that the compiler is given. Shared libraries keep the true one. */
#include <dlfcn.h>
#include <stdbool.h>
#include <sys/auxv.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#ifndef CLOCK_S
#define CLOCK_S 7258118400 /* the year 2200 */
#endif

static bool is_in_program(const void *address) {
    Dl_info caller, program;
    const void *entry = (const void *)getauxval(AT_ENTRY); /* NOLINT(performance-no-int-to-ptr) */
    return dladdr(address, &caller) && dladdr(entry, &program) &&
           caller.dli_fbase == program.dli_fbase;
}

int clock_gettime(clockid_t clock_id, struct timespec *tp) {
    int result = (int)syscall(SYS_clock_gettime, clock_id, tp);
    if (result == 0 && clock_id == CLOCK_REALTIME && is_in_program(__builtin_return_address(0)))
        tp->tv_sec = CLOCK_S;
    return result;
}
