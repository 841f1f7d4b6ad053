/* Ends a command within two seconds of SIGTERM, whatever it waits for, unless it asks for more.
 *
 * A command first gets some time to stop in order. If a full pipe, a frozen server or a slow store
 * keeps it from that, a thread of this file ends the process by the signal. So a command must leave
 * nothing behind that a kill could not leave too. SIGINT has no deadline, since somebody is there
 * to repeat it (signals.h).
 *
 * Threads: any. Without stop_deadline_start the others have no effect. */
#ifndef FLOTILLA_PROGRAM_STOP_DEADLINE_H
#define FLOTILLA_PROGRAM_STOP_DEADLINE_H

#include <stdbool.h>
#include <stdint.h>

/* After SIGTERM, a command should give up waiting by then, to have time for its last words. */
#define STOP_DEADLINE_PATIENCE_US 1250000U

/* After any fork that no exec follows. Only the first call counts. `command` is a static text, such
 * as "ledger check". */
void stop_deadline_start(const char *command);
/* For a thread that has taken a SIGTERM. One that is still pending needs no call. */
void stop_deadline_note_signal(void);
bool stop_deadline_is_running(void); /* SIGTERM has come */
/* While it is suspended the time does not run, and afterwards it begins anew. */
void stop_deadline_suspend(bool is_suspended);
/* The time begins anew, and is longer by `extra_us`. Before the signal, only the latter counts. */
void stop_deadline_renew(uint32_t extra_us);
/* For a command that waits without a loop: `give_up` runs on this file's thread when the patience
 * is over, and must not block. NULL: no longer; it is not running when this returns. */
void stop_deadline_on_patience_over(void (*give_up)(void *ctx), void *ctx);

#endif
