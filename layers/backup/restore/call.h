/* The one call of a step, to placement or to the archive. The step polls it until it is answered.
 */
#ifndef FLOTILLA_BACKUP_RESTORE_CALL_H
#define FLOTILLA_BACKUP_RESTORE_CALL_H

#include "layers/backup/restore/state.h"

/* Zeroed except `state` is ready for use. */
struct backup_call {
    struct backup_restoring *state;
    enum { BACKUP_CALL_NONE, BACKUP_CALL_UNDER_WAY, BACKUP_CALL_ANSWERED } stage;
    uint64_t first_us, retry_us;
    /* ---- when it is answered ---- */
    enum status status;
    struct buf text;
    struct buf holds;   /* of the answer, encoded one after the other */
    uint64_t successor; /* of an answer to CONTROL_ROLE */
    /* Of placement's last final answer that had them. */
    struct control_facts facts;
    struct role_record role;
};

void backup_call_done(struct backup_call *call);
/* For the next step. An answer of placement that is under way is dropped. */
void backup_call_reset(struct backup_call *call);
void backup_call_repeat(struct backup_call *call, uint64_t pause_us); /* likewise, after a pause */

/* True: the caller now starts an operation of the archive, with the next function and `call`. */
bool backup_call_begins(struct backup_call *call);
void backup_call_answer(void *call, enum status status, const char *error);
/* Sends the request, and again after failures that may pass. True: it is answered. */
bool backup_call_ask(struct backup_call *call, const struct control_request *request);
/* True: it is answered with OK. Any other answer fails the state. */
bool backup_call_succeeded(struct backup_call *call);
bool backup_call_open(struct backup_call *call); /* the archive; true: that has succeeded */

#endif
