/* Each rule by itself of which worker has a replica, and of the tables that workers share. */
#include "raft/internal.h"
#include "range/snapshot/internal.h"
#include "tests/range/harness/script.h"

TestSuite(range_worker_rules, .init = script_init, .fini = script_done, .timeout = 60);

static struct range_worker *worker(uint32_t index) {
    return solo.store->workers[index];
}

static bool migrates(struct range_replica *replica) {
    struct range_worker *from = replica->worker;
    cr_assert(range_migration_begin(from, range_replica_id(replica), 1 - from->index));
    range_migration_follow(from);
    return replica->worker != from;
}

static bool is_in(const struct list_node *place, const struct list_node *list) {
    LIST_FOR_EACH (node, list)
        if (node == place) return true;
    return false;
}

/* ---- migration ---- */

Test(range_worker_rules, no_replica_moves_from_or_to_a_worker_that_is_winding_down) {
    for (uint32_t row = 0; row < 8; row++) {
        script_reset();
        struct range_replica *replica = script_follower(2, "c", "m");
        struct range_worker *odd = worker(row % 2);
        odd->stopped = row / 2 == 0;
        odd->draining = row / 2 == 1;
        odd->declines = row / 2 == 2;
        odd->room.room = row / 2 == 3 ? RANGE_ROOM_SCARCE : RANGE_ROOM_ROOMY;
        cr_assert_not(migrates(replica), "row %u", row);
    }
}

Test(range_worker_rules, a_replica_moves_when_nothing_of_it_is_under_way) {
    for (int row = 0; row < 7; row++) {
        script_reset();
        struct range_replica *replica = script_follower(2, "c", "m");
        struct range_snapshot_receive receive;
        struct list_node ballot;
        list_init(&ballot);
        replica->unsynced = row == 0;
        replica->apply.held = row == 1;
        script_stall(1, row == 2);
        if (row == 3) replica->snapshots->receive = &receive;
        if (row == 4) list_push_back(&worker(1)->ballots->cast, &ballot);
        if (row == 5) list_push_back(&worker(0)->applying->round, &replica->applying->in_round);
        if (row == 6) cr_assert_eq(pthread_mutex_lock(&solo.store->migrating), 0);
        cr_assert_not(migrates(replica), "row %d", row);
        if (row == 6) cr_assert_eq(pthread_mutex_unlock(&solo.store->migrating), 0);
        replica->unsynced = replica->apply.held = false;
        replica->snapshots->receive = NULL;
        list_remove(&ballot);
        list_remove(&replica->applying->in_round);
        script_stall(1, false);
        script_run();
        cr_assert_eq(replica->worker, worker(1));
    }
}

Test(range_worker_rules, one_that_cannot_move_holds_up_the_next_for_a_while) {
    struct range_replica *replica = script_follower(2, "c", "m");
    script_commit(replica, RANGE_ENTRY_MERGE_BEGIN, BYTES(SPAN, CONF, 9, 1, 1));
    cr_assert_not(migrates(replica));
    script_jump(5 * SECOND_US - 1);
    cr_assert_not(range_migration_begin(worker(0), 4, 1));
    script_jump(1);
    cr_assert(migrates(script_follower(4, "m", "")));
    cr_assert(range_migration_begin(worker(0), 2, 1));
}

Test(range_worker_rules, messages_follow_when_none_is_left_in_the_old_mailbox) {
    struct range_replica *replica = script_leader(2, "c", "m");
    range_store_transfer(solo.store, 2, 3);
    cr_assert(migrates(replica));
    cr_assert_eq(range_owners_route(solo.store->owners, 2), 0);
    cr_assert_not(range_migration_begin(worker(0), 4, 1));
    script_run();
    cr_assert(range_owners_route(solo.store->owners, 2) == 1 &&
              script_sent(3, RAFT_MSG_TIMEOUT_NOW));
}

Test(range_worker_rules, all_that_belongs_to_a_replica_moves_with_it) {
    solo.store->settings.retention_ms = 1000;
    solo.store->config.split_bytes = 16;
    struct range_replica *replica = script_leader(2, "c", "m");
    struct script_waiters waiters = script_wait(replica, "d");
    range_orders_take(worker(0), (struct range_order){1, 2, RANGE_ORDER_LEAD, 1});
    worker(0)->report->sampled = &replica->in_all;
    worker(0)->reads->context = 40;
    cr_assert(migrates(replica));
    cr_assert(worker(0)->report->sampled == &worker(0)->all && worker(1)->reads->context == 40);
    cr_assert(list_empty(&worker(0)->report->published) &&
              !list_empty(&worker(1)->report->published));
    cr_assert(list_empty(&worker(0)->orders->standing) &&
              !list_empty(&worker(1)->orders->standing));
    cr_assert(is_in(&replica->forgetting->in_due, &worker(1)->forgetting->busy));
    cr_assert(
        is_in(&replica->lock_waits->behind_locks.in_worker, &worker(1)->lock_waits->behind_locks));
    cr_assert(is_in(&replica->size->in_queue, &worker(1)->sizes->urgent));
    cr_assert(worker(0)->clients->pending_count == 0 && script_all_heard(waiters, UNANSWERED));
    solo.oracle_held = false;
    script_run();
    cr_assert(waiters.write->code == RANGE_REPLY_OK && replica->effects->newest != 0);
    worker(0)->reads->context = 90;
    cr_assert(migrates(replica));
    cr_assert_eq(worker(0)->reads->context, 90);
    cr_assert_eq(replica->effects->newest, 0, "that was a place in the other worker's ring");
}

Test(range_worker_rules, requests_in_the_log_and_reads_move_too) {
    struct slice key = BYTES('e');
    const struct range_request requests[] = {
        {.kind = RANGE_SPLIT, .split_key = key},
        {.kind = RANGE_TRANSFER, .to_node = 2},
        {.kind = RANGE_GET, .key_count = 1, .keys = &key},
        {.kind = RANGE_CHANGE_REPLICAS,
         .change_count = 1,
         .changes = &(struct range_replica_change){RANGE_REMOVE, 3}}};
    for (size_t i = 0; i < COUNT(requests); i++) {
        script_reset();
        struct range_replica *replica = script_leader(2, "c", "m");
        solo.silent[2] = solo.silent[3] = true;
        script_put(replica, "d");
        script_ask(replica, requests[i]);
        cr_assert(migrates(replica) && worker(1)->clients->pending_count == 2, "row %zu", i);
    }
}

Test(range_worker_rules, a_worker_remembers_no_value_of_a_replica_that_comes_back) {
    struct range_replica *replica = script_leader(2, "c", "m");
    for (int64_t count = 1; count <= 12; count++) {
        cr_assert_eq(script_count(replica, "d"), count);
        if (count % 4 == 0) cr_assert(migrates(replica));
    }
}

Test(range_worker_rules, a_raft_message_in_the_old_mailbox_is_passed_on) {
    struct range_replica *replica = script_follower(2, "c", "m");
    range_store_unreachable(solo.store, 5); /* something is queued, so messages do not follow */
    cr_assert(migrates(replica));
    script_follow(replica, 3);
    cr_assert_eq(range_replica_leader_node(replica), 3);
}

Test(range_worker_rules, a_quiet_leader_that_has_moved_looks_at_its_followers_anew) {
    struct range_replica *replica = script_leader(2, "c", "m");
    script_quieten(replica);
    script_jump(SECOND_US);
    worker(0)->now_us++;
    cr_assert(migrates(replica) && replica->waking->look_again);
    cr_assert_eq(replica->raft->now_us, solo.now_us + 1, "its lease is judged by this time");
}

Test(range_worker_rules, a_neighbour_is_held_only_between_its_turns) {
    struct range_replica *replica = script_follower(3, "c", "m");
    struct range_neighbour held;
    cr_assert_eq(pthread_mutex_lock(&worker(1)->turn_lock), 0);
    cr_assert_not(range_neighbour_try(worker(0), 3, &held));
    worker(0)->visits->waited = true;
    cr_assert_not(range_neighbour_hold(worker(0), 3, &held), "it waits once a turn");
    worker(0)->visits->waited = false;
    solo.store->visit_waits = true;
    cr_assert_not(range_neighbour_hold(worker(0), 3, &held), "two could wait for each other");
    cr_assert_eq(pthread_mutex_unlock(&worker(1)->turn_lock), 0);
    worker(1)->stopped = true;
    cr_assert_not(range_neighbour_hold(worker(0), 3, &held));
    worker(1)->stopped = false;
    for (uint32_t later = 0; later < 2; later++) {
        uint64_t now_us = ++worker(later)->now_us;
        cr_assert(range_neighbour_hold(worker(0), 3, &held) && held.replica == replica);
        cr_assert_eq(worker(1)->now_us, now_us);
        range_neighbour_release(&held);
    }
}

static void *visit(void *ctx) {
    *(bool *)ctx = range_neighbour_hold(worker(0), 3, &(struct range_neighbour){0});
    return NULL;
}

Test(range_worker_rules, a_visitor_that_has_waited_finds_that_the_range_has_moved) {
    pthread_t visitor;
    bool held = true;
    cr_assert_eq(pthread_mutex_lock(&worker(1)->turn_lock), 0);
    cr_assert_eq(pthread_create(&visitor, NULL, visit, &held), 0);
    while (!worker(1)->visits->wanted)
        sched_yield();
    range_owners_set(solo.store->owners, 3, 0);
    cr_assert_eq(pthread_mutex_unlock(&worker(1)->turn_lock), 0);
    cr_assert_eq(pthread_join(visitor, NULL), 0);
    cr_assert(!held && worker(0)->visits->waited && !solo.store->visit_waits);
    script_run();
}

/* ---- balance ---- */

/* Worker 0 of three has the ranges 3, 6 and 9. Loads are operations per second. */
static void load(const uint64_t ranges[3], const uint64_t others[2]) {
    static const char *const keys[] = {"a", "b", "c", "d"};
    script_reset();
    solo.config.workers = 3;
    script_restart();
    for (uint64_t i = 0; i < 3; i++) {
        struct range_replica *replica = script_follower(3 * (i + 1), keys[i], keys[i + 1]);
        *replica->rates = (struct range_replica_rates){.writes_milli = 600 * ranges[i],
                                                       .reads_milli = 400 * ranges[i]};
    }
    for (uint32_t i = 0; i < 2; i++)
        worker(i + 1)->balance->load_milli = 1000 * others[i];
}

static uint64_t chosen(void) {
    worker(0)->migrations->wanted = 0;
    range_balance_look(worker(0));
    return worker(0)->migrations->wanted;
}

Test(range_worker_rules, the_busiest_gives_to_the_idlest_what_makes_them_most_equal) {
    const struct {
        uint64_t ranges[3], others[2], goes, to;
    } rows[] = {{{200, 450, 350}, {0, 500}, 6, 1},
                {{200, 450, 350}, {1000, 600}, 3, 2},
                {{200, 450, 350}, {0, 1001}},
                {{50, 30, 20}, {0, 9}, 3, 1},
                {{50, 30, 20}, {1, 9}},
                {{900, 60, 40}, {0, 0}},
                {{400, 300, 300}, {800, 800}}};
    for (size_t i = 0; i < COUNT(rows); i++) {
        load(rows[i].ranges, rows[i].others);
        cr_assert(chosen() == rows[i].goes && worker(0)->migrations->to == rows[i].to, "row %zu",
                  i);
    }
    cr_assert_eq(worker(0)->balance->load_milli, 1000000);
}

Test(range_worker_rules, what_is_new_or_has_just_moved_stays) {
    load((uint64_t[]){200, 450, 350}, (uint64_t[]){0, 0});
    script_find(9)->rates->since_us = solo.now_us - 9 * SECOND_US;
    cr_assert_eq(chosen(), 6);
    range_balance_look(worker(0)); /* range 6 is on its way: no other one counts as moved */
    cr_assert_eq(chosen(), 3);
    worker(0)->now_us += 59 * SECOND_US;
    cr_assert_eq(chosen(), 9);
    worker(0)->now_us += SECOND_US;
    cr_assert_eq(chosen(), 6);
}

/* ---- tables ---- */

Test(range_worker_rules, the_highest_removed_replica_is_remembered) {
    struct range_owners *owners = solo.store->owners;
    range_owners_note_gone(owners, 3, 7);
    range_owners_note_gone(owners, 3, 5);
    cr_assert(range_owners_gone(owners, 3) == 7 && range_owners_get(owners, 3) == 1);
    range_owners_set(owners, 3, 0);
    cr_assert(range_owners_gone(owners, 3) == 7 && range_owners_route(owners, 3) == 0);
    range_owners_forget(owners, 3);
    cr_assert(range_owners_gone(owners, 3) == 0 && range_owners_route(owners, 3) == 1);
}

Test(range_worker_rules, spans_touch_and_never_overlap) {
    struct range_spans *spans = solo.store->spans;
    uint64_t holder = 0;
    cr_assert(range_spans_take(spans, 1, BYTES('c'), BYTES('f'), &holder));
    cr_assert(range_spans_take(spans, 2, BYTES('m'), SLICE_EMPTY, &holder));
    cr_assert(!range_spans_take(spans, 1, BYTES('g'), BYTES('h'), &holder) && holder == 1);
    const struct {
        const char *start, *end;
        uint64_t holder;
    } rows[] = {{"", "c", 0}, {"", "d", 1},  {"e", "g", 1}, {"f", "m", 0},
                {"f", "", 2}, {"x", "y", 2}, {"", "", 1}};
    for (size_t i = 0; i < 2 * COUNT(rows); i++) {
        holder = 0;
        bool taken = (i % 2 ? range_spans_take
                            : range_spans_change)(spans, 3, slice_from_text(rows[i / 2].start),
                                                  slice_from_text(rows[i / 2].end), &holder);
        cr_assert(holder == rows[i / 2].holder && taken == (holder == 0) &&
                  range_spans_holds(spans, 3) == taken);
        range_spans_release(spans, 3);
    }
    for (int key = 'a'; key <= 'z'; key++) {
        cr_assert_eq(range_spans_begin_at(spans, BYTES(key)), key == 'c' ? 1 : key == 'm' ? 2 : 0);
        cr_assert_eq(range_spans_end_at(spans, BYTES(key)), key == 'f');
    }
}

Test(range_worker_rules, ids_are_wanted_below_the_stock_and_kept_in_few_batches) {
    uint64_t id, last = 0;
    cr_assert_eq(range_store_ids_wanted(solo.store), 0);
    cr_assert(range_ids_take(solo.store, &id) && range_store_ids_wanted(solo.store) > 0);
    range_store_give_ids(solo.store, 9000, 0);
    for (uint64_t i = 1; i <= RANGE_ID_BATCHES_MAX; i++)
        range_store_give_ids(solo.store, 1000 * i, 2);
    while (range_ids_take(solo.store, &id))
        last = id;
    cr_assert_eq(last, 1000 * (RANGE_ID_BATCHES_MAX - 1) + 1);
    range_store_give_ids(solo.store, 1000 * RANGE_ID_BATCHES_MAX + 1, 1);
    cr_assert_not(range_ids_take(solo.store, &id));
}

Test(range_worker_rules, the_cluster_version_is_never_taken_back) {
    range_store_set_version(solo.store, CLUSTER_VERSION_OLDEST);
    cr_assert_eq(range_store_version(solo.store), CLUSTER_VERSION_NEWEST);
}
