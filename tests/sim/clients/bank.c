/* Clients that move money between accounts in different ranges, reserve against two limits at once,
 * pay into one account, and read: at one timestamp, or plainly. Each account has a balance and a
 * count of its writes, which change together, and rows of reservations. Adds are made with escrow
 * and without; some writes have a guard of a key or of an interval. Some freeze or thaw an
 * account, whose flag others guard.
 *
 *   a read shows every write that was told done before it began, and none that was not begun
 *   a write commits above all that was told or shown before it began
 *   in the end the history is serial (bank_history.c) */
#include "tests/sim/clients/bank.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "tests/sim/trace.h"
#include "txn/command.h"
#include "txn/number.h"

#define BANKERS 5u
/* In half of the seeds more of them write, in the forms that join groups. */
#define BANKERS_MAX 13u
#define RETRY_US 20000u
#define BALANCE_MAX 200
#define KEY_BYTES 48
#define PADDING_MAX 11U /* a few writes have too many operations for a group */

/* Its keys, in order. Ranges are cut between `rows_start` and `row_prefix`. */
struct account {
    char balance_key[KEY_BYTES], count_key[KEY_BYTES], flag_key[KEY_BYTES];
    char rows_start[KEY_BYTES], row_prefix[KEY_BYTES], rows_end[KEY_BYTES];
    uint64_t done, begun; /* writes */
};

struct banker {
    struct sim_timer timer;
    struct sim *sim;
    uint32_t router;
    bool busy, waiting, looks;
    bool plainly;  /* looks: not at a timestamp */
    bool as_batch; /* and in the default mode, which shows one moment */
    char request_id[32];
    struct bank_event write;
    enum router_code last_code;
    uint64_t floors[BANK_ACCOUNTS_MAX]; /* what was done when it began */
    uint64_t floor_ts;
};

struct sim_bank {
    uint32_t count;
    struct account accounts[BANK_ACCOUNTS_MAX];
    uint32_t banker_count;
    struct banker bankers[BANKERS_MAX];
    uint32_t escrow_per_mille;
    uint64_t last_number;
    uint64_t newest_ts; /* of the events */
    struct bank_event *events;
    size_t event_count, event_cap;
    bool finishing, verified;
};

static void name_account(struct account *account, const char *group, const char *next_group) {
    (void)snprintf(account->balance_key, KEY_BYTES, "%s/teller/balance", group);
    (void)snprintf(account->count_key, KEY_BYTES, "%s/teller/count", group);
    (void)snprintf(account->flag_key, KEY_BYTES, "%s/teller/frozen", group);
    (void)snprintf(account->rows_start, KEY_BYTES, "%s/teller/rows", group);
    (void)snprintf(account->row_prefix, KEY_BYTES, "%s+teller/", next_group);
    (void)snprintf(account->rows_end, KEY_BYTES, "%s+teller0", next_group);
}

/* Beside what other clients scan: those of an issuer lie between "/" and "/s". */
static void name_accounts(struct sim *sim, struct sim_bank *bank) {
    for (uint32_t i = 0; i < sim->config.groups / 2; i++) {
        char group[24], next_group[24];
        (void)snprintf(group, sizeof(group), "issuer/MUNI-%02u", i);
        (void)snprintf(next_group, sizeof(next_group), "issuer/MUNI-%02u", i + 1);
        name_account(&bank->accounts[bank->count++], group, next_group);
    }
    name_account(&bank->accounts[bank->count++], "teller1", "teller2");
}

/* ---- answers ---- */

static void record(struct sim_bank *bank, const struct bank_event *event) {
    if (bank->event_count == bank->event_cap) {
        bank->event_cap = 2 * bank->event_cap + 64;
        bank->events = memory_realloc(bank->events, bank->event_cap * sizeof(*event));
    }
    bank->events[bank->event_count++] = *event;
    if (event->ts > bank->newest_ts) bank->newest_ts = event->ts;
}

static bool may_be_refused(const struct bank_event *write, const struct txn_outcome *outcome) {
    if (outcome->result == TXN_REFUSED_GUARD || outcome->result == TXN_REFUSED_TOO_OLD)
        return write->guard != BANK_GUARD_NONE && outcome->index == 0;
    if (outcome->result != TXN_REFUSED_BOUND) return outcome->result == TXN_REFUSED_WORK;
    uint32_t at = (outcome->index - write->padding) / 2;
    if (outcome->index < write->padding || at >= write->leg_count) return false;
    const struct bank_leg *leg = &write->legs[at];
    return llabs((int64_t)outcome->number + leg->delta) > leg->limit;
}

static void told_transfer(struct banker *banker, const struct txn_outcome *outcome) {
    struct sim *sim = banker->sim;
    struct bank_event *write = &banker->write;
    uint32_t numbers = 0;
    banker->busy = false;
    if (may_be_refused(write, outcome)) return;
    for (uint32_t i = 0; i < write->leg_count; i++)
        numbers += write->legs[i].escrow ? 0 : 2;
    if (outcome->result != TXN_DONE || outcome->number_count != numbers)
        sim_broken(sim, "a transfer is done or refused", "%s: result %d, %u numbers",
                   banker->request_id, (int)outcome->result, outcome->number_count);
    if (outcome->commit_ts <= banker->floor_ts)
        sim_broken(sim, "a transfer commits behind what was told before it", "%s at %" PRIu64,
                   banker->request_id, outcome->commit_ts);
    for (uint32_t i = 0, at = 0; i < write->leg_count; i++) {
        struct bank_leg *leg = &write->legs[i];
        sim->bank->accounts[leg->account].done++;
        if (leg->escrow) continue;
        leg->balance = outcome->numbers[at++];
        leg->count = outcome->numbers[at++];
    }
    write->ts = outcome->commit_ts;
    record(sim->bank, write);
}

static void told_look(struct banker *banker, const struct router_reply *reply) {
    struct sim *sim = banker->sim;
    struct sim_bank *bank = sim->bank;
    banker->busy = bank->verified && reply->row_count < 2 * bank->count;
    uint64_t moment = reply->as_of;
    for (uint32_t i = 0; banker->as_batch && i < reply->row_count; i++)
        if (moment < reply->rows[i].version) moment = reply->rows[i].version;
    for (uint32_t i = 0; i < reply->row_count; i++) {
        const struct range_row *row = &reply->rows[i];
        const struct account *account = &bank->accounts[i / 2];
        struct bank_event read = {.number = banker->write.number,
                                  .ts =
                                      banker->plainly && !banker->as_batch ? row->version : moment,
                                  .of_batch = banker->as_batch,
                                  .account = i / 2,
                                  .version = row->version,
                                  .of_count = i % 2 == 1};
        if (row->version > 0) ASSERT(txn_number_parse(row->value, &read.value));
        record(bank, &read);
        uint64_t count = (uint64_t)read.value;
        if (read.of_count && (count < banker->floors[i / 2] || count > account->begun))
            sim_broken(sim, "a look at all accounts shows what was done before it",
                       "%s is %" PRIu64 " as of %" PRIu64 "; %" PRIu64 " were done, %" PRIu64
                       " begun",
                       account->count_key, count, read.ts, banker->floors[i / 2], account->begun);
    }
    if (bank->verified && !banker->busy) sim_bank_judge(sim, bank->events, bank->event_count);
}

static void done(void *ctx, const struct router_reply *reply) {
    struct banker *banker = ctx;
    struct sim *sim = banker->sim;
    banker->waiting = false;
    sim_trace_client(&sim->routers[banker->router].host, "answer", banker->request_id);
    banker->last_code = reply->code;
    sim_trace(sim, UINT64_C(7) << 40 | reply->code, SLICE_EMPTY);
    if (reply->code == ROUTER_INVALID && (!banker->looks || banker->plainly))
        sim_broken(sim, "what clients ask is valid", "%s: %.*s", banker->request_id,
                   (int)reply->text.len, (const char *)reply->text.data);
    if (banker->looks && reply->code == ROUTER_OK)
        told_look(banker, reply);
    else if (banker->looks)
        banker->busy = sim->bank->verified; /* another time, unless it is the last one */
    else if (reply->code == ROUTER_OK)
        told_transfer(banker, reply->outcome);
    uint64_t pause_us = banker->busy ? RETRY_US : sim->config.think_us;
    /* Bankers begin together, so that their transactions overlap; or one goes on at once, while
     * its locks are still there. */
    uint64_t next_us = (sim->now_us / (3 * pause_us) + 1) * 3 * pause_us;
    if (banker->busy)
        next_us = sim->now_us + sim_around(sim, pause_us);
    else if (sim_chance(sim, 400))
        next_us = sim->now_us;
    sim_timer_start(sim, &banker->timer, next_us + sim_around(sim, 500));
}

/* ---- questions ---- */

/* The first two are hot. */
static uint32_t draw_account(struct sim *sim) {
    return (uint32_t)prng_below(&sim->prng, sim_chance(sim, 700) ? 2 : sim->bank->count);
}

static void draw_write(struct sim *sim, struct bank_event *write, bool of_crowd) {
    struct sim_bank *bank = sim->bank;
    int64_t amount = (int64_t)prng_between(&sim->prng, 0, 200) - 100;
    ASSERT(bank->count > 0);
    write->leg_count = sim_chance(sim, 300) ? 1 : 2;
    write->reserves = sim_chance(sim, 300);
    for (uint32_t i = 0; i < write->leg_count; i++) {
        struct bank_leg *leg = &write->legs[i];
        leg->account = draw_account(sim);
        if (i == 1 && leg->account == write->legs[0].account)
            leg->account = (leg->account + 1) % bank->count;
        leg->delta = i == 0 || write->reserves ? amount : -amount;
        leg->limit = sim_chance(sim, 300) ? BALANCE_MAX / 2 : BALANCE_MAX;
        leg->escrow = sim_chance(sim, bank->escrow_per_mille);
        bank->accounts[leg->account].begun++;
    }
    if (sim_chance(sim, 150)) write->freeze = sim_chance(sim, 300) ? BANK_FREEZES : BANK_THAWS;
    if (sim_chance(sim, 100)) write->padding = (uint32_t)prng_between(&sim->prng, 1, PADDING_MAX);
    if (!of_crowd && sim_chance(sim, 300))
        write->guard =
            (enum bank_guard)prng_between(&sim->prng, BANK_GUARD_BALANCE, BANK_GUARD_ALL);
    else if (sim_chance(sim, 500))
        write->guard = BANK_GUARD_NOT_FROZEN;
    write->account = draw_account(sim);
    write->version = bank->newest_ts;
}

static void begin(struct banker *banker) {
    struct sim *sim = banker->sim;
    struct sim_bank *bank = sim->bank;
    banker->busy = true;
    bool of_crowd = banker >= bank->bankers + BANKERS;
    banker->looks = bank->verified || (!of_crowd && sim_chance(sim, 300));
    banker->plainly = !bank->verified && sim_chance(sim, 600);
    banker->as_batch = banker->plainly && sim_chance(sim, 600);
    for (uint32_t i = 0; i < bank->count; i++)
        banker->floors[i] = bank->accounts[i].done;
    banker->floor_ts = bank->newest_ts;
    banker->write = (struct bank_event){.number = ++bank->last_number};
    (void)snprintf(banker->request_id, sizeof(banker->request_id), "transfer-%" PRIu64,
                   banker->write.number);
    if (!banker->looks) draw_write(sim, &banker->write, of_crowd);
}

static struct txn_op add(const char *key, int64_t delta, int64_t bound, bool escrow) {
    return (struct txn_op){.kind = TXN_OP_ADD,
                           .escrow = escrow,
                           .key = slice_from_text(key),
                           .delta = delta,
                           .minimum = -bound,
                           .maximum = bound};
}

/* What a command borrows. */
struct command_parts {
    struct txn_guard guard;
    struct txn_op ops[PADDING_MAX + 6];
    char row_key[2 * KEY_BYTES], padding[PADDING_MAX][2 * KEY_BYTES];
};

static struct txn_guard make_guard(const struct bank_event *write, const struct account *guarded) {
    if (write->guard == BANK_GUARD_NOT_FROZEN)
        return (struct txn_guard){.kind = TXN_GUARD_ABSENT,
                                  .key = slice_from_text(guarded->flag_key)};
    const char *start =
        write->guard == BANK_GUARD_ROWS ? guarded->rows_start : guarded->balance_key;
    struct txn_guard guard = {
        .kind = TXN_GUARD_UNCHANGED, .key = slice_from_text(start), .version = write->version};
    if (write->guard != BANK_GUARD_BALANCE) guard.end = slice_from_text(guarded->rows_end);
    return guard;
}

static struct txn_command make_command(const struct banker *banker, struct command_parts *parts) {
    const struct bank_event *write = &banker->write;
    const struct account *accounts = banker->sim->bank->accounts;
    const struct account *first = &accounts[write->legs[0].account];
    uint32_t count = 0;
    for (; count < write->padding; count++) {
        (void)snprintf(parts->padding[count], sizeof(*parts->padding), "%s-%" PRIu64 "-%u",
                       first->flag_key, write->number, count);
        parts->ops[count] =
            (struct txn_op){.kind = TXN_OP_DELETE, .key = slice_from_text(parts->padding[count])};
    }
    for (const struct bank_leg *leg = write->legs; leg < write->legs + write->leg_count; leg++) {
        const struct account *account = &accounts[leg->account];
        parts->ops[count++] = add(account->balance_key, leg->delta, leg->limit, leg->escrow);
        parts->ops[count++] = add(account->count_key, 1, INT64_MAX, leg->escrow);
    }
    (void)snprintf(parts->row_key, sizeof(parts->row_key), "%s%" PRIu64, first->row_prefix,
                   write->number);
    if (write->reserves)
        parts->ops[count++] =
            (struct txn_op){.kind = TXN_OP_INSERT, .key = slice_from_text(parts->row_key)};
    if (write->freeze != BANK_LEAVES_FLAG)
        parts->ops[count++] =
            (struct txn_op){.kind = write->freeze == BANK_FREEZES ? TXN_OP_PUT : TXN_OP_DELETE,
                            .key = slice_from_text(first->flag_key)};
    parts->guard = make_guard(write, &accounts[write->account]);
    return (struct txn_command){.request_id = slice_from_text(banker->request_id),
                                .guard_count = write->guard != BANK_GUARD_NONE,
                                .guards = &parts->guard,
                                .op_count = count,
                                .ops = parts->ops};
}

static void send(struct banker *banker) {
    struct sim *sim = banker->sim;
    struct sim_bank *bank = sim->bank;
    struct sim_router *router = &sim->routers[banker->router];
    struct command_parts parts;
    struct txn_command command = make_command(banker, &parts);
    struct slice keys[2 * BANK_ACCOUNTS_MAX];
    for (uint32_t i = 0; i < bank->count; i++) {
        keys[2 * i] = slice_from_text(bank->accounts[i].balance_key);
        keys[2 * i + 1] = slice_from_text(bank->accounts[i].count_key);
    }
    uint64_t host_us = sim_host_now_us(&router->host);
    struct router_request request = {
        .op = ROUTER_WRITE,
        .command = &command,
        .deadline_us = sim_deadline_us(router, prng_between(&sim->prng, 50000, 5000000))};
    if (banker->looks) {
        request.op = ROUTER_GET;
        request.read_mode = banker->plainly ? RANGE_READ_INDEX : RANGE_READ_AT;
        if (banker->as_batch) request.read_mode = RANGE_READ_LINEARIZABLE;
        request.at = banker->plainly ? 0 : RANGE_AT_NOW;
        request.follower = !banker->plainly && sim_chance(sim, 500); /* after the first range */
        request.keys = keys;
        request.key_count = 2 * bank->count;
    }
    banker->waiting = true;
    sim_trace_client(&router->host, "ask", banker->request_id);
    router_submit_narrowed(router->router, &request, host_us, done, banker);
    sim_router_settle(router);
}

static void act(struct sim *sim, struct sim_timer *timer) {
    struct banker *banker = CONTAINER_OF(timer, struct banker, timer);
    if (!banker->busy) {
        if (sim->bank->finishing) return;
        begin(banker);
    }
    if (!sim->routers[banker->router].host.up || sim_chance(sim, 100))
        banker->router = (banker->router + 1) % SIM_ROUTERS;
    const struct sim_host *host = &sim->routers[banker->router].host;
    if (!host->up || host->paused)
        sim_timer_start(sim, timer, sim->now_us + RETRY_US);
    else
        send(banker);
}

/* ---- life ---- */

void sim_bank_start(struct sim *sim) {
    if (!sim->config.bank) return;
    struct sim_bank *bank = MEMORY_NEW(struct sim_bank);
    sim->bank = bank;
    name_accounts(sim, bank);
    bank->banker_count = sim_chance(sim, 500) ? BANKERS_MAX : BANKERS;
    bank->escrow_per_mille = sim_chance(sim, 700) ? 950 : 300;
    for (uint32_t i = 0; i < sim->bank->banker_count; i++) {
        struct banker *banker = &bank->bankers[i];
        banker->sim = sim;
        banker->router = i % SIM_ROUTERS;
        banker->timer.fire = act;
        sim_timer_start(sim, &banker->timer, sim->now_us + sim_around(sim, 1000000));
    }
}

void sim_bank_free(struct sim *sim) {
    if (sim->bank) memory_free(sim->bank->events);
    memory_free(sim->bank);
}

void sim_bank_finish(struct sim *sim) {
    if (sim->bank) sim->bank->finishing = true;
}

void sim_bank_go_on(struct sim *sim) {
    if (!sim->bank) return;
    sim->bank->finishing = false;
    for (uint32_t i = 0; i < sim->bank->banker_count; i++)
        sim_timer_start(sim, &sim->bank->bankers[i].timer,
                        sim->now_us + sim_around(sim, sim->config.think_us));
}

bool sim_bank_idle(const struct sim *sim) {
    for (uint32_t i = 0; sim->bank && i < sim->bank->banker_count; i++)
        if (sim->bank->bankers[i].busy) return false;
    return true;
}

void sim_bank_note_busy(struct sim *sim) {
    for (uint32_t i = 0; sim->bank && i < sim->bank->banker_count; i++) {
        const struct banker *banker = &sim->bank->bankers[i];
        if (!banker->busy) continue;
        sim_note(sim, "banker %u: %s through router %u, %s, last told %d", i,
                 banker->looks ? "a look" : banker->request_id, banker->router + 1,
                 banker->waiting ? "with the router" : "pausing", (int)banker->last_code);
    }
}

void sim_bank_verify_begin(struct sim *sim) {
    struct sim_bank *bank = sim->bank;
    if (!bank) return;
    bank->verified = true;
    begin(&bank->bankers[0]);
    sim_timer_start(sim, &bank->bankers[0].timer, sim->now_us);
}
