#include "bench/opening.h"

#include "base/numbers.h"
#include "bench/digits.h"

#define ADDS_PER_WRITE 250U

void opening_done(struct opening *opening) {
    arena_done(&opening->arena);
    buf_done(&opening->scratch);
}

static uint64_t accounts_per_write(const struct payments_config *config) {
    return max_u64(1, ADDS_PER_WRITE / (1 + config->old_entries));
}

static bool next(void *ctx, struct bench_op *op) {
    const struct opening *opening = ctx;
    op->subject = op->sequence * accounts_per_write(opening->config);
    return op->subject < opening->config->accounts;
}

/* Random letters, so that the history does not vanish in compression. */
static struct slice old_note(struct opening *opening, struct prng *prng) {
    uint8_t *note = arena_alloc(&opening->arena, PAYMENTS_OLD_NOTE_BYTES);
    uint64_t bits = 0;
    for (uint32_t i = 0; i < PAYMENTS_OLD_NOTE_BYTES; i++, bits >>= 8) {
        if (i % sizeof(bits) == 0) bits = prng_next(prng);
        note[i] = (uint8_t)('0' + (bits & 63));
    }
    return slice_make(note, PAYMENTS_OLD_NOTE_BYTES);
}

static void add_entry(struct txn_command *command, struct slice key, int64_t delta,
                      struct slice note) {
    command->ops[command->op_count++] = (struct txn_op){.kind = TXN_OP_ADD,
                                                        .key = key,
                                                        .value = note,
                                                        .escrow = true,
                                                        .journal = true,
                                                        .delta = delta,
                                                        .minimum = INT64_MIN,
                                                        .maximum = INT64_MAX};
}

static void open_account(struct opening *opening, uint32_t account) {
    struct prng prng;
    prng_init(&prng, account);
    buf_clear(&opening->scratch);
    payments_append_account(&opening->scratch, account);
    struct slice key = arena_copy(&opening->arena, slice_from_buf(&opening->scratch));
    add_entry(&opening->command, key, PAYMENTS_OPENING_BALANCE, SLICE_LITERAL("opened"));
    for (uint32_t i = 0; i < opening->config->old_entries; i++)
        add_entry(&opening->command, key, 1, old_note(opening, &prng));
    opening->guard = (struct txn_guard){.kind = TXN_GUARD_ABSENT, .key = key};
}

static void request(void *ctx, const struct bench_op *op, struct router_request *ret_request) {
    struct opening *opening = ctx;
    const struct payments_config *config = opening->config;
    uint64_t end = min_u64(op->subject + accounts_per_write(config), config->accounts);
    size_t adds = (end - op->subject) * (1 + config->old_entries);
    arena_reset(&opening->arena);
    opening->command =
        (struct txn_command){.guard_count = 1,
                             .guards = &opening->guard,
                             .ops = arena_alloc(&opening->arena, adds * sizeof(struct txn_op))};
    for (uint64_t account = op->subject; account < end; account++)
        open_account(opening, (uint32_t)account);
    buf_clear(&opening->scratch);
    bench_append_id(&opening->scratch, config->run, op->sequence);
    opening->command.request_id = slice_from_buf(&opening->scratch);
    ret_request->op = ROUTER_WRITE;
    ret_request->command = &opening->command;
}

static bool judge(void *ctx, const struct bench_op *op, const struct router_reply *reply,
                  enum bench_outcome *ret_outcome, struct buf *error) {
    enum txn_result result = reply->outcome->result;
    if (result != TXN_DONE && result != TXN_REFUSED_GUARD) {
        buf_printf(error, "accounts could not be opened: %s", txn_result_text(result));
        return false;
    }
    *ret_outcome = result == TXN_DONE ? BENCH_DONE : BENCH_REFUSED;
    return true;
}

static void decided(void *ctx, const struct bench_op *op, enum bench_outcome outcome) {}

struct bench_workload opening_workload(struct opening *opening) {
    return (struct bench_workload){
        .ctx = opening, .next = next, .request = request, .judge = judge, .decided = decided};
}
