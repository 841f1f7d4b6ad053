/* Preloaded into PostgreSQL, whose processes then stay in the session of the benchmark. See
 * bench/compare/background.py. */
#include <unistd.h>

pid_t setsid(void) {
    return setpgid(0, 0) == 0 ? getpid() : -1;
}
