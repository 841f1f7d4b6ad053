#include "clients/c/bounds.h"

#include "base/memory.h"
#include "clients/c/retry.h"
#include "router/span_questions.h"

#define BOUNDS_MAX 16384U
/* A cluster that does not answer should be reported by the write, and not much later. */
#define TIMEOUT_DIVISOR 4U

size_t library_bounds_rank(const struct library_bounds *bounds, struct slice key) {
    size_t low = 0, high = bounds->count;
    while (low < high) {
        const size_t middle = low + (high - low) / 2;
        if (slice_compare(bounds->keys[middle], key) <= 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

void library_bounds_add(struct library_bounds *bounds, struct slice key) {
    const size_t at = library_bounds_rank(bounds, key);
    MEMORY_RESERVE(bounds->keys, bounds->cap, bounds->count + 1);
    memmove(&bounds->keys[at + 1], &bounds->keys[at], (bounds->count - at) * sizeof(*bounds->keys));
    bounds->keys[at] = arena_copy(&bounds->arena, key);
    bounds->count++;
}

/* Adds the bounds behind `least`, up to and including `greatest`. */
static void ask(struct library_bounds *bounds, struct library_question_caller *caller,
                struct slice least, struct slice greatest, uint64_t timeout_us) {
    if (slice_compare(least, greatest) >= 0) return;
    const struct library_answer *answer = &caller->answer;
    struct buf end = buf_from_slice(greatest);
    buf_append_byte(&end, 0);
    struct kv_question question = {.kind = KV_QUESTION_SPLIT_KEYS,
                                   .start = least,
                                   .end = slice_from_buf(&end),
                                   .parts = ROUTER_SAMPLE_PARTS_MAX,
                                   .at_ranges = true};
    while (!bounds->has_failed && bounds->count < BOUNDS_MAX) {
        bounds->has_failed =
            library_ask(caller, &question, timeout_us / TIMEOUT_DIVISOR) != ROUTER_OK;
        for (uint32_t i = 0; i < answer->key_count; i++)
            library_bounds_add(bounds, answer->keys[i]);
        if (answer->key_count + 1 < question.parts) break;
        question.start = answer->keys[answer->key_count - 1];
    }
    buf_done(&end);
}

void library_bounds_learn(struct library_bounds *bounds, struct library_question_caller *caller,
                          struct slice least, struct slice greatest, uint64_t timeout_us) {
    if (bounds->least.len == 0)
        bounds->least = bounds->greatest = arena_copy(&bounds->arena, least);
    if (slice_compare(least, bounds->least) < 0) {
        ask(bounds, caller, least, bounds->least, timeout_us);
        bounds->least = arena_copy(&bounds->arena, least);
    }
    if (slice_compare(greatest, bounds->greatest) > 0) {
        ask(bounds, caller, bounds->greatest, greatest, timeout_us);
        bounds->greatest = arena_copy(&bounds->arena, greatest);
    }
}

void library_bounds_done(struct library_bounds *bounds) {
    memory_free(bounds->keys);
    arena_done(&bounds->arena);
    *bounds = (struct library_bounds){0};
}

static void on_first_key(void *ctx, const struct router_reply *reply) {
    *(bool *)ctx =
        reply->code == ROUTER_OK && reply->takes_loads && reply->row_count == 0 && !reply->more;
}

bool library_span_takes_load(struct library_client *client, struct slice least,
                             struct slice greatest, uint64_t timeout_us) {
    struct buf end = buf_from_slice(greatest);
    buf_append_byte(&end, 0);
    const struct router_request scan = {.op = ROUTER_SCAN,
                                        .may_be_undated = true,
                                        .start = least,
                                        .end = slice_from_buf(&end),
                                        .keys_only = true,
                                        .row_limit = 1};
    bool takes_load = false;
    library_read(client, &scan, timeout_us / TIMEOUT_DIVISOR, on_first_key, &takes_load);
    buf_done(&end);
    return takes_load;
}
