/* One call of the KV service, as a transaction (README.md). Threads: that of the router. */
#ifndef FLOTILLA_ETCD_KV_JOB_H
#define FLOTILLA_ETCD_KV_JOB_H

#include "base/assert.h"
#include "layers/etcd/kv/answer.h"
#include "layers/etcd/kv/kv.h"
#include "router/bulk.h"
#include "router/span_check.h"

#define ETCD_COMPACTED "etcdserver: mvcc: required revision has been compacted"
#define ETCD_FUTURE "etcdserver: mvcc: required revision is a future revision"

/* Keys as etcd names them. An empty end: the one key. An end of one zero byte: no end. */
struct etcd_span {
    struct slice key, end;
};

/* A read and its result. */
struct etcd_read {
    struct etcd_span span;
    size_t rows_max; /* the keys behind so many are only counted */
    bool keys_only;
    bool reverse; /* the rows are the last of the span */
    bool weighs;  /* for a deletion: values are fetched for their sizes, even with `keys_only` */
    bool begun;
    bool packs;            /* its rows go into the answer as they come, and not into `rows` */
    struct slice last_key; /* of the last row that has come and was kept */
    bool expires;          /* that row has a deadline, which etcd's rows cannot tell */
    Etcdserverpb__KeyValue **rows;
    size_t row_count, row_cap;
    int64_t count;
};

/* An operation of the chosen branches. Exactly one of the three requests is set. */
struct etcd_step {
    const Etcdserverpb__RangeRequest *range;
    const Etcdserverpb__PutRequest *put;
    const Etcdserverpb__DeleteRangeRequest *deletion;
    struct etcd_read read;
    struct txn_op op; /* of a put */
    Etcdserverpb__ResponseOp *response;
};

/* The keys that an attempt has found in the intervals that it deletes. */
struct etcd_deletion {
    struct etcd_weighed_key {
        struct slice key;
        uint32_t weight; /* the work of deleting it (ETCD_PART_WEIGHT) */
    } * keys;            /* owned; in key order within each interval */
    uint32_t count, cap, intervals;
    uint64_t weight; /* of all keys */
    size_t event_bytes;
    bool wants_fence;
    struct slice excess; /* the first key that does not fit into the revision; empty: none */
    struct slice rest;   /* the same, once it begins the next portion */
    struct slice *cuts;  /* where the write's parts begin */
    uint32_t cut_count;
};

/* What a DeleteRange has done in earlier revisions. */
struct etcd_portions {
    int64_t deleted;
    struct buf start; /* of `rest` */
    Etcdserverpb__DeleteRangeRequest rest;
};

/* What a conflict throws away. */
struct etcd_attempt {
    struct arena arena;
    uint64_t snapshot; /* RANGE_AT_NOW until the first read is answered */
    bool hopes;        /* that the compares hold: they are guards of its write, and not read */
    uint64_t commit_ts;
    uint64_t refused_ts; /* a read at it shows why such a guard has failed; 0: none has */
    bool knows_compacted;
    int64_t compacted;
    struct etcd_read *compared; /* one for each of the job's compares */
    struct etcd_step *steps;
    uint32_t step_count;
    struct etcd_deletion deletion;
    uint32_t own_guards; /* those of leases follow */
    Etcdserverpb__TxnResponse *response;
};

#define ETCD_SERIALIZABLE_PATIENCE_US 1000000U /* with each request to a leader */
#define ETCD_NO_COMMON_REVISION                                                                \
    "no leader answers, and the replicas have no revision in common for this read; retry, or " \
    "read fewer keys"

struct etcd_job;

/* Of a serializable read (serializable.c); zeros in any other call. */
struct etcd_replicas {
    /* Gets a failed read. True: the job has started over at replicas, or has ended. */
    bool (*take_failure)(struct etcd_job *job, const struct router_reply *reply);
    uint64_t earliest_us; /* it turns to replicas no sooner */
    bool serve;           /* it has done so */
    uint64_t ts;          /* the least that they have told so far */
    size_t spans_begun;
    struct etcd_span rest;  /* of the span that they are being asked about */
    struct slice asked_end; /* of the piece of it that is under way */
};

typedef void etcd_job_fn(struct etcd_job *job);

struct etcd_job {
    struct etcd_kv_call call;
    const Etcdserverpb__TxnRequest *txn;
    struct { /* the Txn around an operation that the client has sent alone */
        Etcdserverpb__TxnRequest txn;
        Etcdserverpb__RequestOp op, *ops[1];
    } bare;
    const Etcdserverpb__Compare **compares; /* of all branches */
    uint32_t compare_count, compare_cap, op_count;
    Etcdserverpb__ResponseHeader header; /* of every response in it */
    struct etcd_attempt attempt;
    struct etcd_replicas replicas;
    struct etcd_answer answer;
    struct router_span_check span_check; /* of a DeleteRange */
    struct etcd_portions portions;
    struct router_fence fence;
    uint64_t fence_hash; /* of its intervals */
    bool has_tried_fence;
    bool is_admitted; /* the router has served a request of it */
    /* The request under way, and what follows it. */
    struct etcd_read *read;
    uint64_t read_ts;
    etcd_job_fn *then;
};

static inline struct etcd_span etcd_span_of(ProtobufCBinaryData key, ProtobufCBinaryData end) {
    return (struct etcd_span){etcd_slice(key), etcd_slice(end)};
}

static inline bool etcd_span_is_open(struct etcd_span span) {
    return span.end.len == 1 && span.end.data[0] == 0;
}

static inline bool etcd_span_has(struct etcd_span span, struct slice key) {
    if (span.end.len == 0) return slice_equal(span.key, key);
    return slice_compare(key, span.key) >= 0 &&
           (etcd_span_is_open(span) || slice_compare(key, span.end) < 0);
}

static inline bool etcd_span_is_empty(struct etcd_span span) {
    return !etcd_span_has(span, span.key);
}

/* ---- job.c: requests to the router. A failure answers the call and frees the job. ---- */

struct etcd_job *etcd_job_new(const struct etcd_kv_call *call);
void etcd_job_reset(struct etcd_job *job); /* for another attempt */
/* These three free the job. */
void etcd_job_reply(struct etcd_job *job, const ProtobufCMessage *response);
void etcd_job_fail(struct etcd_job *job, enum etcd_code code, const char *text);
void etcd_job_fail_router(struct etcd_job *job, enum router_code code, struct slice text);
/* Of a span that is not empty. */
void etcd_job_read(struct etcd_job *job, struct etcd_read *read, uint64_t ts, etcd_job_fn *then);
void etcd_job_read_compacted(struct etcd_job *job, etcd_job_fn *then);
/* `then` finds a commit_ts, or none if it has to decide again. */
void etcd_job_write(struct etcd_job *job, struct txn_command command, etcd_job_fn *then);

/* Sends a request within the call's deadline. `done` may be called before this returns. */
void etcd_job_ask(struct etcd_job *job, struct router_request request, router_done_fn *done,
                  void *ctx);
/* Takes the reply to a read. False: the job has failed, or has started over. */
bool etcd_job_accept(struct etcd_job *job, const struct router_reply *reply);
/* Where the first range of [start, end) ends, as far as the router knows; `end` at the latest. An
 * empty end is none. The result lasts as long as the attempt and `end` do. */
struct slice etcd_job_piece_end(struct etcd_job *job, struct slice start, struct slice end);

/* ---- counting.c ---- */

/* Completes the count of `job->read`, whose rows leave out [start, end), and calls `job->then`. */
void etcd_count_rest(struct etcd_job *job, struct slice start, struct slice end);

/* ---- serializable.c ---- */

/* Of a checked request, before it runs. If it is a serializable read, replicas may serve it. */
void etcd_serializable_begin(struct etcd_job *job);

/* ---- rows.c: etcd's meaning of compares and operations ---- */

/* Appends a row, and counts it. */
Etcdserverpb__KeyValue *etcd_read_add(struct etcd_read *read, struct arena *arena);
bool etcd_compare_holds(const Etcdserverpb__Compare *compare, const struct etcd_read *read);
/* Whether a range can evaluate it, as the guard that the second function makes. */
bool etcd_compare_is_guard(const Etcdserverpb__Compare *compare);
struct txn_guard etcd_compare_guard(const Etcdserverpb__Compare *compare);
/* Of an operation that is no Txn. `after_writes`: earlier steps may change what it reads. */
struct etcd_step etcd_step_of(const Etcdserverpb__RequestOp *op, bool after_writes);
/* Whether it neither filters its rows, nor sorts them by anything but the key. */
bool etcd_range_is_plain(const Etcdserverpb__RangeRequest *range);
bool etcd_step_reads(const struct etcd_step *step);
bool etcd_step_writes_what_it_reads(const struct etcd_step *step);
/* Once all steps have their rows, and the job its header. */
void etcd_step_answer(struct etcd_job *job, struct etcd_step *step);

/* ---- deletion.c ---- */

/* Before the read of an interval to delete. That read weighs its rows. */
void etcd_deletion_begin(struct etcd_job *job, struct etcd_read *read);
/* For each row of such a read. False: its event does not fit, and the row is not kept. */
bool etcd_deletion_admit(struct etcd_job *job, const struct range_row *row);
/* For each row that is kept. `key` is a copy of its key that lasts as long as the attempt. */
void etcd_deletion_weigh(struct etcd_job *job, const struct range_row *row, struct slice key);
/* The read ends early, and the attempt cannot commit as it is. */
static inline bool etcd_deletion_is_interrupted(const struct etcd_deletion *deletion) {
    return deletion->wants_fence || deletion->excess.len > 0;
}
/* Chooses the cuts of a large write, and cuts its guards there. False: it has too many parts. */
bool etcd_deletion_cut(struct etcd_job *job, struct txn_command *command);
/* Ends the deletion before its `excess`. Returns why that is refused, or NULL. */
const char *etcd_deletion_take_portion(struct etcd_job *job);
/* After a commit. True: it was a portion, and the job's request is now for the rest. */
bool etcd_deletion_next_portion(struct etcd_job *job);

/* ---- fence.c ---- */

/* Around what the attempt's write depends on. `then` follows whether the fence stands or not.
 * False: no new fence would help, and `then` does not follow. */
bool etcd_fence_raise(struct etcd_job *job, etcd_job_fn *then);
void etcd_fence_lower(struct etcd_job *job); /* if there is one */
/* Lets the write pass the job's fence. The command has room for one more guard. */
void etcd_fence_pass(struct etcd_job *job, struct txn_command *command);

/* ---- txn.c ---- */

void etcd_txn_run(struct etcd_job *job); /* of a checked request */
void etcd_txn_run_at(struct etcd_job *job, uint64_t snapshot);

#endif
