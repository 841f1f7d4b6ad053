/* How a node hears of its disk, with a disk and a clock that are made up. */
#include <criterion/criterion.h>

#include "range/disk_room.h"
#include "server/disk_watch.h"
#include "storage/disk_space.h"

#define MEGABYTE UINT64_C(1000000)
#define SECOND_US 1000000u

static struct {
    bool set; /* else the program's own clock goes on: others of its tests have loops, too */
    uint64_t now_us, free_bytes;
    enum range_room room;
    struct range_disk_room parts;
    unsigned times; /* the store was told */
} scene;

/* The linker puts these in the place of the real ones. */
uint64_t __real_rpc_loop_now_us(const struct rpc_loop *loop);
uint64_t __wrap_rpc_loop_now_us(const struct rpc_loop *loop);
enum status __wrap_disk_space_read(const char *directory, struct disk_space *ret_space);
void __wrap_range_store_set_room(struct range_store *store, enum range_room room,
                                 struct slice text);
void __wrap_range_store_set_disk_room(struct range_store *store, struct range_disk_room room);

void __wrap_range_store_set_disk_room(struct range_store *store, struct range_disk_room room) {
    scene.parts = room;
}

uint64_t __wrap_rpc_loop_now_us(const struct rpc_loop *loop) {
    return scene.set ? scene.now_us : __real_rpc_loop_now_us(loop);
}

enum status __wrap_disk_space_read(const char *directory, struct disk_space *ret_space) {
    *ret_space =
        (struct disk_space){.free_bytes = scene.free_bytes, .total_bytes = 10000u * MEGABYTE};
    return STATUS_OK;
}

void __wrap_range_store_set_room(struct range_store *store, enum range_room room,
                                 struct slice text) {
    scene.room = room;
    scene.times++;
}

static void look(struct disk_watch *watch, unsigned seconds, unsigned free_megabytes) {
    scene.now_us = (100 + (uint64_t)seconds) * SECOND_US;
    scene.free_bytes = free_megabytes * MEGABYTE;
    watch->timer.fire(&watch->timer);
}

/* A compaction gives room back and takes it again. If each moment of it counted, writes would be
 * taken while there is no room for them, and leaders would wander. */
Test(disk_watch, more_room_counts_when_it_lasts) {
    struct rpc_loop *loop = rpc_loop_new();
    struct disk_watch watch;
    int store = 0; /* only its address is wanted */
    scene.set = true;
    scene.now_us = 100 * SECOND_US;
    scene.free_bytes = 5000u * MEGABYTE;
    disk_watch_start(&watch, loop, "/data", 1000u * MEGABYTE, true,
                     (struct range_store *)(void *)&store);
    cr_assert_eq(scene.times, 0);
    cr_assert(scene.parts.long_logs && scene.parts.log_bytes == 750 * MEGABYTE);
    look(&watch, 1, 900);
    cr_assert_eq(scene.room, RANGE_ROOM_SCARCE, "less room counts at once");
    look(&watch, 2, 2000);
    look(&watch, 3, 900);
    look(&watch, 8, 2000);
    cr_assert_eq(scene.room, RANGE_ROOM_SCARCE, "it had not lasted");
    look(&watch, 12, 2000);
    cr_assert_eq(scene.room, RANGE_ROOM_SCARCE);
    look(&watch, 13, 2000);
    cr_assert_eq(scene.room, RANGE_ROOM_ROOMY);
    look(&watch, 14, 400);
    cr_assert_eq(scene.room, RANGE_ROOM_NONE);
    cr_assert_eq(scene.times, 3);
    cr_assert(scene.parts.log_bytes == 0 && scene.parts.spare_bytes == 275 * MEGABYTE);
    look(&watch, 15, 100);
    cr_assert_eq(scene.parts.spare_bytes, 0);
    disk_watch_stop(&watch);
    scene.set = false;
    rpc_loop_free(loop);
}
