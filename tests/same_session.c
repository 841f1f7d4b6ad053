/* Keeps the process of each test in the session of its program.
 *
 * Criterion gives each a session of its own. Where Linux shares processors by session (autogroup),
 * every test would then have the share of a whole cluster, and `nice` would mean nothing. A process
 * group of its own is all that Criterion needs. */
#include <unistd.h>

pid_t setsid(void) {
    return setpgid(0, 0) == 0 ? getpid() : -1;
}
