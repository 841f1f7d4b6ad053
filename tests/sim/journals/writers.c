/* Each writer sends a write until it is decided. The first one is the vandal. */
#include <stdio.h>

#include "base/memory.h"
#include "tests/sim/journals/journals.h"
#include "tests/sim/rules/rules.h"

#define WIDE_UNIT ((txn_amount)1 << 80)
#define BALANCE_MAX 300
#define ROUND_US 60000U /* writers begin together, so that they form groups */
#define ID_BYTES 24U

static void add_leg(struct journals *all, struct journal_write *write, uint32_t account,
                    int64_t amount) {
    struct sim *sim = all->sim;
    bool wide = account < JOURNAL_WIDE_ACCOUNTS;
    bool journal = account != JOURNAL_SLOPPY_ACCOUNT || sim_chance(sim, 800);
    txn_amount unit = wide ? WIDE_UNIT : 1;
    write->accounts[write->command.op_count] = account;
    write->ops[write->command.op_count++] =
        (struct txn_op){.kind = TXN_OP_ADD,
                        .escrow = sim_chance(sim, all->escrow_per_mille),
                        .must_exist = sim_chance(sim, 200),
                        .wide = wide,
                        .journal = journal,
                        .key = all->keys[account],
                        .value = journal ? write->command.request_id : SLICE_EMPTY,
                        .delta = amount * unit,
                        .minimum = -BALANCE_MAX * unit,
                        .maximum = BALANCE_MAX * unit};
}

/* Some pay from an account to itself, or to two; a guard keeps some out of groups. */
static void compose_transfer(struct journals *all, struct journal_write *write) {
    struct sim *sim = all->sim;
    int64_t rest = 0;
    for (uint32_t legs = sim_chance(sim, 200) ? 3 : 2; legs > 0; legs--) {
        int64_t amount = legs == 1 ? -rest : (int64_t)prng_between(&sim->prng, 0, 100) - 50;
        add_leg(all, write, (uint32_t)prng_below(&sim->prng, JOURNAL_ACCOUNTS), amount);
        rest += amount;
    }
    write->guard = (struct txn_guard){.kind = TXN_GUARD_ABSENT, .key = write->command.request_id};
    write->command.guard_count = sim_chance(sim, 150);
}

/* It takes a name that an entry may soon want, or a key before the names; and deletes that again.
 */
static void compose_litter(struct journals *all, struct journal_write *write) {
    struct sim *sim = all->sim;
    struct txn_op *op = &write->ops[write->command.op_count++];
    write->accounts[0] = JOURNAL_ACCOUNTS;
    *op = (struct txn_op){.kind = TXN_OP_DELETE, .key = all->litter};
    all->litter = SLICE_EMPTY;
    if (op->key.len > 0) return;
    uint64_t ms = (sim->rules->last_timestamp >> MVCC_TS_COUNTER_BITS) + prng_below(&sim->prng, 60);
    const struct txn_journal_name name = {ms << MVCC_TS_COUNTER_BITS | prng_below(&sim->prng, 3)};
    all->litter = txn_journal_key(&all->arena, all->keys[JOURNAL_VANDALS_ACCOUNT], name);
    if (sim_chance(sim, 300)) all->litter.len -= TXN_JOURNAL_NAME_BYTES + 1;
    *op = (struct txn_op){.kind = TXN_OP_PUT, .key = all->litter, .value = SLICE_LITERAL("litter")};
}

static struct journal_write *write_new(struct journal_client *writer) {
    struct journals *all = writer->all;
    struct journal_write *write = arena_alloc(&all->arena, sizeof(*write));
    char *id = arena_alloc(&all->arena, ID_BYTES);
    ASSERT(snprintf(id, ID_BYTES, "write %zu", all->write_count) > 0);
    *write = (struct journal_write){
        .command = {.request_id = slice_from_text(id), .guards = &write->guard, .ops = write->ops}};
    if (writer == all->writers)
        compose_litter(all, write);
    else
        compose_transfer(all, write);
    MEMORY_RESERVE(all->writes, all->write_cap, all->write_count + 1);
    return all->writes[all->write_count++] = write;
}

/* A cut that was asked for in a head may come before the journal's first entry. */
static void check_refusal(const struct journals *all, const struct journal_write *write,
                          const struct txn_outcome *outcome) {
    enum txn_result result = outcome->result;
    bool of_vandal = write->accounts[outcome->index] == JOURNAL_VANDALS_ACCOUNT;
    if (result != TXN_REFUSED_BOUND && result != TXN_REFUSED_JOURNAL_BOUND &&
        !(result == TXN_REFUSED_MISSING && write->ops[outcome->index].must_exist) &&
        !(result == TXN_REFUSED_JOURNAL_KEYS && of_vandal))
        sim_broken(all->sim, "a journaled add is refused only for a reason", "%s: %s",
                   (const char *)write->command.request_id.data, txn_result_text(result));
}

static void on_answer(void *ctx, const struct router_reply *reply) {
    struct journal_client *writer = ctx;
    struct journals *all = writer->all;
    struct journal_write *write = writer->write;
    struct sim *sim = all->sim;
    if (reply->code == ROUTER_INVALID)
        sim_broken(sim, "what clients ask is valid", "%.*s", (int)reply->text.len,
                   (const char *)reply->text.data);
    if (reply->code != ROUTER_OK) {
        sim_timer_start(sim, &writer->timer, sim->now_us + sim_around(sim, JOURNAL_RETRY_US));
        return;
    }
    const struct txn_outcome *outcome = reply->outcome;
    if (outcome->result == TXN_DONE)
        write->version = outcome->commit_ts;
    else
        check_refusal(all, write, outcome);
    for (uint32_t i = 0, at = 0; write->version > 0 && i < write->command.op_count; i++) {
        if (txn_op_has_result(&write->ops[i])) write->sums[i] = outcome->numbers[at++];
        if (write->ops[i].journal && write->version > all->told[write->accounts[i]])
            all->told[write->accounts[i]] = write->version;
    }
    writer->busy = false;
    uint64_t next_us = (sim->now_us / ROUND_US + 1 + prng_below(&sim->prng, 3)) * ROUND_US;
    sim_timer_start(sim, &writer->timer, next_us + sim_around(sim, 500));
}

void journals_write(struct sim *sim, struct sim_timer *timer) {
    struct journal_client *writer = CONTAINER_OF(timer, struct journal_client, timer);
    if (!writer->busy && writer->all->stopping) return;
    if (!writer->busy) writer->write = write_new(writer);
    writer->busy = true;
    journals_submit(writer,
                    (struct router_request){.op = ROUTER_WRITE, .command = &writer->write->command},
                    on_answer);
}
