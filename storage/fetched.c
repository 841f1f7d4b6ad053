/* Reads that are recorded by some threads and played back by another.
 *
 * A *question* is a point read, or the bounds of an iterator. Its answer is a *tape* of steps, each
 * of them a move and the row that it led to; a point read has one step. A player follows the tape
 * as long as it is asked for the same moves, and goes on in its source from there. */
#include "storage/view.h"

#include <pthread.h>
#include <stdatomic.h>

#include "base/assert.h"
#include "base/codec.h"
#include "base/containers/hashmap.h"
#include "base/containers/list.h"
#include "base/memory.h"
#include "base/mutex.h"
#include "storage/engine_impl.h"

enum move { GET, GET_VERSION, SEEK_FIRST, SEEK_LAST, SEEK, SEEK_FOR_PREV, NEXT, PREV };

struct step {
    enum move move;
    struct slice target; /* of SEEK and SEEK_FOR_PREV */
    bool found;
    struct slice key, value;
};

struct answer {
    struct bytesmap_node node; /* by `question` */
    struct buf question, tape;
};

struct player {
    struct storage_engine base;
    struct storage_fetched *fetched;
    struct storage_engine *source;
};

struct storage_fetched {
    struct storage_engine recorder;
    struct player over_engine, over_view;
    struct storage_engine *engine;
    size_t bytes_max;
    _Atomic size_t bytes;  /* that were ever recorded */
    pthread_mutex_t mutex; /* of `answers`, while it records */
    struct bytesmap answers;
    struct buf question; /* the player's scratch */
};

/* ---- questions and tapes ---- */

/* `first` is GET, GET_VERSION, or SEEK for an iterator. */
static void encode_question(struct buf *out, enum move first, enum storage_family family,
                            struct slice key, struct slice upper) {
    buf_clear(out);
    encode_u8(out, (uint8_t)first);
    encode_u8(out, (uint8_t)family);
    encode_bytes(out, key);
    encode_bytes(out, upper);
}

/* False: there is no room for it. */
static bool record_step(struct storage_fetched *fetched, struct buf *tape,
                        const struct step *step) {
    if (atomic_load(&fetched->bytes) >= fetched->bytes_max) return false;
    size_t before = tape->len;
    encode_u8(tape, (uint8_t)step->move);
    encode_bytes(tape, step->target);
    encode_u8(tape, step->found);
    encode_bytes(tape, step->key);
    encode_bytes(tape, step->value);
    atomic_fetch_add(&fetched->bytes, tape->len - before);
    return true;
}

/* False: the tape is at its end. */
static bool play_step(struct decoder *tape, struct step *ret_step) {
    if (decoder_left(tape) == 0) return false;
    ret_step->move = (enum move)decode_u8(tape);
    ret_step->target = decode_bytes(tape);
    ret_step->found = decode_u8(tape) != 0;
    ret_step->key = decode_bytes(tape);
    ret_step->value = decode_bytes(tape);
    ASSERT(!tape->failed);
    return true;
}

static struct answer *answer_new(enum move first, enum storage_family family, struct slice key,
                                 struct slice upper) {
    struct answer *answer = MEMORY_NEW(struct answer);
    encode_question(&answer->question, first, family, key, upper);
    return answer;
}

static void answer_free(struct answer *answer) {
    if (!answer) return;
    buf_done(&answer->question);
    buf_done(&answer->tape);
    memory_free(answer);
}

/* Of two answers to one question, the longer one stays. */
static void keep_take(struct storage_fetched *fetched, struct answer *answer) {
    struct slice question = slice_from_buf(&answer->question);
    mutex_lock(&fetched->mutex);
    struct bytesmap_node *node = bytesmap_get(&fetched->answers, question);
    struct answer *spare = node ? CONTAINER_OF(node, struct answer, node) : NULL;
    if (answer->tape.len > (spare ? spare->tape.len : 0)) {
        if (spare) (void)bytesmap_remove(&fetched->answers, question); /* it is `spare` */
        bytesmap_put(&fetched->answers, &answer->node, question);
        atomic_fetch_add(&fetched->bytes, sizeof(*answer) + question.len);
    } else {
        spare = answer;
    }
    mutex_unlock(&fetched->mutex);
    answer_free(spare);
}

/* Empty: that was not asked. */
static struct decoder find_tape(struct storage_fetched *fetched, enum move first,
                                enum storage_family family, struct slice key, struct slice upper) {
    encode_question(&fetched->question, first, family, key, upper);
    struct bytesmap_node *node =
        bytesmap_get(&fetched->answers, slice_from_buf(&fetched->question));
    if (!node) return decoder_make(SLICE_EMPTY);
    return decoder_make(slice_from_buf(&CONTAINER_OF(node, struct answer, node)->tape));
}

/* ---- point reads ---- */

static void record_point(struct storage_fetched *fetched, enum storage_family family,
                         struct slice key, const struct step *step) {
    struct answer *answer = answer_new(step->move, family, key, SLICE_EMPTY);
    (void)record_step(fetched, &answer->tape, step); /* an empty tape is not kept */
    keep_take(fetched, answer);
}

static enum status record_get(struct storage_engine *base, const struct storage_snapshot *snapshot,
                              enum storage_family family, struct slice key, struct buf *ret_value) {
    struct storage_fetched *fetched = CONTAINER_OF(base, struct storage_fetched, recorder);
    enum status status = storage_get(fetched->engine, snapshot, family, key, ret_value);
    struct step step = {.move = GET, .found = status == STATUS_OK};
    if (step.found) step.value = slice_from_buf(ret_value);
    if (step.found || status == STATUS_NOT_FOUND) record_point(fetched, family, key, &step);
    return status;
}

static enum status play_get(struct storage_engine *base, const struct storage_snapshot *snapshot,
                            enum storage_family family, struct slice key, struct buf *ret_value) {
    const struct player *player = CONTAINER_OF(base, struct player, base);
    struct storage_fetched *fetched = player->fetched;
    struct decoder tape = find_tape(fetched, GET, family, key, SLICE_EMPTY);
    struct step step;
    if (!play_step(&tape, &step))
        return storage_get(player->source, snapshot, family, key, ret_value);
    if (!step.found) return STATUS_NOT_FOUND;
    buf_assign(ret_value, step.value);
    return STATUS_OK;
}

struct version_read {
    struct storage_fetched *fetched;
    struct slice version_key;
    storage_pair_fn *pair;
    void *ctx;
};

static void record_pair(void *ctx, struct slice key, struct slice value) {
    const struct version_read *read = ctx;
    struct step step = {.move = GET_VERSION, .found = true, .key = key, .value = value};
    record_point(read->fetched, STORAGE_DATA, read->version_key, &step);
    read->pair(read->ctx, key, value);
}

static enum status record_get_version(struct storage_engine *base,
                                      const struct storage_snapshot *snapshot,
                                      struct slice version_key, storage_pair_fn *pair, void *ctx) {
    struct storage_fetched *fetched = CONTAINER_OF(base, struct storage_fetched, recorder);
    struct version_read read = {fetched, version_key, pair, ctx};
    enum status status =
        storage_get_version(fetched->engine, snapshot, version_key, record_pair, &read);
    if (status == STATUS_NOT_FOUND)
        record_point(fetched, STORAGE_DATA, version_key, &(struct step){.move = GET_VERSION});
    return status;
}

static enum status play_get_version(struct storage_engine *base,
                                    const struct storage_snapshot *snapshot,
                                    struct slice version_key, storage_pair_fn *pair, void *ctx) {
    const struct player *player = CONTAINER_OF(base, struct player, base);
    struct storage_fetched *fetched = player->fetched;
    struct decoder tape = find_tape(fetched, GET_VERSION, STORAGE_DATA, version_key, SLICE_EMPTY);
    struct step step;
    if (!play_step(&tape, &step))
        return storage_get_version(player->source, snapshot, version_key, pair, ctx);
    if (!step.found) return STATUS_NOT_FOUND;
    pair(ctx, step.key, step.value);
    return STATUS_OK;
}

/* ---- iterators ---- */

struct cursor {
    struct storage_iterator base;
    struct storage_fetched *fetched;
    struct storage_iterator *real; /* NULL: it follows the tape */
    struct step at;                /* the last one */
    /* A recorder's: */
    struct answer *answer;
    bool recording; /* no step was left out */
    /* A player's: */
    struct decoder tape;
    struct storage_engine *source;
    enum storage_family family;
    struct buf lower, upper;
};

static struct cursor *cursor_of(const struct storage_iterator *base) {
    return CONTAINER_OF(base, struct cursor, base);
}

static void move_real(struct storage_iterator *real, enum move move, struct slice target) {
    if (move == SEEK_FIRST) storage_iterator_seek_first(real);
    if (move == SEEK_LAST) storage_iterator_seek_last(real);
    if (move == SEEK) storage_iterator_seek(real, target);
    if (move == SEEK_FOR_PREV) storage_iterator_seek_for_prev(real, target);
    if (move == NEXT) storage_iterator_next(real);
    if (move == PREV) storage_iterator_prev(real);
}

/* The row that it stands on may have been forgotten since (engine.h). Then the seek is the move. */
static void leave_tape(struct cursor *cursor, enum move move, struct slice target) {
    struct storage_iterator *real =
        storage_iterator_new(cursor->source, NULL, cursor->family, slice_from_buf(&cursor->lower),
                             slice_from_buf(&cursor->upper));
    cursor->real = real;
    if (move == NEXT || move == PREV) {
        move_real(real, move == NEXT ? SEEK : SEEK_FOR_PREV, cursor->at.key);
        if (!storage_iterator_valid(real)) return;
        if (!slice_equal(storage_iterator_key(real), cursor->at.key)) return;
    }
    move_real(real, move, target);
}

static void move_cursor(struct storage_iterator *base, enum move move, struct slice target) {
    struct cursor *cursor = cursor_of(base);
    struct step step;
    if (cursor->real) {
        move_real(cursor->real, move, target);
    } else if (play_step(&cursor->tape, &step) && step.move == move &&
               slice_equal(step.target, target)) {
        cursor->at = step;
        return;
    } else {
        leave_tape(cursor, move, target);
    }
    step = (struct step){.move = move, .target = target};
    step.found = storage_iterator_valid(cursor->real);
    if (step.found) {
        step.key = storage_iterator_key(cursor->real);
        step.value = storage_iterator_value(cursor->real);
    }
    cursor->at = step;
    if (!cursor->recording) return;
    cursor->recording = (step.found || storage_iterator_status(cursor->real) == STATUS_OK) &&
                        record_step(cursor->fetched, &cursor->answer->tape, &step);
}

static void seek_first(struct storage_iterator *base) {
    move_cursor(base, SEEK_FIRST, SLICE_EMPTY);
}

static void seek_last(struct storage_iterator *base) {
    move_cursor(base, SEEK_LAST, SLICE_EMPTY);
}

static void seek(struct storage_iterator *base, struct slice key) {
    move_cursor(base, SEEK, key);
}

static void seek_for_prev(struct storage_iterator *base, struct slice key) {
    move_cursor(base, SEEK_FOR_PREV, key);
}

static void next(struct storage_iterator *base) {
    move_cursor(base, NEXT, SLICE_EMPTY);
}

static void prev(struct storage_iterator *base) {
    move_cursor(base, PREV, SLICE_EMPTY);
}

static bool is_valid(const struct storage_iterator *base) {
    return cursor_of(base)->at.found;
}

static struct slice key_of(const struct storage_iterator *base) {
    return cursor_of(base)->at.key;
}

static struct slice value_of(const struct storage_iterator *base) {
    return cursor_of(base)->at.value;
}

static enum status status_of(const struct storage_iterator *base) {
    const struct cursor *cursor = cursor_of(base);
    return cursor->real ? storage_iterator_status(cursor->real) : STATUS_OK;
}

static void cursor_free(struct storage_iterator *base) {
    struct cursor *cursor = cursor_of(base);
    if (cursor->answer) keep_take(cursor->fetched, cursor->answer);
    storage_iterator_free(cursor->real);
    buf_done(&cursor->lower);
    buf_done(&cursor->upper);
    memory_free(cursor);
}

static struct cursor *cursor_new(struct storage_fetched *fetched) {
    static const struct storage_ops ops = {
        .iterator_free = cursor_free,
        .iterator_seek_first = seek_first,
        .iterator_seek_last = seek_last,
        .iterator_seek = seek,
        .iterator_seek_for_prev = seek_for_prev,
        .iterator_next = next,
        .iterator_prev = prev,
        .iterator_valid = is_valid,
        .iterator_key = key_of,
        .iterator_value = value_of,
        .iterator_status = status_of,
    };
    struct cursor *cursor = MEMORY_NEW(struct cursor);
    cursor->base.ops = &ops;
    cursor->fetched = fetched;
    return cursor;
}

static struct storage_iterator *record_iterator(struct storage_engine *base,
                                                const struct storage_snapshot *snapshot,
                                                enum storage_family family, struct slice lower,
                                                struct slice upper) {
    struct cursor *cursor = cursor_new(CONTAINER_OF(base, struct storage_fetched, recorder));
    cursor->real = storage_iterator_new(cursor->fetched->engine, snapshot, family, lower, upper);
    cursor->answer = answer_new(SEEK, family, lower, upper);
    cursor->recording = true;
    return &cursor->base;
}

static struct storage_iterator *play_iterator(struct storage_engine *base,
                                              const struct storage_snapshot *snapshot,
                                              enum storage_family family, struct slice lower,
                                              struct slice upper) {
    const struct player *player = CONTAINER_OF(base, struct player, base);
    struct storage_fetched *fetched = player->fetched;
    struct decoder tape = find_tape(fetched, SEEK, family, lower, upper);
    if (decoder_left(&tape) == 0)
        return storage_iterator_new(player->source, snapshot, family, lower, upper);
    struct cursor *cursor = cursor_new(fetched);
    cursor->tape = tape;
    cursor->source = player->source;
    cursor->family = family;
    cursor->lower = buf_from_slice(lower);
    cursor->upper = buf_from_slice(upper);
    return &cursor->base;
}

/* ---- life ---- */

struct storage_fetched *storage_fetched_new(struct storage_engine *engine, size_t bytes_max) {
    static const struct storage_ops recorder = {
        .get = record_get, .get_version = record_get_version, .iterator_new = record_iterator};
    struct storage_fetched *fetched = MEMORY_NEW(struct storage_fetched);
    fetched->recorder.ops = &recorder;
    fetched->recorder.viewed = fetched->engine = engine;
    fetched->bytes_max = bytes_max;
    ASSERT(pthread_mutex_init(&fetched->mutex, NULL) == 0);
    return fetched;
}

void storage_fetched_free(struct storage_fetched *fetched) {
    if (!fetched) return;
    struct bytesmap_node *node = bytesmap_next(&fetched->answers, NULL);
    while (node) {
        struct answer *answer = CONTAINER_OF(node, struct answer, node);
        node = bytesmap_next(&fetched->answers, node);
        answer_free(answer);
    }
    bytesmap_done(&fetched->answers);
    buf_done(&fetched->question);
    ASSERT(pthread_mutex_destroy(&fetched->mutex) == 0);
    memory_free(fetched);
}

size_t storage_fetched_bytes(const struct storage_fetched *fetched) {
    return atomic_load(&fetched->bytes);
}

struct storage_engine *storage_fetched_recorder(struct storage_fetched *fetched) {
    return &fetched->recorder;
}

struct storage_engine *storage_fetched_player(struct storage_fetched *fetched,
                                              struct storage_engine *source) {
    static const struct storage_ops ops = {
        .get = play_get, .get_version = play_get_version, .iterator_new = play_iterator};
    struct player *player = source == fetched->engine ? &fetched->over_engine : &fetched->over_view;
    player->base.ops = &ops;
    player->base.short_keys_allowed = atomic_load(&fetched->engine->short_keys_allowed);
    player->fetched = fetched;
    player->base.viewed = player->source = source;
    return &player->base;
}
