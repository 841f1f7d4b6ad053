#include "range/deadlines.h"

#include "base/memory.h"
#include "base/mutex.h"
#include "base/numbers.h"
#include "range/core/core.h"

/* The keys that the node's filter chooses are shorter. */
#define KEY_BYTES_MAX 208U

struct notice {
    struct bytesmap_node node; /* by range id ‖ the section's prefix */
    struct notice *next;
    struct range_deadline_notice told;
    uint8_t first_key[KEY_BYTES_MAX];
};

struct notices {
    struct arena arena;
    struct bytesmap by_section;
    struct notice *first;
    bool has_lost;
};

struct range_deadlines {
    range_deadline_filter_fn *filter; /* NULL: none */
    pthread_mutex_t lock; /* of all below */
    struct notices notices;
    struct buf name;
};

void range_deadlines_set_filter(struct range_store *store, range_deadline_filter_fn *filter) {
    store->deadlines->filter = filter;
}

/* NULL: there is no room. */
static struct notice *find_or_add(struct notices *notices, struct slice name) {
    struct bytesmap_node *node = bytesmap_get(&notices->by_section, name);
    if (node) return CONTAINER_OF(node, struct notice, node);
    if (notices->by_section.count == RANGE_DEADLINE_NOTICES_MAX) return NULL;
    struct notice *notice = arena_alloc(&notices->arena, sizeof(*notice));
    *notice = (struct notice){.next = notices->first};
    notices->first = notice;
    bytesmap_put(&notices->by_section, &notice->node, arena_copy(&notices->arena, name));
    return notice;
}

void range_deadlines_note(struct range_deadlines *deadlines, uint64_t range_id, struct slice key,
                          uint64_t commit_ts) {
    if (!deadlines->filter || key.len > KEY_BYTES_MAX) return;
    const struct slice prefix = deadlines->filter(key);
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
    bytesmap_done(&notices->by_section);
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
