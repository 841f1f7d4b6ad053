#include "range/deadlines.h"

#include "base/access/access.h"
#include "base/memory.h"
#include "base/mutex.h"
#include "base/numbers.h"
#include "range/core/core.h"

/* A deadline's key is shorter. */
#define KEY_BYTES_MAX 160U

struct notice {
    struct bytesmap_node node; /* by range id ‖ the ledger's prefix */
    struct notice *next;
    struct range_deadline_notice told;
    uint8_t first_key[KEY_BYTES_MAX];
};

struct notices {
    struct arena arena;
    struct bytesmap by_ledger;
    struct notice *first;
    bool has_lost;
};

struct range_deadlines {
    pthread_mutex_t lock; /* of all below */
    struct notices notices;
    struct buf name;
};

/* Empty: the key lies among no ledger's deadlines. */
static struct slice ledger_prefix_of(struct slice key) {
    if (key.len > KEY_BYTES_MAX || !slice_has_prefix(key, SLICE_LITERAL(ACCESS_LEDGER_PREFIX)))
        return SLICE_EMPTY;
    const uint8_t *slash = memchr(key.data, '/', key.len);
    if (!slash) return SLICE_EMPTY;
    const struct slice prefix = slice_make(key.data, (size_t)(slash + 1 - key.data));
    const struct slice rest = slice_make(slash + 1, key.len - prefix.len);
    return slice_has_prefix(rest, SLICE_LITERAL(RANGE_DEADLINES_SECTION)) ? prefix : SLICE_EMPTY;
}

/* NULL: there is no room. */
static struct notice *find_or_add(struct notices *notices, struct slice name) {
    struct bytesmap_node *node = bytesmap_get(&notices->by_ledger, name);
    if (node) return CONTAINER_OF(node, struct notice, node);
    if (notices->by_ledger.count == RANGE_DEADLINE_NOTICES_MAX) return NULL;
    struct notice *notice = arena_alloc(&notices->arena, sizeof(*notice));
    *notice = (struct notice){.next = notices->first};
    notices->first = notice;
    bytesmap_put(&notices->by_ledger, &notice->node, arena_copy(&notices->arena, name));
    return notice;
}

void range_deadlines_note(struct range_deadlines *deadlines, uint64_t range_id, struct slice key,
                          uint64_t commit_ts) {
    const struct slice prefix = ledger_prefix_of(key);
    if (prefix.len == 0) return;
    mutex_lock(&deadlines->lock);
    buf_assign(&deadlines->name, slice_make(&range_id, sizeof(range_id)));
    buf_append(&deadlines->name, prefix);
    struct notice *notice = find_or_add(&deadlines->notices, slice_from_buf(&deadlines->name));
    if (notice) {
        struct range_deadline_notice *told = &notice->told;
        told->range_id = range_id;
        told->newest_ts = max_u64(told->newest_ts, commit_ts);
        if (told->first_key.len == 0 || slice_compare(key, told->first_key) < 0)
            told->first_key = slice_make(memcpy(notice->first_key, key.data, key.len), key.len);
    } else {
        deadlines->notices.has_lost = true;
    }
    mutex_unlock(&deadlines->lock);
}

static void notices_done(struct notices *notices) {
    bytesmap_done(&notices->by_ledger);
    arena_done(&notices->arena);
}

bool range_deadlines_take(struct range_store *store, range_deadline_notice_fn *each, void *ctx) {
    struct range_deadlines *deadlines = store->deadlines;
    mutex_lock(&deadlines->lock);
    struct notices taken = deadlines->notices;
    deadlines->notices = (struct notices){0};
    mutex_unlock(&deadlines->lock);
    for (const struct notice *notice = taken.first; notice; notice = notice->next)
        each(ctx, &notice->told);
    notices_done(&taken);
    return !taken.has_lost;
}

struct range_deadlines *range_deadlines_new(void) {
    struct range_deadlines *deadlines = MEMORY_NEW(struct range_deadlines);
    ASSERT(pthread_mutex_init(&deadlines->lock, NULL) == 0);
    return deadlines;
}

void range_deadlines_free(struct range_deadlines *deadlines) {
    notices_done(&deadlines->notices);
    buf_done(&deadlines->name);
    ASSERT(pthread_mutex_destroy(&deadlines->lock) == 0);
    memory_free(deadlines);
}
