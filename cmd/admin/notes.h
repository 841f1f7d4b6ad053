/* What admin's commands say beside their result. None of it changes an exit code. */
#ifndef FLOTILLA_CMD_ADMIN_NOTES_H
#define FLOTILLA_CMD_ADMIN_NOTES_H

#include "cmd/admin/admin_ask.h"

/* Asks placement for its advice on labels and rules, which replaces the asker's last answer. Prints
 * it, or adds it to `json` as `advice` if that is not NULL. */
void admin_note_locations(struct admin_asker *asker, cJSON *json);

/* For a command that shows no progress. Set the first two fields, and zero the last. */
struct admin_wait {
    const char *command;
    struct rpc_loop *loop;
    uint64_t next_us;
};

/* Call it whenever the command has to go on waiting. Says why on standard error: some seconds after
 * the first call, and then now and again. */
void admin_note_wait(struct admin_wait *wait, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

#endif
