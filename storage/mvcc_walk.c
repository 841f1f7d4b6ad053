/* The reads of mvcc.h that walk over versions with an iterator: scans, neighbours and history. */
#include "storage/mvcc.h"

#include "base/assert.h"
#include "storage/clears/clears.h"
#include "storage/limits.h"
#include "storage/mvcc_format.h"

/* Walking over the versions of one key step by step is cheaper than a seek for about this many. */
#define STEPS_BEFORE_SEEK 8u
/* Of mvcc_each_newest: keys that it leaves by a seek, and versions of a later key that it reads. */
#define KEYS_BEFORE_STEPS 1024u
#define VERSIONS_BEFORE_SEEK 3u
/* Of mvcc_get_neighbours, whose keys are cold: a seek then searches every level. */
#define NEIGHBOUR_STEPS_MAX 16U
/* A scan does not count the keys of a vacant clear. They are worth remembering, like so many. */
#define VACANT_KEYS 1024U

/* ---- walking over keys and their versions ---- */

/* A position on the versions of a span. Reads no further than asked, so that a scan with a limit
 * costs only what it returns. */
struct walk {
    struct storage_iterator *iterator;
    struct buf prefix; /* enc(user key) of the key that the walk is at */
    struct buf target; /* scratch for seeks */
    uint64_t steps;    /* made so far (struct mvcc_pace) */
    bool stands;       /* on this row, which a scan looks at many times: */
    struct slice key, value;
    enum status status;
};

/* It may leave out the deletions of clears above `ts`. */
static void walk_init(struct walk *walk, const struct mvcc_reader *reader, struct slice start,
                      struct slice end, uint64_t ts) {
    *walk = (struct walk){0};
    struct buf begin = {0}, limit = {0};
    mvcc_span_bounds(STORAGE_DATA, start, end, &begin, &limit);
    walk->iterator = mvcc_iterator_new(reader, slice_from_buf(&begin), slice_from_buf(&limit), ts);
    buf_done(&begin);
    buf_done(&limit);
}

static void walk_done(struct walk *walk) {
    storage_iterator_free(walk->iterator);
    buf_done(&walk->prefix);
    buf_done(&walk->target);
}

/* Whether the iterator stands on a well-formed version; otherwise the walk is over and walk->status
 * says why. */
static bool walk_on_version(struct walk *walk) {
    if (walk->status != STATUS_OK) return false;
    if (!walk->stands) {
        walk->status = storage_iterator_status(walk->iterator);
        return false;
    }
    if (walk->key.len < TERMINATOR_BYTES + MVCC_VERSION_BYTES) {
        walk->status = STATUS_CORRUPTION;
        return false;
    }
    return true;
}

/* After every move of a walk, which is counted by what it came to stand on. */
static void walk_moved(struct walk *walk, uint64_t steps) {
    walk->steps += steps;
    walk->stands = storage_iterator_valid(walk->iterator);
    walk->key = walk->stands ? storage_iterator_key(walk->iterator) : SLICE_EMPTY;
    walk->value = walk->stands ? storage_iterator_value(walk->iterator) : SLICE_EMPTY;
    walk->steps += walk->value.len / MVCC_STEP_BYTES;
}

static void walk_next(struct walk *walk) {
    storage_iterator_next(walk->iterator);
    walk_moved(walk, 1);
}

static void walk_prev(struct walk *walk) {
    storage_iterator_prev(walk->iterator);
    walk_moved(walk, 1);
}

static void walk_seek_first(struct walk *walk) {
    storage_iterator_seek_first(walk->iterator);
    walk_moved(walk, MVCC_SEEK_STEPS);
}

static void walk_seek(struct walk *walk, struct slice target) {
    storage_iterator_seek(walk->iterator, target);
    walk_moved(walk, MVCC_SEEK_STEPS);
}

static struct slice walk_prefix(const struct walk *walk) {
    return slice_make(walk->key.data, walk->key.len - MVCC_VERSION_BYTES);
}

static uint64_t walk_commit_ts(const struct walk *walk) {
    return decode_version(walk->key.data + walk->key.len - MVCC_VERSION_BYTES);
}

static bool walk_on_same_key(struct walk *walk) {
    return walk_on_version(walk) && slice_equal(walk_prefix(walk), slice_from_buf(&walk->prefix));
}

static void walk_remember_key(struct walk *walk) {
    buf_assign(&walk->prefix, walk_prefix(walk));
}

/* To the newest version at or below `ts` of the remembered key, when it has one. */
static void walk_seek_version(struct walk *walk, uint64_t ts) {
    uint8_t suffix[MVCC_VERSION_BYTES];
    encode_version(suffix, ts);
    buf_assign(&walk->target, slice_from_buf(&walk->prefix));
    buf_append(&walk->target, slice_make(suffix, sizeof(suffix)));
    walk_seek(walk, slice_from_buf(&walk->target));
}

/* To the first version of the key behind the remembered one. */
static void walk_seek_behind_key(struct walk *walk) {
    buf_assign(&walk->target, slice_from_buf(&walk->prefix));
    mvcc_behind_key(&walk->target);
    walk_seek(walk, slice_from_buf(&walk->target));
}

/* From a version of the remembered key to the newest version at or below `ts`, or off the key. */
static void walk_down_to(struct walk *walk, uint64_t ts) {
    for (unsigned steps = 0; walk_on_same_key(walk) && walk_commit_ts(walk) > ts; steps++) {
        if (steps == STEPS_BEFORE_SEEK) {
            walk_seek_version(walk, ts);
            return;
        }
        walk_next(walk);
    }
}

/* From a version of the remembered key to the first of the next key. */
static void walk_past_key(struct walk *walk) {
    for (unsigned steps = 0; walk_on_same_key(walk); steps++) {
        if (steps == STEPS_BEFORE_SEEK) {
            walk_seek_behind_key(walk);
            return;
        }
        walk_next(walk);
    }
}

/* A vacant clear up to `ts` that has the remembered key; NULL: there is none. */
static const struct storage_clear *walk_vacant(const struct walk *walk, uint64_t ts) {
    return storage_iterator_vacant(walk->iterator, slice_from_buf(&walk->prefix), ts);
}

enum status mvcc_oldest_note(const struct mvcc_reader *reader, struct slice user_key,
                             struct buf *ret_note, size_t *ret_row_bytes) {
    struct buf begin = {0}, limit = {0};
    mvcc_encode_key(&begin, user_key);
    buf_assign(&limit, slice_from_buf(&begin));
    mvcc_behind_key(&limit);
    struct storage_iterator *iterator =
        storage_iterator_new(reader->engine, reader->snapshot, STORAGE_DATA, slice_from_buf(&begin),
                             slice_from_buf(&limit));
    storage_iterator_seek_last(iterator);
    enum status status = storage_iterator_status(iterator);
    if (storage_iterator_valid(iterator)) {
        struct mvcc_version version;
        struct slice note;
        status = decode_row(storage_iterator_value(iterator), &version, &note);
        if (status == STATUS_OK) buf_assign(ret_note, note);
        *ret_row_bytes = storage_iterator_value(iterator).len;
    } else if (status == STATUS_OK) {
        status = STATUS_NOT_FOUND;
    }
    storage_iterator_free(iterator);
    buf_done(&begin);
    buf_done(&limit);
    return status;
}

/* The user key that the walk is at, into `ret_user_key`. False: the walk is over. */
static bool walk_decode_key(struct walk *walk, struct buf *ret_user_key) {
    struct slice prefix = slice_from_buf(&walk->prefix);
    walk->status = mvcc_decode_key(&prefix, ret_user_key);
    if (walk->status == STATUS_OK && prefix.len > 0) walk->status = STATUS_CORRUPTION;
    return walk->status == STATUS_OK;
}

/* As walk_past_key, from the newest version. False: it has come upon a large old one. */
static bool walk_past_small_versions(struct walk *walk) {
    walk_next(walk);
    for (unsigned passed = 1; walk_on_same_key(walk); passed++) {
        bool small = walk->value.len < MVCC_STEP_BYTES;
        if (!small || passed == VERSIONS_BEFORE_SEEK) {
            walk_seek_behind_key(walk);
            return small;
        }
        walk_next(walk);
    }
    return true;
}

/* Steps are much cheaper than seeks, but they read old versions, for which no caller is charged. So
 * only a long walk steps, and only until it meets a large one. */
enum status mvcc_each_newest(const struct mvcc_reader *reader, struct slice start, struct slice end,
                             mvcc_newest_fn *newest, void *ctx) {
    struct walk walk;
    struct buf user_key = {0};
    walk_init(&walk, reader, start, end, MVCC_TS_MAX);
    walk_seek_first(&walk);
    bool may_step = true;
    for (uint64_t keys = 1; walk_on_version(&walk); keys++) {
        struct mvcc_version version = {.commit_ts = walk_commit_ts(&walk)};
        walk_remember_key(&walk);
        if (!walk_decode_key(&walk, &user_key)) break;
        walk.status = decode_record(walk.value, &version);
        if (walk.status != STATUS_OK) break;
        if (!newest(ctx, slice_from_buf(&user_key), &version)) break;
        const struct storage_clear *vacant = walk_vacant(&walk, version.commit_ts);
        if (vacant)
            walk_seek(&walk, vacant->end);
        else if (may_step && keys > KEYS_BEFORE_STEPS)
            may_step = walk_past_small_versions(&walk);
        else
            walk_seek_behind_key(&walk); /* newest versions come first */
    }
    enum status status = walk.status;
    walk_done(&walk);
    buf_done(&user_key);
    return status;
}

/* To the first row at or behind walk->prefix. */
static void walk_forward_to_prefix(struct walk *walk) {
    const struct slice target = slice_from_buf(&walk->prefix);
    for (unsigned steps = 0; walk_on_version(walk) && slice_compare(walk->key, target) < 0;
         steps++) {
        if (steps < NEIGHBOUR_STEPS_MAX && walk->value.len < MVCC_STEP_BYTES)
            walk_next(walk);
        else
            walk_seek(walk, target);
    }
}

enum status mvcc_get_neighbours(const struct mvcc_reader *reader,
                                const struct mvcc_neighbours *neighbours, bool *ret_rest_is_empty) {
    ASSERT_CMP(neighbours->count, >, 0);
    struct walk walk;
    walk_init(&walk, reader, neighbours->keys[0], neighbours->end, MVCC_TS_MAX);
    walk_seek_first(&walk);
    for (size_t i = 0; i < neighbours->count; i++) {
        struct mvcc_version version = {.kind = MVCC_DELETE};
        buf_clear(&walk.prefix);
        mvcc_encode_key(&walk.prefix, neighbours->keys[i]);
        walk_forward_to_prefix(&walk);
        if (walk_on_same_key(&walk)) {
            version.commit_ts = walk_commit_ts(&walk);
            walk.status = decode_record(walk.value, &version);
        }
        if (walk.status != STATUS_OK) break;
        neighbours->take(neighbours->ctx, neighbours->keys[i], &version);
    }
    mvcc_behind_key(&walk.prefix);
    walk_forward_to_prefix(&walk);
    const bool is_empty = !walk_on_version(&walk);
    const enum status status = walk.status;
    if (status == STATUS_OK) *ret_rest_is_empty = is_empty;
    walk_done(&walk);
    return status;
}

/* The deleted keys that a scan has passed since the last other one. */
struct scan_run {
    struct slice start, end; /* of the scan */
    bool reverse;
    bool follows_key;         /* false: it begins where the scan does */
    uint64_t keys, newest_ts; /* of the run */
    struct buf first, last;   /* in the scan's order */
};

/* A row callback with what it needs to be called. */
struct row_sink {
    mvcc_newest_fn *row;
    void *ctx;
    struct buf user_key; /* scratch */
    struct mvcc_pace *pace;
    struct scan_run run;
};

/* The walk is about to leave the key that it remembers for the one that it stands on. */
static bool out_of_steps(const struct walk *walk, const struct row_sink *sink) {
    return sink->pace && walk->prefix.len > 0 && walk->steps >= sink->pace->steps_left;
}

/* Hands over the row when it is alive; false ends the scan. */
static bool emit(struct walk *walk, struct row_sink *sink, uint64_t commit_ts,
                 struct slice record) {
    struct mvcc_version version;
    walk->status = decode_record(record, &version);
    if (walk->status != STATUS_OK) return false;
    if (version.kind == MVCC_DELETE) return true;
    if (!walk_decode_key(walk, &sink->user_key)) return false;
    version.commit_ts = commit_ts;
    return sink->row(sink->ctx, slice_from_buf(&sink->user_key), &version);
}

/* The newest version of the remembered key is a deletion. */
static void extend_run(struct walk *walk, struct row_sink *sink, uint64_t deleted_ts) {
    struct scan_run *run = &sink->run;
    if (!sink->pace || !sink->pace->dead) return;
    if (!walk_decode_key(walk, &run->last)) {
        run->keys = 0;
        return;
    }
    if (run->keys++ == 0) buf_assign(&run->first, slice_from_buf(&run->last));
    if (deleted_ts > run->newest_ts) run->newest_ts = deleted_ts;
}

/* `is_last`: the scan's span has no further key. */
static void report_run(struct row_sink *sink, bool is_last) {
    struct scan_run *run = &sink->run;
    const bool is_lowest = run->reverse ? is_last : !run->follows_key;
    const bool is_highest = run->reverse ? !run->follows_key : is_last;
    struct buf *low = run->reverse ? &run->last : &run->first;
    struct buf *high = run->reverse ? &run->first : &run->last;
    buf_append_byte(high, 0);
    struct mvcc_dead_span span = {.start = is_lowest ? run->start : slice_from_buf(low),
                                  .end = slice_from_buf(high),
                                  .newest_ts = run->newest_ts,
                                  .keys = run->keys};
    if (is_highest && run->end.len > 0)
        span.end = run->end;
    else if (!run->reverse && sink->pace->resume.len > 0)
        span.end = slice_from_buf(&sink->pace->resume); /* so that the next page's run touches it */
    sink->pace->dead(sink->pace->dead_ctx, &span);
    run->keys = run->newest_ts = 0;
}

/* The remembered key has a value, or a version that is too new for the scan. */
static void end_run(struct row_sink *sink) {
    if (sink->run.keys > 0) report_run(sink, false);
    sink->run.follows_key = true;
}

/* The remembered key is deleted. Returns the clear that the scan may pass as a whole, or NULL. */
static const struct storage_clear *extend_run_by_clear(const struct walk *walk, uint64_t read_ts,
                                                       struct scan_run *run) {
    const struct storage_clear *vacant = walk_vacant(walk, read_ts);
    if (!vacant || run->keys == 0) return vacant;
    run->keys += VACANT_KEYS;
    if (vacant->ts > run->newest_ts) run->newest_ts = vacant->ts;
    return vacant;
}

static void scan_forward(struct walk *walk, uint64_t read_ts, struct row_sink *sink) {
    walk_seek_first(walk);
    while (walk_on_version(walk)) {
        bool over = out_of_steps(walk, sink);
        walk_remember_key(walk);
        if (over) {
            (void)walk_decode_key(walk, &sink->pace->resume); /* the walk has its status */
            return;
        }
        const uint64_t newest_ts = walk_commit_ts(walk);
        const struct storage_clear *vacant = NULL;
        if (newest_ts <= read_ts && mvcc_row_is_deletion(walk->value)) {
            extend_run(walk, sink, newest_ts);
            vacant = extend_run_by_clear(walk, read_ts, &sink->run);
        } else {
            end_run(sink);
        }
        if (vacant) {
            walk_seek(walk, vacant->end);
            continue;
        }
        walk_down_to(walk, read_ts);
        if (!walk_on_same_key(walk)) continue;
        if (!emit(walk, sink, walk_commit_ts(walk), walk->value)) return;
        walk_past_key(walk);
    }
}

/* What a reader sees of a key. */
struct seen_version {
    struct buf record;
    uint64_t commit_ts;
    bool is_newest; /* false also where the walk has not looked */
};

/* From the oldest version of the remembered key back towards newer ones while they are old enough
 * for the reader; the last such is kept in `ret_seen`. Returns whether there was one. Leaves the
 * walk on the key before. */
static bool walk_back_over_key(struct walk *walk, uint64_t read_ts, struct seen_version *ret_seen) {
    bool found = false;
    unsigned steps = 0;
    while (walk_on_same_key(walk) && walk_commit_ts(walk) <= read_ts) {
        if (steps++ == STEPS_BEFORE_SEEK) {
            walk_seek_version(walk, read_ts);
            /* There is one: the walk just stood on it or on an older one. */
            if (!walk_on_same_key(walk)) break;
        }
        ret_seen->commit_ts = walk_commit_ts(walk);
        buf_assign(&ret_seen->record, walk->value);
        found = true;
        if (steps > STEPS_BEFORE_SEEK && !mvcc_row_is_deletion(slice_from_buf(&ret_seen->record)))
            break;
        walk_prev(walk);
    }
    ret_seen->is_newest = !walk_on_same_key(walk);
    if (!ret_seen->is_newest) {
        storage_iterator_seek_for_prev(walk->iterator, slice_from_buf(&walk->prefix));
        walk_moved(walk, MVCC_SEEK_STEPS);
    }
    return found && walk->status == STATUS_OK;
}

static void scan_backward(struct walk *walk, uint64_t read_ts, struct row_sink *sink) {
    struct seen_version seen = {0};
    storage_iterator_seek_last(walk->iterator);
    walk_moved(walk, MVCC_SEEK_STEPS);
    while (walk_on_version(walk)) {
        if (out_of_steps(walk, sink)) {
            (void)walk_decode_key(walk, &sink->pace->resume); /* the walk has its status */
            break;
        }
        walk_remember_key(walk);
        const bool found = walk_back_over_key(walk, read_ts, &seen);
        const struct slice record = slice_from_buf(&seen.record);
        const struct storage_clear *vacant = NULL;
        if (found && seen.is_newest && mvcc_row_is_deletion(record)) {
            extend_run(walk, sink, seen.commit_ts);
            vacant = extend_run_by_clear(walk, read_ts, &sink->run);
        } else {
            end_run(sink);
        }
        if (found && !emit(walk, sink, seen.commit_ts, record)) break;
        if (!vacant || !walk_on_version(walk)) continue;
        storage_iterator_seek_for_prev(walk->iterator, vacant->begin);
        walk_moved(walk, MVCC_SEEK_STEPS);
    }
    buf_done(&seen.record);
}

enum status mvcc_scan_versions(const struct mvcc_reader *reader, struct slice start,
                               struct slice end, uint64_t read_ts, bool reverse,
                               mvcc_newest_fn *row, void *ctx, struct mvcc_pace *pace) {
    struct walk walk;
    struct row_sink sink = {.row = row,
                            .ctx = ctx,
                            .pace = pace,
                            .run = {.start = start, .end = end, .reverse = reverse}};
    if (pace) buf_clear(&pace->resume);
    walk_init(&walk, reader, start, end, read_ts);
    if (reverse)
        scan_backward(&walk, read_ts, &sink);
    else
        scan_forward(&walk, read_ts, &sink);
    enum status status = walk.status;
    /* A reverse walk has left a key before its row was handed over, and that may have ended it. */
    if (status == STATUS_OK) status = storage_iterator_status(walk.iterator);
    if (pace) pace->steps_left -= walk.steps < pace->steps_left ? walk.steps : pace->steps_left;
    if (sink.run.keys > 0 && status != STATUS_CORRUPTION)
        report_run(&sink, status == STATUS_OK && !storage_iterator_valid(walk.iterator));
    walk_done(&walk);
    buf_done(&sink.user_key);
    buf_done(&sink.run.first);
    buf_done(&sink.run.last);
    return status;
}

struct value_sink {
    mvcc_row_fn *row;
    void *ctx;
};

static bool emit_value(void *ctx, struct slice user_key, const struct mvcc_version *version) {
    const struct value_sink *sink = ctx;
    return sink->row(sink->ctx, user_key, version->commit_ts, version->value);
}

enum status mvcc_scan(const struct mvcc_reader *reader, struct slice start, struct slice end,
                      uint64_t read_ts, bool reverse, mvcc_row_fn *row, void *ctx,
                      struct mvcc_pace *pace) {
    struct value_sink sink = {row, ctx};
    return mvcc_scan_versions(reader, start, end, read_ts, reverse, emit_value, &sink, pace);
}

/* ---- history ---- */

struct changes {
    struct walk walk;
    struct mvcc_history *history;
    struct mvcc_pace *pace;
    mvcc_change_fn *change;
    void *ctx;
    struct buf user_key; /* that the walk is at */
    struct buf before;   /* the row of the version before */
    uint64_t before_ts;  /* 0: there is none */
    bool moved;          /* a change was taken or a key passed: the call may end */
};

static bool changes_out_of_steps(const struct changes *changes) {
    return changes->moved && changes->walk.steps >= changes->pace->steps_left;
}

/* What the key has above `seen`, and all behind it, is for another call. */
static void resume_at_key(struct changes *changes, uint64_t seen) {
    changes->history->start_after = seen;
    buf_assign(&changes->pace->resume, slice_from_buf(&changes->user_key));
}

static bool hand_over(struct changes *changes) {
    struct walk *walk = &changes->walk;
    struct mvcc_change change = {.key = slice_from_buf(&changes->user_key),
                                 .version.commit_ts = walk_commit_ts(walk),
                                 .before.commit_ts = changes->before_ts};
    walk->status = decode_record(walk->value, &change.version);
    if (walk->status == STATUS_OK && changes->before_ts > 0)
        walk->status = decode_record(slice_from_buf(&changes->before), &change.before);
    return walk->status == STATUS_OK && changes->change(changes->ctx, &change);
}

static void remember_before(struct changes *changes) {
    changes->before_ts = walk_commit_ts(&changes->walk);
    buf_assign(&changes->before, changes->walk.value);
}

/* From the newest version that was seen, or from behind the key, to the next newer one. */
static void walk_up_from(struct walk *walk, uint64_t seen) {
    uint8_t suffix[MVCC_VERSION_BYTES];
    encode_version(suffix, seen + 1);
    buf_assign(&walk->target, slice_from_buf(&walk->prefix));
    buf_append(&walk->target, slice_make(suffix, sizeof(suffix)));
    storage_iterator_seek_for_prev(walk->iterator, slice_from_buf(&walk->target));
    walk_moved(walk, MVCC_SEEK_STEPS);
}

/* False: the call is over. */
static bool changes_of_key(struct changes *changes, uint64_t seen) {
    struct walk *walk = &changes->walk;
    changes->before_ts = 0;
    walk_seek_version(walk, seen);
    if (walk_on_same_key(walk)) remember_before(changes);
    if (walk->status != STATUS_OK) return false;
    for (walk_up_from(walk, seen);
         walk_on_same_key(walk) && walk_commit_ts(walk) <= changes->history->until;
         walk_prev(walk)) {
        if (changes_out_of_steps(changes) || !hand_over(changes)) {
            resume_at_key(changes, seen);
            return false;
        }
        remember_before(changes);
        seen = changes->before_ts;
        changes->moved = true;
    }
    if (walk->status == STATUS_OK) walk_seek_behind_key(walk);
    return walk->status == STATUS_OK;
}

static void each_change(struct changes *changes) {
    struct walk *walk = &changes->walk;
    const struct mvcc_history *history = changes->history;
    walk_seek_first(walk);
    while (walk_on_version(walk)) {
        uint64_t seen = history->after;
        walk_remember_key(walk);
        if (!walk_decode_key(walk, &changes->user_key)) return;
        if (changes_out_of_steps(changes)) {
            resume_at_key(changes, seen);
            return;
        }
        if (!changes->moved && history->start_after > seen &&
            slice_equal(slice_from_buf(&changes->user_key), history->start))
            seen = history->start_after;
        if (walk_commit_ts(walk) <= seen)
            walk_past_key(walk);
        else if (!changes_of_key(changes, seen))
            return;
        changes->moved = true;
    }
}

enum status mvcc_each_change(const struct mvcc_reader *reader, struct mvcc_history *history,
                             mvcc_change_fn *change, void *ctx, struct mvcc_pace *pace) {
    struct changes changes = {.history = history, .pace = pace, .change = change, .ctx = ctx};
    buf_clear(&pace->resume);
    walk_init(&changes.walk, reader, history->start, history->end, MVCC_TS_MAX);
    each_change(&changes);
    enum status status = changes.walk.status;
    if (status == STATUS_OK) status = storage_iterator_status(changes.walk.iterator);
    pace->steps_left -=
        changes.walk.steps < pace->steps_left ? changes.walk.steps : pace->steps_left;
    walk_done(&changes.walk);
    buf_done(&changes.user_key);
    buf_done(&changes.before);
    return status;
}
