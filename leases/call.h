/* One call of leases.h, and the steps that all kinds share. Folder-private. A call has one request
 * under way. Any function that sends or answers may free the call, so it is the last of its step.
 */
#ifndef FLOTILLA_LEASES_CALL_H
#define FLOTILLA_LEASES_CALL_H

#include "leases/ending.h"
#include "router/claims/lock_set.h"
#include "txn/safeguards.h"

#define LEASE_TIMEOUT_US UINT64_C(5000000)
/* Keys that one write deletes. Each takes up to 16 KiB of TXN_COMMAND_BYTES_MAX. */
#define LEASE_PORTION_KEYS 500U

struct lease_call;
typedef void lease_step_fn(struct lease_call *call);
typedef void lease_reply_fn(struct lease_call *call, const struct router_reply *reply);

/* What the reaper has found: it ends the timer of this version. But if a probe fails before the
 * timer is read, that read may have waited out an outage beside a renewal. */
struct lease_due {
    uint64_t version;
    const uint64_t *failed_probes; /* the reaper's count, which outlives the call */
    uint64_t failed_before;
};

struct lease_call {
    struct lease_env env;
    struct lease_request request;
    struct lease_name name;
    struct lease_due due; /* the reaper's; else zeroed */
    bool tidies;          /* the reaper's: it only drops attachments that are out of date */
    lease_done_fn *done;
    void *ctx;
    struct lease_reply reply;
    struct arena arena;   /* for the whole call */
    struct arena scratch; /* until the next page, or the next read of the timer */
    struct slice timer_key, marker_key;
    lease_reply_fn *on_reply;
    const char *denial; /* replaces the text of a denial, which may name a key; NULL: it does not */
    bool hears_denial;  /* `on_reply` gets that too */
    bool has_result;    /* `reply` has it, and stands even if a further request fails */
    bool has_guessed;   /* a confirmation has been sent before its timer was read */
    bool guess_is_void; /* the hold has turned out to be another than was guessed */
    bool may_have_lost; /* its refusal may come from the writes of another confirmation */
    uint64_t drawn_id[2]; /* of its last write, if the caller gave none */
    /* ---- the timer, as last read ---- */
    lease_step_fn *decide; /* follows each read */
    struct buf value;      /* also as a reservation has written it */
    struct lease_timer timer;
    uint64_t version; /* 0: absent */
    bool has_closed;  /* this call closed the lease */
    /* ---- pages ---- */
    struct buf cursor; /* where the next one begins; empty: there is none */
    uint32_t portion, key_count;
    struct slice *keys;
    struct buf items; /* of the reply: keys or list */
    size_t item_bytes;
    uint32_t own_guard_count;   /* of a write */
    struct txn_outcome refusal; /* of a give-back */
    uint32_t refused_add;       /* its position in the timer, or LEASE_NO_ADD */
    struct lease_waiver waiver; /* of a give-back, also of the rest after a confirmation */
    struct txn_command sent;    /* a confirmation or a give-back, in `scratch` */
};

/* ---- call.c ---- */
struct lease_call *lease_call_new(const struct lease_env *env, const struct lease_request *request,
                                  lease_done_fn *done, void *ctx);
void lease_call_answer(struct lease_call *call, enum lease_result result);
void lease_call_fail(struct lease_call *call, enum router_code code, struct slice text);
void lease_call_fail_unreadable(struct lease_call *call);
void lease_call_fail_unaudited(struct lease_call *call); /* the audit log has no room */
/* `then` gets a reply that is OK. Any other ends the call. */
void lease_call_submit(struct lease_call *call, struct router_request request,
                       lease_reply_fn *then);
/* Likewise, and a read is one at a timestamp. */
void lease_call_send(struct lease_call *call, struct router_request request, lease_reply_fn *then);
void lease_call_write(struct lease_call *call, struct txn_command command, struct slice user,
                      lease_reply_fn *then);
void lease_call_read(struct lease_call *call);           /* the timer; then `decide` */
bool lease_call_is_stale(const struct lease_call *call); /* its `due` does not hold for that read */
/* Notes the reply's first row as the timer. False: it cannot be read. */
bool lease_call_take_timer(struct lease_call *call, const struct router_reply *reply);
bool lease_call_owns(const struct lease_call *call, const struct lease_timer *timer);
void lease_call_deny(struct lease_call *call);
/* Counts one more item of the reply. False: it does not fit, and the reply says `more`. */
bool lease_call_take_room(struct lease_call *call, size_t bytes);
/* Moves the command's arrays into the arena, with room for so many more of each. */
void lease_command_grow(struct txn_command *command, struct arena *arena, uint32_t extra);
/* Adds what creates the call's rows, unless the id is taken. */
void lease_call_add_creation(struct lease_call *call, struct txn_command *command,
                             const struct lease_timer *timer);

static inline struct txn_guard lease_guard_version(struct slice key, uint64_t version) {
    return (struct txn_guard){.kind = TXN_GUARD_VERSION, .key = key, .version = version};
}

static inline struct txn_op lease_op_put(struct slice key, struct slice value) {
    return (struct txn_op){.kind = TXN_OP_PUT, .key = key, .value = value};
}

/* Of a key whose lease ends. The safeguards have let its put pass, and so must let it go. */
static inline struct txn_op lease_op_delete_leased(struct slice key) {
    struct txn_op op = {.kind = TXN_OP_DELETE, .key = key};
    txn_op_consent(&op);
    return op;
}

static inline struct txn_op lease_op_delete(struct slice key) {
    return (struct txn_op){.kind = TXN_OP_DELETE, .key = key};
}

/* The router of `env`, which is borrowed. */
struct router_port lease_env_port(struct lease_env *env);

/* attachments.c: answers with the keys of an open lease. Of a closed one it deletes the keys and
 * the timer, and then calls `decide`. */
void lease_attachments_walk(struct lease_call *call);
/* drain.c: deletes the keys of a closed shared lease, and then its timer. The result is DONE if the
 * call has closed it, else REFUSED. With `more`, keys are left, and `left_ms` says when to go on.
 */
void lease_drain(struct lease_call *call);
/* attachments.c: drops those of keys that no longer have the lease. */
void lease_tidy(const struct lease_env *env, int64_t id, lease_done_fn *done, void *ctx);
struct slice lease_attachment_key(struct arena *arena, int64_t id, struct slice key); /* write.c */
void lease_write_begin(struct lease_call *call);                                      /* likewise */
void lease_hold_begin(struct lease_call *call);                                       /* holds.c */
void lease_list_begin(struct lease_call *call);                                       /* list.c */
/* leases.c: lease_submit, but a renewal is a write of its own. */
void lease_begin_call(const struct lease_env *env, const struct lease_request *request,
                      lease_done_fn *done, void *ctx);
/* leases.c: lets leaders renew the timer of this put in their memory, if they can. */
void lease_mark_if_short(struct txn_op *put, uint64_t ttl_ms);
/* keyed.c: makes the call that of the run which its idempotency key's record tells of, if the
 * reply has one. Returns the reply to go on with, which is a refusal if that run was to confirm
 * another hold. NULL: the record cannot be read. */
const struct router_reply *lease_hold_follow_key(struct lease_call *call,
                                                 const struct router_reply *reply);
/* leases.c: revokes or releases. NOT_FOUND if `due` does not hold. */
void lease_expire(const struct lease_env *env, struct lease_name name, struct lease_due due,
                  lease_done_fn *done, void *ctx);

#endif
