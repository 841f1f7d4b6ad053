/* SIGTERM and SIGINT as calls on the loop's thread.
 *
 * The signals are blocked in every thread and taken by one that waits for them: a handler could do
 * next to nothing safely. */
#ifndef FLOTILLA_PROGRAM_SIGNALS_H
#define FLOTILLA_PROGRAM_SIGNALS_H

#include <stdbool.h>
#include <stdint.h>

#include "rpc/grpc/loop.h"

struct signals;

/* Before any thread is started: blocks the two signals (threads inherit that) and ignores SIGPIPE,
 * so that a reader of the log who leaves does not end the process. */
void signals_block(void);
/* For a command that runs as a service, before any thread is started: SIGHUP, which log rotation
 * and certificate hooks send by habit, only calls `tell`, on the thread of signals_watch. If
 * standard error is a terminal, the signal means that it has closed, and still ends the process. */
void signals_ignore_hangups(void (*tell)(void));
/* Where nobody watches them: SIGTERM and SIGINT end the process again, until signals_block. */
void signals_unblock(void);
/* One of the two has come and nobody has taken it: for waits before there is a loop. */
bool signals_pending(void);
/* In a child between fork and exec: undoes signals_block. Async-signal-safe. */
void signals_restore_in_child(void);

/* From now on `caught` runs on the loop's thread after each signal; `number` counts them. The
 * third ends the process at once: the operator insists. */
typedef void signals_fn(void *ctx, uint32_t number);
struct signals *signals_watch(struct rpc_loop *loop, signals_fn *caught, void *ctx);
/* One has been counted, whether or not the loop has told of it. Cheap; it may lag a moment. */
bool signals_counted(const struct signals *signals);
/* One has come by now, whether or not the loop has told of it. */
bool signals_came(struct signals *signals);
/* Before the loop. `caught` is called no more. NULL is fine. */
void signals_free(struct signals *signals);

#endif
