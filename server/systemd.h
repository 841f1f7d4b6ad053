/* What a server tells systemd, by the protocol of sd_notify(3). Without NOTIFY_SOCKET, nothing.
 *
 * A boot does not finish until each unit has started, and placement may need other hosts that are
 * down. So a server that has waited a few seconds for placement counts as started, and its status
 * says that it waits. A start that is only slow, as after a crash, is waited for to its end.
 *
 * Threads: the main thread. */
#ifndef FLOTILLA_SERVER_SYSTEMD_H
#define FLOTILLA_SERVER_SYSTEMD_H

/* Call it when a wait for placement begins, and then every few seconds while the wait lasts. */
void systemd_note_waiting(void);
void systemd_tell_ready(void);

#endif
