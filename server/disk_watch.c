#include "server/disk_watch.h"

#include <inttypes.h>

#include "base/containers/list.h"
#include "base/log.h"
#include "base/numbers.h"
#include "range/disk_room.h"
#include "storage/disk_space.h"

static uint64_t free_beyond(const struct disk_space *space, uint64_t bytes) {
    return space->free_bytes - min_u64(space->free_bytes, bytes);
}

/* Long logs never bring a disk to its reserve or to a warning, even while they are compacted. The
 * last eighth of the reserve is for flushes. */
static struct range_disk_room divide(const struct disk_watch *watch,
                                     const struct disk_space *space) {
    const uint64_t reserve = disk_space_reserve(space, watch->reserve_bytes);
    const uint64_t low_bytes = space->total_bytes / 100 * DISK_WATCH_WARN_PERCENT;
    return (struct range_disk_room){.long_logs = watch->long_logs,
                                    .log_bytes = free_beyond(space, reserve + low_bytes) / 4,
                                    .spare_bytes = free_beyond(space, reserve / 8)};
}

/* Below half of the reserve there is no room even for the data of other leaders: what is left is
 * for flushes and compactions of what is there. Deletions are rationed short of that, since their
 * space comes back only if the ranges go on. */
static enum range_room judge(const struct disk_watch *watch, const struct disk_space *space) {
    const uint64_t reserve = disk_space_reserve(space, watch->reserve_bytes);
    if (space->free_bytes < reserve / 2) return RANGE_ROOM_NONE;
    if (space->free_bytes < reserve / 8 * 5) return RANGE_ROOM_TIGHT;
    return space->free_bytes < reserve ? RANGE_ROOM_SCARCE : RANGE_ROOM_ROOMY;
}

/* Less room counts at once, more of it only when it lasts. */
static enum range_room take(struct disk_watch *watch, enum range_room seen, uint64_t now_us) {
    if (seen >= watch->room) {
        watch->calm_since_us = 0;
        return seen;
    }
    if (watch->calm_since_us == 0) watch->calm_since_us = now_us;
    return now_us - watch->calm_since_us >= DISK_WATCH_CALM_US ? seen : watch->room;
}

static void tell(struct disk_watch *watch, const struct disk_space *space, uint64_t now_us) {
    struct buf text = {0};
    watch->told_us = now_us;
    if (watch->room != RANGE_ROOM_ROOMY)
        buf_printf(&text,
                   "no space left for writes on the disk of %s (NO_SPACE): %" PRIu64
                   " MB of %" PRIu64 " are free",
                   watch->directory, space->free_bytes / 1000000, space->total_bytes / 1000000);
    if (watch->room == RANGE_ROOM_NONE && divide(watch, space).spare_bytes == 0)
        buf_printf(&text, "; that is too little even for deletions, so free space there");
    else if (watch->room >= RANGE_ROOM_TIGHT)
        buf_printf(&text, "; deletions are throttled: if one is refused, free space, or run it "
                          "again when the retention has passed for earlier ones");
    range_store_set_room(watch->store, watch->room, slice_from_buf(&text));
    buf_done(&text);
}

static void log_room(const struct disk_watch *watch, const struct disk_space *space) {
    static const struct {
        int number;
        const char *consequence;
    } levels[] = {
        [RANGE_ROOM_ROOMY] = {0, "writes are accepted again"},
        [RANGE_ROOM_SCARCE] = {1, "new data is refused, and leaderships move to other nodes"},
        [RANGE_ROOM_TIGHT] = {1, "new data is refused, and deletions are throttled"},
        [RANGE_ROOM_NONE] = {2, "new data is refused, also in the entries of other leaders"},
    };
    log_warn("disk_room",
             "room=%d consequence=\"%s\" free_bytes=%" PRIu64 " disk_bytes=%" PRIu64
             " directory=%s",
             levels[watch->room].number, levels[watch->room].consequence, space->free_bytes,
             space->total_bytes, watch->directory);
}

static void follow_room(struct disk_watch *watch, const struct disk_space *space) {
    uint64_t now_us = rpc_loop_now_us(watch->loop);
    enum range_room before = watch->room;
    watch->room = take(watch, judge(watch, space), now_us);
    bool changed = watch->room != before;
    bool again = watch->room != RANGE_ROOM_ROOMY && now_us - watch->told_us >= DISK_WATCH_REPEAT_US;
    if (changed) log_room(watch, space);
    if (changed || again) tell(watch, space, now_us);
}

static void warn(struct disk_watch *watch, const struct disk_space *space) {
    uint64_t percent = space->total_bytes ? space->free_bytes * 100 / space->total_bytes : 0;
    uint32_t passed = percent < DISK_WATCH_WARN_AGAIN_PERCENT ? DISK_WATCH_WARN_AGAIN_PERCENT
                      : percent < DISK_WATCH_WARN_PERCENT     ? DISK_WATCH_WARN_PERCENT
                                                              : 100;
    if (passed < watch->warned_percent)
        log_warn("disk_low",
                 "free_bytes=%" PRIu64 " disk_bytes=%" PRIu64 " below_percent=%u directory=%s",
                 space->free_bytes, space->total_bytes, passed, watch->directory);
    /* Warned of again only after there was clearly more room. */
    if (passed < watch->warned_percent || percent > watch->warned_percent + 1u)
        watch->warned_percent = passed;
}

static void look(struct rpc_timer *timer) {
    struct disk_watch *watch = CONTAINER_OF(timer, struct disk_watch, timer);
    struct disk_space space;
    rpc_timer_start(watch->loop, timer, rpc_loop_now_us(watch->loop) + DISK_WATCH_POLL_US);
    /* A directory that cannot be asked is a disk that fails; the engine will say so. */
    if (disk_space_read(watch->directory, &space) != STATUS_OK) return;
    warn(watch, &space);
    if (!watch->store) return;
    range_store_set_disk_room(watch->store, divide(watch, &space));
    if (watch->reserve_bytes > 0) follow_room(watch, &space);
}

void disk_watch_start(struct disk_watch *watch, struct rpc_loop *loop, const char *directory,
                      uint64_t reserve_bytes, bool long_logs, struct range_store *store) {
    *watch = (struct disk_watch){.loop = loop,
                                 .directory = directory,
                                 .reserve_bytes = reserve_bytes,
                                 .long_logs = long_logs,
                                 .store = store,
                                 .warned_percent = 100};
    watch->timer.fire = look;
    look(&watch->timer);
}

void disk_watch_stop(struct disk_watch *watch) {
    if (watch->loop) rpc_timer_stop(watch->loop, &watch->timer);
    watch->loop = NULL;
}
