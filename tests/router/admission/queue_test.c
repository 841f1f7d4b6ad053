/* Queues in front of a make-believe node: one queue that serves a unit of work in SERVICE_US, and a
 * fixed delay behind it. Each caller sends its next request when the last one is answered. */
#include "router/admission/queue.h"

#include <criterion/criterion.h>

#include "base/containers/heap.h"
#include "base/numbers.h"

#define QUEUES 3U
#define CALLERS_MAX 8192U
#define SERVICE_US UINT64_C(20)
#define STEP_US 100U
#define SECOND_US UINT64_C(1000000)

struct tenant {
    uint32_t id;
    uint64_t done, waited, total_us, worst_us;
};

struct caller {
    struct admission_ticket ticket;
    struct heap_node answer;
    struct tenant *tenant;
    struct admission_queue *queue;
    uint32_t work;
    bool guesses, is_stuck, is_slow_by_itself;
    uint64_t every_us; /* it sends at most so often */
    bool is_thinking;
    bool catches_up; /* its latency counts from when a request was due */
    uint64_t sent_us;
};

static struct admission_queue queues[QUEUES];
static struct caller callers[CALLERS_MAX];
static uint32_t caller_count;
static struct heap answers;
static uint64_t now_us, busy_until_us, delay_us, service_us, signal_us;
static struct range_signal signal;
static struct tenant light = {.id = 2}, heavy = {.id = 4}, other = {.id = 6};

static void serve(struct admission_ticket *ticket) {
    struct caller *caller = CONTAINER_OF(ticket, struct caller, ticket);
    if (caller->is_stuck) return;
    busy_until_us = max_u64(busy_until_us, now_us) + caller->work * service_us;
    heap_push(&answers, &caller->answer, busy_until_us + delay_us);
}

static void send_next(struct caller *caller) {
    caller->is_thinking = false;
    caller->sent_us = caller->catches_up ? caller->answer.key : now_us;
    caller->ticket.work = caller->guesses ? 0 : caller->work;
    caller->ticket.tenant_id = caller->tenant->id;
    if (admission_enter(caller->queue, &caller->ticket, now_us)) {
        serve(&caller->ticket);
        return;
    }
    (void)admission_wait(caller->queue, &caller->ticket, 1, now_us); /* nobody is shed */
    caller->tenant->waited++;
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

static void talk_to_node(struct admission_queue *queue) {
    struct range_signal told;
    if (!admission_tell(queue, now_us, &told)) return;
    told = range_signal_unpack(range_signal_pack(told));
    if (range_signal_replaces(told, signal, now_us - signal_us)) {
        signal = told;
        signal_us = now_us;
    } else if (now_us < signal_us + RANGE_SIGNAL_FRESH_US) {
        admission_hear(queue, signal, now_us);
    }
}

static void let_in(struct admission_queue *queue) {
    (void)admission_review(queue, 0, now_us); /* it is called at every step */
    for (struct admission_ticket *next; (next = admission_next(queue, now_us));)
        serve(next);
}

static void answer(struct caller *caller) {
    if (caller->is_thinking) {
        send_next(caller);
        return;
    }
    struct tenant *tenant = caller->tenant;
    tenant->done++;
    tenant->total_us += now_us - caller->sent_us;
    tenant->worst_us = max_u64(tenant->worst_us, now_us - caller->sent_us);
    caller->ticket.is_slow_by_itself = caller->is_slow_by_itself;
    admission_leave(&caller->ticket, caller->work, now_us);
    let_in(caller->queue);
    caller->is_thinking = true;
    heap_push(&answers, &caller->answer, caller->sent_us + caller->every_us);
}

/* The tenants' figures are of this run alone. */
static void run(uint64_t seconds) {
    light = (struct tenant){.id = light.id};
    heavy = (struct tenant){.id = heavy.id};
    other = (struct tenant){.id = other.id};
    for (uint64_t end_us = now_us + seconds * SECOND_US; now_us < end_us; now_us += STEP_US) {
        while (heap_min(&answers) && heap_min(&answers)->key <= now_us)
            answer(CONTAINER_OF(heap_pop(&answers), struct caller, answer));
        for (uint32_t i = 0; i < QUEUES; i++) {
            let_in(&queues[i]);
            talk_to_node(&queues[i]);
        }
    }
}

static void set_up(void) {
    now_us = SECOND_US;
    delay_us = 1000;
    service_us = SERVICE_US;
    for (uint32_t i = 0; i < QUEUES; i++)
        admission_queue_init(&queues[i], 128, now_us);
}

static void tear_down(void) {
    for (uint32_t i = 0; i < caller_count; i++)
        if (callers[i].ticket.line) admission_stop_waiting(&callers[i].ticket);
    for (uint32_t i = 0; i < caller_count; i++)
        if (!callers[i].is_thinking) admission_leave(&callers[i].ticket, 0, now_us);
    for (uint32_t i = 0; i < QUEUES; i++)
        admission_queue_done(&queues[i]);
    heap_done(&answers);
}

TestSuite(admission_queue, .init = set_up, .fini = tear_down);

static void expect_light_is_spared(void) {
    add_callers(1, (struct caller){.tenant = &light, .queue = &queues[0]});
    run(2);
    run(6);
    cr_assert_leq(light.worst_us, 5 * delay_us, "%lu us", light.worst_us);
    cr_assert_eq(light.waited, 0);
    cr_assert_geq(heavy.done + other.done, 6 * SECOND_US / SERVICE_US * 8 / 10, "%lu", heavy.done);
}

Test(admission_queue, a_lone_tenant_never_waits) {
    for (uint32_t i = 0; i < QUEUES; i++)
        add_callers(i == 0 ? 1 : 2000, (struct caller){.tenant = &heavy, .queue = &queues[i]});
    add_callers(2, (struct caller){.tenant = &heavy, .queue = &queues[0], .work = 500});
    run(3);
    cr_assert(heavy.done > 0 && heavy.waited == 0);
}

Test(admission_queue, tenants_of_like_load_never_wait) {
    add_callers(1000, (struct caller){.tenant = &heavy, .queue = &queues[0]});
    add_callers(900, (struct caller){.tenant = &other, .queue = &queues[1]});
    run(3);
    cr_assert_eq(heavy.waited + other.waited, 0);
}

Test(admission_queue, the_connections_of_one_client_may_differ_more) {
    heavy.id |= ADMISSION_TENANT_IS_PART;
    other.id |= ADMISSION_TENANT_IS_PART;
    add_callers(1000, (struct caller){.tenant = &heavy, .queue = &queues[0]});
    add_callers(400, (struct caller){.tenant = &other, .queue = &queues[1]});
    run(3);
    cr_assert_eq(heavy.waited + other.waited, 0);
}

Test(admission_queue, a_flood_waits_at_its_queue) {
    add_callers(4000, (struct caller){.tenant = &heavy, .queue = &queues[0]});
    expect_light_is_spared();
}

Test(admission_queue, floods_through_other_routers_wait_there_and_share_evenly) {
    add_callers(4000, (struct caller){.tenant = &heavy, .queue = &queues[1]});
    add_callers(1000, (struct caller){.tenant = &other, .queue = &queues[2]});
    expect_light_is_spared();
    cr_assert(heavy.done < 3 * other.done && other.done < 3 * heavy.done, "%lu and %lu", heavy.done,
              other.done);
}

/* Its load grows with the flood's queue, to half of the flood's. */
Test(admission_queue, a_steady_third_of_the_capacity_is_spared) {
    add_callers(1300, (struct caller){.tenant = &heavy, .queue = &queues[1]});
    run(1);
    add_callers(666, (struct caller){.tenant = &light, .queue = &queues[0], .every_us = 40000});
    run(3);
    run(5);
    cr_assert_leq(light.total_us / light.done, 4 * delay_us, "%lu", light.total_us / light.done);
    cr_assert_geq(heavy.done, light.done);
}

/* Its load swells while the node is slow. If the flood's window followed, the queue would stay. */
Test(admission_queue, a_steady_third_is_spared_when_the_node_falters) {
    service_us = 40;
    delay_us = 4000;
    add_callers(1300, (struct caller){.tenant = &heavy, .queue = &queues[1]});
    add_callers(333,
                (struct caller){
                    .tenant = &light, .queue = &queues[0], .every_us = 40000, .catches_up = true});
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
Test(admission_queue, a_slow_disk_is_not_taken_for_a_queue) {
    delay_us = 200000;
    add_callers(2000, (struct caller){.tenant = &heavy, .queue = &queues[0]});
    add_callers(1, (struct caller){.tenant = &light, .queue = &queues[0]});
    run(10);
    cr_assert_geq(heavy.done, 10 * SECOND_US / delay_us * 2000 * 3 / 4, "%lu", heavy.done);
}

Test(admission_queue, nobody_is_throttled_while_the_node_blames_its_disk) {
    add_callers(2000, (struct caller){.tenant = &heavy, .queue = &queues[0]});
    add_callers(1, (struct caller){.tenant = &light, .queue = &queues[0]});
    run(2);
    cr_assert_gt(queues[0].waiting, 1000);
    delay_us = 800000;
    for (uint32_t second = 0; second < 4; second++) {
        admission_hear_slow_disk(&queues[0], now_us);
        run(1);
        cr_assert_eq(queues[0].waiting, 0);
    }
    delay_us = 1000;
    run(5);
    run(1);
    cr_assert_leq(light.worst_us, 5 * delay_us, "%lu us", light.worst_us);
}

/* Its first rate, a thousand a second, would predict four seconds. */
Test(admission_queue, a_young_queue_predicts_no_long_wait) {
    static struct admission_ticket tickets[4096];
    uint64_t wait_us = 0;
    for (uint32_t i = 0; i < 4096; i++) {
        wait_us = admission_wait(queues, &tickets[i], 1, now_us);
        if (i < 3896) continue;
        now_us += 1000;
        cr_assert(admission_next(queues, now_us));
    }
    for (uint32_t i = 200; i < 4096; i++)
        admission_stop_waiting(&tickets[i]);
    cr_assert(wait_us > 0 && wait_us < SECOND_US, "%lu us", wait_us);
}

Test(admission_queue, a_disk_that_becomes_slower_keeps_nobody_at_the_floor) {
    add_callers(2000, (struct caller){.tenant = &heavy, .queue = &queues[0]});
    add_callers(1, (struct caller){.tenant = &light, .queue = &queues[0]});
    run(2);
    delay_us = 8000;
    run(4);
    run(1);
    cr_assert_geq(heavy.done, SECOND_US / SERVICE_US * 3 / 4, "%lu", heavy.done);
    cr_assert_leq(light.worst_us, 2 * delay_us);
}

Test(admission_queue, floods_that_begin_one_by_one_do_not_raise_each_other) {
    static struct tenant floods[6];
    add_callers(1, (struct caller){.tenant = &light, .queue = &queues[0]});
    for (uint32_t i = 0; i < 6; i++) {
        floods[i].id = 10 + 2 * i;
        add_callers(1000, (struct caller){.tenant = &floods[i], .queue = &queues[i % QUEUES]});
        run(2);
    }
    run(10);
    run(2);
    cr_assert_leq(light.total_us / light.done, 5 * delay_us, "%lu", light.total_us / light.done);
}

Test(admission_queue, a_signal_that_queues_pass_to_each_other_grows_old) {
    const uint64_t heard_us = now_us + SECOND_US;
    admission_hear(&queues[0], (struct range_signal){light.id, 4}, heard_us);
    admission_pass_signal(&queues[0], &queues[1]);
    admission_pass_signal(&queues[1], &queues[0]);
    for (uint32_t i = 0; i < 2; i++)
        cr_assert(queues[i].signal.tenant == light.id && queues[i].signal_us == heard_us);
}

Test(admission_queue, what_is_slow_by_itself_holds_nobody_back) {
    add_callers(2000, (struct caller){.tenant = &heavy, .queue = &queues[0]});
    add_callers(1,
                (struct caller){.tenant = &light, .queue = &queues[0], .is_slow_by_itself = true});
    run(2);
    cr_assert(light.done > 0 && heavy.waited == 0);
}

Test(admission_queue, requests_that_are_stuck_free_their_places) {
    add_callers(1000, (struct caller){.tenant = &heavy, .queue = &queues[0]});
    add_callers(1, (struct caller){.tenant = &light, .queue = &queues[0]});
    run(2);
    add_callers(200, (struct caller){.tenant = &heavy, .queue = &queues[0], .is_stuck = true});
    run(2);
    run(1);
    cr_assert_geq(heavy.done, SECOND_US / SERVICE_US / 2, "%lu", heavy.done);
}

/* As an export's scans, whose size only the answers tell. */
Test(admission_queue, bulk_work_yields_and_advances) {
    add_callers(
        4, (struct caller){.tenant = &heavy, .queue = &queues[1], .work = 250, .guesses = true});
    run(1);
    uint64_t alone = heavy.done;
    add_callers(1, (struct caller){.tenant = &light, .queue = &queues[0]});
    run(1);
    run(1);
    cr_assert(heavy.done > alone / 10 && heavy.done < alone / 3, "%lu of %lu", heavy.done, alone);
    cr_assert_leq(light.worst_us, 250 * SERVICE_US + 2 * delay_us);
    cr_assert_leq(light.total_us / light.done, 2 * delay_us);
}

/* Nobody is throttled here: permits alone are short. */
Test(admission_queue, tickets_leave_by_rank_and_tenants_take_turns) {
    struct admission_ticket tickets[] = {
        {.tenant_id = 2}, {.tenant_id = 2}, {.tenant_id = 2}, {.tenant_id = 4}, {.tenant_id = 2}};
    for (uint32_t i = 0; i < 5; i++) {
        tickets[i].needs_permit = true;
        (void)admission_wait(&queues[0], &tickets[i], i == 4 ? 1 : 2, now_us);
    }
    queues[0].window.permits = 0;
    cr_assert_null(admission_next(&queues[0], now_us));
    queues[0].window.permits = 1;
    static const uint32_t order[] = {4, 0, 3, 1, 2};
    for (uint32_t i = 0; i < 5; i++)
        cr_assert_eq(admission_next(&queues[0], now_us), &tickets[order[i]]);
}

Test(admission_queue, a_throttled_tenant_does_not_wait_for_permits_that_it_does_not_need) {
    struct admission_ticket transfer = {.tenant_id = 8, .needs_permit = true};
    queues[0].window.permits = 0;
    (void)admission_wait(&queues[0], &transfer, ADMISSION_RANK_BEGUN, now_us);
    add_callers(4000, (struct caller){.tenant = &heavy, .queue = &queues[0]});
    expect_light_is_spared();
    cr_assert_eq(queues[0].window.permits, 0, "its requests say nothing of prewrites");
    admission_stop_waiting(&transfer);
}

/* The permits after a steady time in which each prewrite takes 100 ms, and an idle one 1 ms. */
static uint32_t permits_with(uint32_t parts, uint32_t waiting) {
    struct admission_window window;
    admission_window_init(&window, 128, 0);
    window.prewrites.base_us = 1000;
    for (uint64_t at_us = 0; at_us < 5000000; at_us += 10000) {
        window.permits_peak = window.permits;
        admission_window_note_group(&window, parts, waiting);
        admission_window_note_prewrite(&window, 100000, false, at_us);
    }
    return window.permits;
}

Test(router_admission_window, only_wide_groups_behind_a_long_queue_may_take_longer) {
    cr_assert_eq(permits_with(0, 1000), 128);
    cr_assert_eq(permits_with(2, 1000), 128);
    cr_assert_eq(permits_with(64, 0), 128);
    cr_assert_gt(permits_with(64, 200), 512);
    cr_assert_gt(permits_with(64, 1000), 4 * permits_with(64, 200));
}
