/* The queue of logins: its bounds, its order, and that waiting earns no guess. */
#include "rpc/security/login/login_queue.h"

#include <criterion/criterion.h>
#include <stdio.h>

#include "base/prng.h"

#define SECOND_US UINT64_C(1000000)
#define HOSTS 12U

static struct login_queue queue;
static struct login_ticket tickets[4096];
static unsigned host_of[4096];
static unsigned added;

static void setup(void) {
    login_queue_init(&queue, 1);
    added = 0;
}

TestSuite(login_queue, .init = setup);

/* Returns the ticket that has left. */
static struct login_ticket *add(unsigned host, uint64_t until_us) {
    char address[32];
    (void)snprintf(address, sizeof(address), "ipv4:10.0.0.%u:%u", host, added); /* It fits. */
    host_of[added] = host;
    tickets[added].until_us = until_us;
    return login_queue_add(&queue, &tickets[added++], address);
}

static void add_many(unsigned host, unsigned count) {
    for (unsigned i = 0; i < count; i++)
        cr_assert(!add(host, 100 * SECOND_US));
}

Test(login_queue, right_passwords_of_one_host_pass_in_order_without_a_pause) {
    add_many(1, 100);
    for (unsigned i = 0; i < 100; i++) {
        cr_assert(login_queue_begin_check(&queue, 0) == &tickets[i]);
        login_queue_end_check(&queue, &tickets[i], false);
    }
    cr_assert_eq(login_queue_due_us(&queue), UINT64_MAX);
}

Test(login_queue, a_throttled_host_waits_and_others_pass_it) {
    add_many(1, 20);
    for (unsigned i = 0; i < LOGIN_THROTTLE_BURST; i++)
        login_queue_end_check(&queue, login_queue_begin_check(&queue, 0), true);
    cr_assert(!login_queue_begin_check(&queue, SECOND_US - 1));
    cr_assert_eq(login_queue_due_us(&queue), SECOND_US);
    add_many(2, 1);
    cr_assert(login_queue_begin_check(&queue, SECOND_US - 1) == &tickets[20]);
    cr_assert(login_queue_begin_check(&queue, SECOND_US) == &tickets[LOGIN_THROTTLE_BURST]);
}

Test(login_queue, hosts_whose_checks_last_do_not_take_the_place_of_another) {
    add_many(1, 5);
    add_many(2, 5);
    for (unsigned i = 0; i < LOGIN_CHECKS_MAX - 1; i++)
        cr_assert(login_queue_begin_check(&queue, 0));
    add_many(3, 30);
    for (unsigned i = 10; i < 40; i++) {
        cr_assert(login_queue_begin_check(&queue, 0) == &tickets[i]);
        cr_assert(!login_queue_begin_check(&queue, 0));
        login_queue_end_check(&queue, &tickets[i], false);
    }
}

/* As at a gateway whose forwarded logins wait at placement, since their host guesses elsewhere. */
Test(login_queue, one_host_leaves_places_however_long_its_checks_last) {
    add_many(1, 20);
    for (uint64_t now_us = 0; now_us <= 10 * SECOND_US; now_us += SECOND_US)
        while (login_queue_begin_check(&queue, now_us))
            cr_assert(queue.all.checks <= LOGIN_THROTTLE_BURST);
    cr_assert_eq(login_queue_due_us(&queue), 100 * SECOND_US);
    add_many(2, 1);
    cr_assert(login_queue_begin_check(&queue, 10 * SECOND_US) == &tickets[20]);
    login_queue_end_check(&queue, &tickets[0], true);
    cr_assert(login_queue_begin_check(&queue, 10 * SECOND_US) == &tickets[LOGIN_THROTTLE_BURST]);
}

Test(login_queue, the_longest_line_loses_its_newest_login) {
    add_many(1, LOGIN_WAITING_MAX);
    cr_assert(add(1, SECOND_US) == &tickets[LOGIN_WAITING_MAX]);
    cr_assert(add(2, SECOND_US) == &tickets[LOGIN_WAITING_MAX - 1]);
    cr_assert(login_queue_begin_check(&queue, 0) == &tickets[LOGIN_WAITING_MAX + 1]);
}

Test(login_queue, a_login_expires_while_all_places_are_taken) {
    for (unsigned host = 0; host < LOGIN_CHECKS_MAX; host++) {
        add_many(host, 1);
        cr_assert(login_queue_begin_check(&queue, 0));
    }
    add_many(20, 1);
    cr_assert(!add(21, 7));
    cr_assert_eq(login_queue_due_us(&queue), 7);
    cr_assert(!login_queue_pop_expired(&queue, 6));
    cr_assert(login_queue_pop_expired(&queue, 7) == &tickets[added - 1]);
    cr_assert(!login_queue_pop_expired(&queue, 7));
}

struct world {
    struct prng prng;
    uint64_t now_us;
    struct login_ticket *checks[LOGIN_CHECKS_MAX];
    unsigned check_count, ended, guesses[HOSTS];
};

static void end_a_check(struct world *world) {
    uint64_t at = prng_below(&world->prng, world->check_count);
    struct login_ticket *ticket = world->checks[at];
    unsigned host = host_of[ticket - tickets];
    bool wrong = prng_below(&world->prng, HOSTS) < host;
    world->checks[at] = world->checks[--world->check_count];
    login_queue_end_check(&queue, ticket, wrong);
    world->ended++;
    world->guesses[host] += wrong;
    cr_assert(world->guesses[host] <= LOGIN_THROTTLE_BURST + world->now_us / SECOND_US);
}

static void take_turn(struct world *world) {
    while (login_queue_pop_expired(&queue, world->now_us))
        world->ended++;
    for (struct login_ticket *ticket; (ticket = login_queue_begin_check(&queue, world->now_us));) {
        cr_assert(world->check_count < LOGIN_CHECKS_MAX);
        world->checks[world->check_count++] = ticket;
    }
    cr_assert(login_queue_due_us(&queue) > world->now_us);
    cr_assert(added - world->ended - world->check_count <= LOGIN_WAITING_MAX);
}

Test(login_queue, any_mix_keeps_the_bounds_and_the_rate_of_guesses_and_ends_every_login) {
    for (uint64_t seed = 1; seed <= 5; seed++) {
        struct world world = {0};
        setup();
        prng_init(&world.prng, seed);
        while (added < 2000 || world.ended < added) {
            world.now_us += prng_below(&world.prng, 10000);
            for (uint64_t n = prng_below(&world.prng, seed + 1); n > 0 && added < 2000; n--) {
                unsigned host = (unsigned)prng_below(&world.prng, HOSTS);
                uint64_t until_us = world.now_us + prng_below(&world.prng, 10 * SECOND_US);
                world.ended += add(host, until_us) != NULL;
            }
            if (world.check_count > 0 && prng_below(&world.prng, 2)) end_a_check(&world);
            take_turn(&world);
            cr_assert(world.now_us < 60 * SECOND_US);
        }
        cr_assert(world.ended == added && queue.all.waiting == 0 && queue.all.checks == 0);
    }
}
