/* Doors in front of a make-believe node: one queue that serves a unit of work in SERVICE_US, and a
 * fixed delay behind it. Each caller sends its next request when the last one is answered. */
#include "router/fair/door.h"

#include <criterion/criterion.h>

#include "base/containers/heap.h"
#include "base/numbers.h"

#define DOORS 3U
#define CALLERS_MAX 8192U
#define SERVICE_US UINT64_C(20)
#define STEP_US 100U
#define SECOND_US UINT64_C(1000000)

struct party {
    uint32_t id;
    uint64_t done, waited, total_us, worst_us;
};

struct caller {
    struct fair_ticket ticket;
    struct heap_node answer;
    struct party *party;
    struct fair_door *door;
    uint32_t work;
    bool guesses, is_stuck, is_slow_by_itself;
    uint64_t every_us; /* it sends at most so often */
    bool is_thinking;
    bool catches_up; /* its latency counts from when a request was due */
    uint64_t sent_us;
};

static struct fair_door doors[DOORS];
static struct caller callers[CALLERS_MAX];
static uint32_t caller_count;
static struct heap answers;
static uint64_t now_us, busy_until_us, delay_us, service_us, plea_us;
static struct range_plea plea;
static struct party light = {.id = 2}, heavy = {.id = 4}, other = {.id = 6};

static void serve(struct fair_ticket *ticket) {
    struct caller *caller = CONTAINER_OF(ticket, struct caller, ticket);
    if (caller->is_stuck) return;
    busy_until_us = max_u64(busy_until_us, now_us) + caller->work * service_us;
    heap_push(&answers, &caller->answer, busy_until_us + delay_us);
}

static void send_next(struct caller *caller) {
    caller->is_thinking = false;
    caller->sent_us = caller->catches_up ? caller->answer.key : now_us;
    caller->ticket.work = caller->guesses ? 0 : caller->work;
    if (fair_enter(caller->door, &caller->ticket, caller->party->id, now_us))
        serve(&caller->ticket);
    else
        caller->party->waited++;
}

static void add_callers(uint32_t count, struct caller like) {
    like.work = like.work > 0 ? like.work : 1;
    for (uint32_t i = 0; i < count; i++) {
        cr_assert_lt(caller_count, CALLERS_MAX);
        like.is_thinking = true;
        callers[caller_count] = like;
        heap_push(&answers, &callers[caller_count++].answer, now_us + like.every_us * i / count);
    }
}

static void talk_to_node(struct fair_door *door) {
    struct range_plea told;
    if (!fair_tell(door, now_us, &told)) return;
    told = range_plea_unpack(range_plea_pack(told));
    if (range_plea_replaces(told, plea, now_us - plea_us)) {
        plea = told;
        plea_us = now_us;
    } else if (now_us < plea_us + RANGE_PLEA_FRESH_US) {
        fair_hear(door, plea, now_us);
    }
}

static void answer(struct caller *caller) {
    if (caller->is_thinking) {
        send_next(caller);
        return;
    }
    struct party *party = caller->party;
    party->done++;
    party->total_us += now_us - caller->sent_us;
    party->worst_us = max_u64(party->worst_us, now_us - caller->sent_us);
    caller->ticket.is_slow_by_itself = caller->is_slow_by_itself;
    fair_leave(caller->door, &caller->ticket, caller->work, now_us);
    caller->is_thinking = true;
    heap_push(&answers, &caller->answer, caller->sent_us + caller->every_us);
}

/* The parties' figures are of this run alone. */
static void run(uint64_t seconds) {
    light = (struct party){.id = light.id};
    heavy = (struct party){.id = heavy.id};
    other = (struct party){.id = other.id};
    for (uint64_t end_us = now_us + seconds * SECOND_US; now_us < end_us; now_us += STEP_US) {
        while (heap_min(&answers) && heap_min(&answers)->key <= now_us)
            answer(CONTAINER_OF(heap_pop(&answers), struct caller, answer));
        for (uint32_t i = 0; i < DOORS; i++) {
            (void)fair_review(&doors[i], now_us); /* it is called at every step */
            talk_to_node(&doors[i]);
        }
    }
}

static void set_up(void) {
    now_us = SECOND_US;
    delay_us = 1000;
    service_us = SERVICE_US;
    for (uint32_t i = 0; i < DOORS; i++)
        fair_door_init(&doors[i], FAIR_FLOOR_DEFAULT, serve);
}

static void tear_down(void) {
    for (uint32_t i = 0; i < caller_count; i++)
        callers[i].is_stuck = true;
    for (uint32_t i = 0; i < caller_count; i++)
        if (!callers[i].is_thinking) fair_leave(callers[i].door, &callers[i].ticket, 0, now_us);
    for (uint32_t i = 0; i < DOORS; i++)
        fair_door_done(&doors[i]);
    heap_done(&answers);
}

TestSuite(fair_door, .init = set_up, .fini = tear_down);

static void expect_light_is_spared(void) {
    add_callers(1, (struct caller){.party = &light, .door = &doors[0]});
    run(2);
    run(6);
    cr_assert_leq(light.worst_us, 5 * delay_us, "%lu us", light.worst_us);
    cr_assert_eq(light.waited, 0);
    cr_assert_geq(heavy.done + other.done, 6 * SECOND_US / SERVICE_US * 8 / 10, "%lu", heavy.done);
}

Test(fair_door, a_lone_party_never_waits) {
    for (uint32_t i = 0; i < DOORS; i++)
        add_callers(i == 0 ? 1 : 2000, (struct caller){.party = &heavy, .door = &doors[i]});
    add_callers(2, (struct caller){.party = &heavy, .door = &doors[0], .work = 500});
    run(3);
    cr_assert(heavy.done > 0 && heavy.waited == 0);
}

Test(fair_door, parties_of_like_load_never_wait) {
    add_callers(1000, (struct caller){.party = &heavy, .door = &doors[0]});
    add_callers(900, (struct caller){.party = &other, .door = &doors[1]});
    run(3);
    cr_assert_eq(heavy.waited + other.waited, 0);
}

Test(fair_door, the_connections_of_one_client_may_differ_more) {
    heavy.id |= FAIR_PARTY_IS_PART;
    other.id |= FAIR_PARTY_IS_PART;
    add_callers(1000, (struct caller){.party = &heavy, .door = &doors[0]});
    add_callers(400, (struct caller){.party = &other, .door = &doors[1]});
    run(3);
    cr_assert_eq(heavy.waited + other.waited, 0);
}

Test(fair_door, a_flood_waits_at_its_door) {
    add_callers(4000, (struct caller){.party = &heavy, .door = &doors[0]});
    expect_light_is_spared();
}

Test(fair_door, floods_through_other_routers_wait_there_and_share_evenly) {
    add_callers(4000, (struct caller){.party = &heavy, .door = &doors[1]});
    add_callers(1000, (struct caller){.party = &other, .door = &doors[2]});
    expect_light_is_spared();
    cr_assert(heavy.done < 3 * other.done && other.done < 3 * heavy.done, "%lu and %lu", heavy.done,
              other.done);
}

/* Its load grows with the flood's queue, to half of the flood's. */
Test(fair_door, a_steady_third_of_the_capacity_is_spared) {
    add_callers(1300, (struct caller){.party = &heavy, .door = &doors[1]});
    run(1);
    add_callers(666, (struct caller){.party = &light, .door = &doors[0], .every_us = 40000});
    run(3);
    run(5);
    cr_assert_leq(light.total_us / light.done, 4 * delay_us, "%lu", light.total_us / light.done);
    cr_assert_geq(heavy.done, light.done);
}

/* Its load swells while the node is slow. If the flood's window followed, the queue would stay. */
Test(fair_door, a_steady_third_is_spared_when_the_node_falters) {
    service_us = 40;
    delay_us = 4000;
    add_callers(1300, (struct caller){.party = &heavy, .door = &doors[1]});
    add_callers(
        333,
        (struct caller){.party = &light, .door = &doors[0], .every_us = 40000, .catches_up = true});
    run(3);
    for (uint32_t round = 0; round < 10; round++) {
        service_us = round % 2 == 0 ? 56 : 40;
        busy_until_us += round * 5000;
        run(1);
        cr_assert_leq(light.total_us / light.done, 5 * delay_us / 2, "round %u", round);
        cr_assert_geq(heavy.done, light.done * 3 / 4);
    }
}

/* The floor would allow 160 requests a second. */
Test(fair_door, a_slow_disk_is_not_taken_for_a_queue) {
    delay_us = 200000;
    add_callers(2000, (struct caller){.party = &heavy, .door = &doors[0]});
    add_callers(1, (struct caller){.party = &light, .door = &doors[0]});
    run(10);
    cr_assert_geq(heavy.done, 10 * SECOND_US / delay_us * 2000 * 3 / 4, "%lu", heavy.done);
}

Test(fair_door, a_disk_that_becomes_slower_keeps_nobody_at_the_floor) {
    add_callers(2000, (struct caller){.party = &heavy, .door = &doors[0]});
    add_callers(1, (struct caller){.party = &light, .door = &doors[0]});
    run(2);
    delay_us = 8000;
    run(4);
    run(1);
    cr_assert_geq(heavy.done, SECOND_US / SERVICE_US * 3 / 4, "%lu", heavy.done);
    cr_assert_leq(light.worst_us, 2 * delay_us);
}

Test(fair_door, floods_that_begin_one_by_one_do_not_raise_each_other) {
    static struct party floods[6];
    add_callers(1, (struct caller){.party = &light, .door = &doors[0]});
    for (uint32_t i = 0; i < 6; i++) {
        floods[i].id = 10 + 2 * i;
        add_callers(1000, (struct caller){.party = &floods[i], .door = &doors[i % DOORS]});
        run(2);
    }
    run(10);
    run(2);
    cr_assert_leq(light.total_us / light.done, 5 * delay_us, "%lu", light.total_us / light.done);
}

Test(fair_door, what_is_slow_by_itself_holds_nobody_back) {
    add_callers(2000, (struct caller){.party = &heavy, .door = &doors[0]});
    add_callers(1, (struct caller){.party = &light, .door = &doors[0], .is_slow_by_itself = true});
    run(2);
    cr_assert(light.done > 0 && heavy.waited == 0);
}

Test(fair_door, requests_that_are_stuck_free_their_places) {
    add_callers(1000, (struct caller){.party = &heavy, .door = &doors[0]});
    add_callers(1, (struct caller){.party = &light, .door = &doors[0]});
    run(2);
    add_callers(200, (struct caller){.party = &heavy, .door = &doors[0], .is_stuck = true});
    run(2);
    run(1);
    cr_assert_geq(heavy.done, SECOND_US / SERVICE_US / 2, "%lu", heavy.done);
}

/* As an export's scans, whose size only the answers tell. */
Test(fair_door, bulk_work_yields_and_advances) {
    add_callers(4,
                (struct caller){.party = &heavy, .door = &doors[1], .work = 250, .guesses = true});
    run(1);
    uint64_t alone = heavy.done;
    add_callers(1, (struct caller){.party = &light, .door = &doors[0]});
    run(1);
    run(1);
    cr_assert(heavy.done > alone / 10 && heavy.done < alone / 3, "%lu of %lu", heavy.done, alone);
    cr_assert_leq(light.worst_us, 250 * SERVICE_US + 2 * delay_us);
    cr_assert_leq(light.total_us / light.done, 2 * delay_us);
}
