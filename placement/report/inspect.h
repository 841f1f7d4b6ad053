/* What the console shows of placement, added to a JSON object; docs/console/README.md has the
 * fields. A `lister` sees bounds as base/access/access_bounds.h says. Nothing here changes the
 * cluster. The driver's thread. */
#ifndef FLOTILLA_PLACEMENT_INSPECT_H
#define FLOTILLA_PLACEMENT_INSPECT_H

#include "base/access/access_bounds.h"
#include "base/json.h"

struct placement_driver;

struct placement_page {
    uint64_t offset, limit; /* items that are passed over; that are told, at most */
};

/* Any member. The newest first. `wall_offset_ms` makes Unix time of the driver's time.
 * `node_id`: only the events of this node; 0: all. */
void placement_inspect_events(const struct placement_driver *driver,
                              const struct access_lister *lister, uint64_t node_id,
                              struct placement_page page, uint64_t wall_offset_ms, cJSON *object);

/* Any member. Adds {id, name} to `list` for each node that has been given a name. */
void placement_inspect_node_names(const struct placement_driver *driver, cJSON *list);

/* Any member. The node's name, or its id if it has none. */
void placement_inspect_node_word(const struct placement_driver *driver, uint64_t node_id,
                                 struct buf *text);

static inline bool placement_page_has(struct placement_page page, uint64_t position) {
    return position >= page.offset && position - page.offset < page.limit;
}

enum placement_range_order {
    PLACEMENT_BY_KEY,
    PLACEMENT_BY_ID,
    PLACEMENT_BY_LEADER,
    PLACEMENT_BY_SIZE,
    PLACEMENT_BY_WRITES,
    PLACEMENT_BY_READS,
    PLACEMENT_BY_LOAD,
    PLACEMENT_BY_PROBLEM,
    PLACEMENT_RANGE_ORDERS,
};

struct placement_range_search {
    /* Ranges that have this key, that have it within the first 128 bytes of their start key, or
     * whose id it is in decimal. Empty: all. */
    struct slice text;
    uint64_t range_id; /* only this one; 0: any */
    uint64_t node_id;  /* that has a replica; 0: any */
    enum placement_range_order order;
    bool descending;
    const struct access_lister *lister; /* the text is sought only in what it sees */
    struct placement_page page;         /* it ends early when its keys are long */
};

/* These three walk all ranges, and sort them at worst. Only while placement_driver_is_current. */
void placement_inspect_ranges(struct placement_driver *driver,
                              const struct placement_range_search *search, cJSON *object);
/* Counts each range under its worst state only, and names the first few that serve nobody, with
 * their true bounds. */
void placement_inspect_availability(struct placement_driver *driver, cJSON *object);
/* The key space in at most `segments_max` runs of neighbouring ranges. */
void placement_inspect_keyspace(struct placement_driver *driver, const struct access_lister *lister,
                                uint32_t segments_max, cJSON *object);

/* Where some keys are. All is 0 while no range is known to hold them. */
struct placement_whereabouts {
    uint32_t first, count;    /* of the ranges that hold them, in key order */
    uint64_t range_id;        /* the busiest of these */
    uint64_t leader_node;     /* of that range; 0: none is known to be alive */
    struct slice leader_name; /* empty: it has none; borrowed until the driver's next turn */
    bool isolated;            /* the first key has a prefix that a person has isolated */
    bool dedicated;           /* and that prefix has a node to itself now */
};

/* Of one key, or of all that begin with it. Walks only their ranges. */
struct placement_whereabouts placement_inspect_keys(const struct placement_driver *driver,
                                                    struct slice key, bool is_prefix);

/* Those under way, then the last that ended. Likewise only while it is current. */
void placement_inspect_operators(const struct placement_driver *driver, struct placement_page page,
                                 cJSON *object);

#endif
