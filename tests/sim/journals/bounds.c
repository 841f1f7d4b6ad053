#include "tests/sim/journals/bounds.h"

#include "tests/sim/rules/rules.h"

#define SOON_TS (UINT64_C(200) << MVCC_TS_COUNTER_BITS)
#define MUCH_LATER_TS (UINT64_C(60000) << MVCC_TS_COUNTER_BITS)
#define LOCK_PAUSE_US 40000U

/* The name of an entry that exists, that is about to, or that lies far ahead. */
static struct slice some_name(struct journals *all, uint32_t account) {
    struct sim *sim = all->sim;
    uint64_t version = all->told[account];
    if (version == 0 || account == JOURNAL_VANDALS_ACCOUNT || sim_chance(sim, 300))
        version = sim->rules->last_timestamp +
                  prng_below(&sim->prng, sim_chance(sim, 500) ? SOON_TS : MUCH_LATER_TS);
    return txn_journal_key(&all->arena, all->keys[account],
                           (struct txn_journal_name){.version = version});
}

static struct slice behind(struct journals *all, struct slice counter, struct slice suffix) {
    struct buf key = buf_from_slice(counter);
    buf_append(&key, suffix);
    const struct slice kept = arena_copy(&all->arena, slice_from_buf(&key));
    buf_done(&key);
    return kept;
}

struct slice journals_odd_place(struct journals *all, uint32_t account) {
    const struct slice suffixes[] = {
        SLICE_EMPTY,          SLICE_LITERAL("\0"),   SLICE_LITERAL("\0\0"), SLICE_LITERAL("\0a"),
        SLICE_LITERAL("\0j"), SLICE_LITERAL("\0jg"), SLICE_LITERAL("\0k"),  SLICE_LITERAL("\1")};
    struct sim *sim = all->sim;
    if (sim_chance(sim, 500))
        return behind(all, all->keys[account],
                      suffixes[prng_below(&sim->prng, sizeof(suffixes) / sizeof(*suffixes))]);
    struct slice name = some_name(all, account);
    if (sim_chance(sim, 150))
        name.len++; /* the least key behind it */
    else if (sim_chance(sim, 150))
        name.len -= prng_between(&sim->prng, 1, TXN_JOURNAL_NAME_BYTES - 1);
    return name;
}

/* ---- a bound from before the first entry ---- */

static void on_cut(void *ctx, const struct router_reply *reply) {
    struct journal_client *client = ctx;
    client->busy = false;
}

void journals_cut_early(struct journals *all, struct journal_locker *locker) {
    struct sim *sim = all->sim;
    locker->cut_account = sim_chance(sim, 500) ? JOURNAL_VANDALS_ACCOUNT
                                               : (uint32_t)prng_below(&sim->prng, JOURNAL_ACCOUNTS);
    locker->cut = journals_odd_place(all, locker->cut_account);
    locker->client = (struct journal_client){.all = all, .busy = true};
    journals_submit(&locker->client,
                    (struct router_request){.op = ROUTER_SPLIT, .split_key = locker->cut}, on_cut);
}

/* ---- locks behind it ---- */

static void on_unlocked(void *ctx, const struct router_reply *reply) {
    struct journal_client *client = ctx;
    struct sim *sim = client->all->sim;
    client->busy = false;
    sim_timer_start(sim, &client->timer, sim->now_us + sim_around(sim, LOCK_PAUSE_US));
}

/* As the commit of a transaction that has read from an odd place on, and writes elsewhere. Nobody
 * reads what it writes, so its outcome does not matter. */
void journals_lock(struct sim *sim, struct sim_timer *timer) {
    struct journal_locker *locker = CONTAINER_OF(timer, struct journal_locker, client.timer);
    struct journal_client *client = &locker->client;
    struct journals *all = client->all;
    if (all->stopping) return;
    bool is_at_cut = sim_chance(sim, 700);
    uint32_t account =
        is_at_cut ? locker->cut_account : (uint32_t)prng_below(&sim->prng, JOURNAL_ACCOUNTS);
    struct journal_write *write = arena_alloc(&all->arena, sizeof(*write));
    *write = (struct journal_write){
        .command = {.guard_count = 1, .guards = &write->guard, .op_count = 1, .ops = write->ops},
        .guard = {.kind = TXN_GUARD_UNCHANGED,
                  .key = is_at_cut ? locker->cut : journals_odd_place(all, account),
                  .version = INT64_MAX},
        .ops = {{.kind = TXN_OP_PUT, .key = SLICE_LITERAL("elsewhere")}}};
    if (sim_chance(sim, 700))
        write->guard.end = behind(all, all->keys[account], SLICE_LITERAL("z"));
    client->busy = true;
    journals_submit(client, (struct router_request){.op = ROUTER_WRITE, .command = &write->command},
                    on_unlocked);
}
