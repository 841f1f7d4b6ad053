/* Runs the copier (layers/ledger/copier/copier.h) in a command, and tells what it says. */
#ifndef FLOTILLA_CMD_KV_COPYING_H
#define FLOTILLA_CMD_KV_COPYING_H

#include "cmd/kv/kv.h"
#include "layers/ledger/copier/copier.h"

/* Zeroed, but for the first two and the owner's choices. It must not move. */
struct kv_copying {
    struct kv_session *session;
    const char *command;
    struct ledger_copier *copier; /* the owner frees it */
    uint64_t source_rows;         /* of a new copy, for its progress; 0: unknown */
    bool keeps_error;             /* the owner tells the report's error */
    /* ---- of the request under way ---- */
    router_done_fn *done;
    void *done_ctx;
    bool is_answered;
};

/* Fills in the port, the entropy, the time-out and `note`. The config's `ctx` becomes `copying`. */
void kv_copying_start(struct kv_copying *copying, struct ledger_copier_config config);
/* It gives up after --timeout-ms without an answer. The exit code: OK, or it has said why. */
int kv_copying_run(struct kv_copying *copying, enum ledger_stage stage);
/* Renews a marker, if that is due. For an owner that has other work after that stage. Likewise. */
int kv_copying_renew(struct kv_copying *copying, enum ledger_stage stage);

#endif
