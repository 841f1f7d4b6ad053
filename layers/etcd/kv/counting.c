/* Counts the keys of a read that lie behind its rows.
 *
 * If an earlier page of the same list has left its count (counts.h), only the keys between that
 * page and this one are counted. Either interval is cut where ranges meet, and the pieces are
 * counted in parallel. The router follows splits and merges, so a wrong cut only costs time. */
#include "layers/etcd/kv/counts.h"
#include "layers/etcd/kv/job.h"
#include "layers/etcd/revision.h"

#define PIECES_MAX 16U /* under way at once */

struct piece {
    struct counting *counting;
    struct slice start, end; /* what is left to count; an empty end is none */
    enum { PIECE_FREE, PIECE_READY, PIECE_ASKED } state;
};

/* It lives in the attempt's arena, and the job does nothing else meanwhile. */
struct counting {
    struct etcd_job *job;
    struct slice start, end; /* what no piece has taken yet, if `remains` */
    bool remains;
    bool subtracts;              /* these keys are in the read's count, but not in its span */
    bool advancing;              /* `advance` is on the stack */
    struct router_reply failure; /* the first one */
    struct piece pieces[PIECES_MAX];
};

static void advance(struct counting *counting);

static void on_counted(void *ctx, const struct router_reply *reply) {
    struct piece *piece = ctx;
    struct counting *counting = piece->counting;
    struct etcd_job *job = counting->job;
    piece->state = PIECE_FREE;
    if (reply->code == ROUTER_OK && etcd_job_accept(job, reply)) {
        job->read->count += counting->subtracts ? -(int64_t)reply->count : (int64_t)reply->count;
        if (reply->more) {
            piece->start = arena_copy(&job->attempt.arena, reply->resume);
            piece->state = PIECE_READY;
        }
    } else if (counting->failure.code == ROUTER_OK) {
        counting->failure =
            (struct router_reply){.code = reply->code,
                                  .reason = reply->reason,
                                  .text = arena_copy(&job->attempt.arena, reply->text)};
    }
    if (!counting->advancing) advance(counting);
}

static void ask(struct piece *piece) {
    struct etcd_job *job = piece->counting->job;
    struct router_request request = {.op = ROUTER_SCAN,
                                     .read_mode = RANGE_READ_AT,
                                     .at = job->read_ts,
                                     .start = piece->start,
                                     .end = piece->end,
                                     .count_only = true,
                                     .byte_limit = 1 /* it needs no room for rows */};
    piece->state = PIECE_ASKED;
    etcd_job_ask(job, request, on_counted, piece);
}

static void take(struct counting *counting, struct piece *piece) {
    struct slice end = etcd_job_piece_end(counting->job, counting->start, counting->end);
    *piece = (struct piece){counting, counting->start, end, PIECE_READY};
    counting->remains = !slice_equal(end, counting->end);
    counting->start = end;
}

/* False: it is free, and stays so. The router may answer before it returns. */
static bool keep_busy(struct counting *counting, struct piece *piece) {
    while (piece->state != PIECE_ASKED) {
        if (counting->failure.code != ROUTER_OK) return false;
        if (piece->state == PIECE_FREE && !counting->remains) return false;
        if (piece->state == PIECE_FREE) take(counting, piece);
        ask(piece);
    }
    return true;
}

/* Whether a piece is under way. A submission may also bring the answers of other pieces. */
static bool fill(struct counting *counting) {
    /* The first answer tells the timestamp for the others. */
    for (uint32_t i = 0; i < PIECES_MAX; i++)
        if (keep_busy(counting, &counting->pieces[i]) && counting->job->read_ts == RANGE_AT_NOW)
            return true;
    bool asked = false;
    for (uint32_t i = 0; i < PIECES_MAX; i++)
        asked |= counting->pieces[i].state == PIECE_ASKED;
    return asked;
}

static bool has_work(const struct counting *counting) {
    bool ready = counting->remains;
    for (uint32_t i = 0; i < PIECES_MAX; i++)
        ready |= counting->pieces[i].state == PIECE_READY;
    return ready && counting->failure.code == ROUTER_OK;
}

/* A failure too waits for all pieces, because it frees the job. */
static void advance(struct counting *counting) {
    struct etcd_job *job = counting->job;
    bool waits = false;
    counting->advancing = true;
    while (!(waits = fill(counting)) && has_work(counting)) {
    }
    counting->advancing = false;
    if (waits) return;
    const struct router_reply failure = counting->failure;
    if (etcd_job_accept(job, &failure)) job->then(job);
}

/* The earlier page may have been another user's. */
static bool may_read(const struct etcd_job *job, struct slice start, struct slice end) {
    const struct etcd_caller *caller = &job->call.caller;
    struct buf error = {0};
    enum router_code code =
        caller->io->check_read(caller->ctx, &(struct router_interval){start, end}, &error);
    buf_done(&error);
    return code == ROUTER_OK;
}

static void narrow_to_gap(struct counting *counting) {
    struct etcd_job *job = counting->job;
    const struct etcd_span span = job->read->span;
    int64_t revision = etcd_revision_from_ts(job->read_ts);
    struct etcd_counted known;
    if (etcd_revision_to_ts(revision) != job->read_ts ||
        !etcd_counts_find(job->call.counts, span.end, revision, &known))
        return;
    int order = slice_compare(known.start, span.key);
    if (order < 0 && !may_read(job, known.start, span.key)) return;
    struct slice start = order == 0 ? span.key : arena_copy(&job->attempt.arena, known.start);
    counting->subtracts = order < 0;
    counting->start = order < 0 ? start : span.key;
    counting->end = order < 0 ? span.key : start;
    counting->remains = order != 0;
    job->read->count = known.count;
}

void etcd_count_rest(struct etcd_job *job, struct slice start, struct slice end) {
    struct arena *arena = &job->attempt.arena;
    struct counting *counting = arena_alloc(arena, sizeof(*counting));
    *counting = (struct counting){.job = job,
                                  .start = arena_copy(arena, start),
                                  .end = arena_copy(arena, end),
                                  .remains = true};
    narrow_to_gap(counting);
    advance(counting);
}
