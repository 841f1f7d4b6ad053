#include "layers/ledger/calls/funds.h"

#include "base/containers/list.h"
#include "base/numbers.h"
#include "layers/ledger/calls/choice.h"

#define ACCOUNTS_MAX 128U
/* Of each sign. Fewer adds soon settle each other's doubts. */
#define LEGS_MIN 8U

struct payer {
    struct bytesmap_node by_id; /* while they are counted */
    struct slice id, available_key, terms_key;
    uint32_t debits, credits;
    txn_amount need; /* the sum of its debits */
    txn_amount room; /* above its floor */
};

struct ledger_funds {
    struct ledger_call *call;
    uint32_t windows; /* that the batch fills */
    bool has_read;    /* from then on, all of its payers are tight */
    uint32_t count;
    struct payer payers[ACCOUNTS_MAX];
};

/* A sum that does not fit leaves the guess as it was. */
static txn_amount plus(txn_amount guess, txn_amount more) {
    txn_amount sum;
    return __builtin_add_overflow(guess, more, &sum) ? guess : sum;
}

/* The legs of a posting or a reversal depend on its original, and chosen amounts on a read. */
static uint32_t known_legs(const struct ledger_transfer *transfer) {
    return transfer->of.len == 0 && !ledger_has_choices(transfer) ? transfer->leg_count : 0;
}

/* Of the available amount. */
static txn_amount change_of(const struct ledger_transfer *transfer, uint32_t leg) {
    const txn_amount amount = transfer->legs[leg].amount;
    if (amount < -LEDGER_AMOUNT_MAX) return 0;
    return amount > 0 && transfer->kind == LEDGER_PENDING ? 0 : amount;
}

/* ---- which accounts ---- */

struct census {
    struct arena arena;
    struct bytesmap by_id;
    uint32_t count;
    const struct payer *busy[ACCOUNTS_MAX];
};

static bool is_busy(const struct payer *payer) {
    return payer->debits >= LEGS_MIN && payer->credits >= LEGS_MIN;
}

static void count_leg(struct census *census, struct slice id, txn_amount change) {
    struct bytesmap_node *node = bytesmap_get(&census->by_id, id);
    struct payer *payer = node ? CONTAINER_OF(node, struct payer, by_id)
                               : arena_alloc(&census->arena, sizeof(*payer));
    if (!node) {
        *payer = (struct payer){.id = id};
        bytesmap_put(&census->by_id, &payer->by_id, id);
    }
    const bool was_busy = is_busy(payer);
    payer->debits += change < 0;
    payer->credits += change > 0;
    if (change < 0) payer->need = plus(payer->need, -change);
    if (!was_busy && is_busy(payer) && census->count < ACCOUNTS_MAX && ledger_id_is_valid(id))
        census->busy[census->count++] = payer;
}

struct ledger_funds *ledger_funds_new(struct ledger_call *call, uint32_t window) {
    const struct ledger_request *request = call->request;
    struct census census = {0};
    struct ledger_funds *funds = NULL;
    if (request->transfer_count < 2 * LEGS_MIN) return NULL;
    for (uint32_t i = 0; i < request->transfer_count; i++) {
        const struct ledger_transfer *transfer = &request->transfers[i];
        const uint32_t legs = known_legs(transfer);
        for (uint32_t leg = 0; leg < legs; leg++)
            count_leg(&census, transfer->legs[leg].account, change_of(transfer, leg));
    }
    if (census.count > 0) {
        funds = arena_alloc(&call->arena, sizeof(*funds));
        *funds = (struct ledger_funds){.call = call,
                                       .windows = (request->transfer_count + window - 1) / window};
    }
    for (uint32_t i = 0; i < census.count; i++) {
        struct payer *payer = &funds->payers[funds->count++];
        *payer = *census.busy[i];
        payer->available_key = ledger_account_key(call, LEDGER_ROW_AVAILABLE, payer->id);
        payer->terms_key = ledger_account_key(call, LEDGER_ROW_TERMS, payer->id);
    }
    bytesmap_done(&census.by_id);
    arena_done(&census.arena);
    return funds;
}

/* ---- reading ---- */

/* Most batches have no tight account, so the first read waits for no lock. The later ones do: the
 * next sequence needs those keys free. Their terms become guesses, and a guess with the stamp of a
 * pause would let bookings pass it. So the last key is the marker, in the same snapshot. */
struct router_request ledger_funds_request(const struct ledger_funds *funds) {
    struct ledger_call *call = funds->call;
    struct slice *keys = ARENA_NEW_ARRAY(&call->arena, struct slice, 2 * funds->count + 1);
    struct router_request get = {.read_mode = RANGE_READ_STALE, .per_range = true};
    if (funds->has_read)
        get = (struct router_request){.read_mode = RANGE_READ_AT, .at = LEDGER_NEW_SNAPSHOT};
    get.keys = keys;
    for (uint32_t i = 0; i < funds->count; i++) {
        keys[get.key_count++] = funds->payers[i].available_key;
        keys[get.key_count++] = funds->payers[i].terms_key;
    }
    keys[get.key_count++] = ledger_prefix(&call->arena, call->request->ledger);
    return get;
}

/* False: it has no floor, or its transfers will find out what is wrong with it. With its terms in
 * memory they write at once, and so stay in their order. */
static bool take_rows(const struct ledger_funds *funds, struct payer *payer,
                      const struct range_row rows[2]) {
    const struct ledger_call *call = funds->call;
    struct ledger_terms terms;
    txn_amount available = 0;
    if (rows[0].version > 0 && !txn_amount_parse(rows[0].value, &available)) return false;
    if (!ledger_terms_decode(rows[1].value, &terms) || !terms.floor.is_set) return false;
    if (funds->has_read)
        ledger_memory_note_terms(call->env.memory, call->request->ledger, payer->id, &terms);
    return !__builtin_sub_overflow(available, terms.floor.amount, &payer->room);
}

bool ledger_funds_take(struct ledger_funds *funds, const struct router_reply *reply) {
    uint32_t kept = 0;
    const uint32_t marker = 2 * funds->count;
    if (reply->code != ROUTER_OK || reply->row_count <= marker || reply->rows[marker].version > 0)
        return false;
    for (uint32_t i = 0; i < funds->count; i++) {
        struct payer payer = funds->payers[i];
        if (take_rows(funds, &payer, &reply->rows[2 * i]) &&
            (funds->has_read || payer.room < payer.need / funds->windows))
            funds->payers[kept++] = payer;
    }
    funds->count = kept;
    funds->has_read = true;
    return kept > 0;
}

/* ---- transfers ---- */

/* `count`: the account is not tight. */
static uint32_t find(const struct ledger_funds *funds, struct slice id) {
    uint32_t at = 0;
    while (at < funds->count && !slice_equal(funds->payers[at].id, id))
        at++;
    return at;
}

/* One with more legs could not join a group. */
bool ledger_funds_concern(const struct ledger_funds *funds,
                          const struct ledger_transfer *transfer) {
    if (transfer->leg_count >= TXN_MEMBER_OPS_MAX) return false;
    for (uint32_t leg = 0; leg < known_legs(transfer); leg++)
        if (find(funds, transfer->legs[leg].account) < funds->count) return true;
    return false;
}

bool ledger_funds_spend(struct ledger_funds *funds, const struct ledger_transfer *transfer) {
    for (uint32_t leg = 0; leg < known_legs(transfer); leg++) {
        const txn_amount change = change_of(transfer, leg);
        if (change >= 0 || transfer->forced) continue;
        const uint32_t at = find(funds, transfer->legs[leg].account);
        if (at < funds->count && funds->payers[at].room < -change) return false;
    }
    for (uint32_t leg = 0; leg < known_legs(transfer); leg++) {
        const uint32_t at = find(funds, transfer->legs[leg].account);
        if (at < funds->count)
            funds->payers[at].room = plus(funds->payers[at].room, change_of(transfer, leg));
    }
    return true;
}

uint16_t ledger_funds_exact_ops(const struct ledger_funds *funds,
                                const struct txn_command *command) {
    uint16_t ops = 0;
    for (uint32_t op = 0; op < min_u64(command->op_count, TXN_MEMBER_OPS_MAX); op++)
        for (uint32_t i = 0; command->ops[op].escrow && i < funds->count; i++)
            if (slice_equal(command->ops[op].key, funds->payers[i].available_key))
                ops |= (uint16_t)(1U << op);
    return ops;
}
