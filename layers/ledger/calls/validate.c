#include "layers/ledger/calls/validate.h"

#include <openssl/sha.h>
#include <stdlib.h>

#include "base/log.h"
#include "layers/ledger/calls/call.h"
#include "layers/ledger/calls/choice.h"
#include "txn/reserved.h"
#include "txn/safeguards.h"

/* Appends the sentence, and is false. */
#define REJECT(error, ...) (buf_printf(error, __VA_ARGS__), false)

static bool validate_id(const char *what, struct slice id, struct buf *error) {
    return ledger_id_is_valid(id) ||
           REJECT(error, "%s must be 1 to %u bytes of UTF-8 text, without control characters", what,
                  LEDGER_ID_BYTES_MAX);
}

static bool validate_data(struct slice data, struct buf *error) {
    return data.len <= LEDGER_DATA_BYTES_MAX ||
           REJECT(error, "the data has %zu bytes; the limit is %u", data.len,
                  LEDGER_DATA_BYTES_MAX);
}

/* ---- transfers ---- */

static bool validate_accounts(const struct ledger_transfer *transfer, struct buf *error) {
    if (transfer->leg_count < 2 || transfer->leg_count > LEDGER_LEGS_MAX)
        return REJECT(error, "a transfer has 2 to %u legs, and this one has %u", LEDGER_LEGS_MAX,
                      transfer->leg_count);
    for (uint32_t i = 0; i < transfer->leg_count; i++) {
        const struct ledger_leg *leg = &transfer->legs[i];
        if (!validate_id("an account's id", leg->account, error)) return false;
        for (uint32_t earlier = 0; earlier < i; earlier++)
            if (slice_equal(transfer->legs[earlier].account, leg->account))
                return REJECT(error, "account %.*s has two legs; give it one with their sum",
                              LEDGER_TEXT(leg->account));
    }
    return true;
}

static bool validate_legs(const struct ledger_transfer *transfer, struct buf *error) {
    txn_amount sum = 0;
    bool moves = false;
    if (!validate_accounts(transfer, error)) return false;
    if (ledger_has_choices(transfer)) return ledger_validate_choices(transfer, error);
    for (uint32_t i = 0; i < transfer->leg_count; i++) {
        const struct ledger_leg *leg = &transfer->legs[i];
        if (!ledger_amount_fits(leg->amount) || __builtin_add_overflow(sum, leg->amount, &sum))
            return REJECT(error, "the amounts must lie between -2^126 and 2^126");
        moves |= leg->amount != 0;
    }
    if (!moves) return REJECT(error, "all amounts are 0; a transfer must move something");
    if (sum == 0) return true;
    buf_printf(error, "the legs must sum to zero, but sum to ");
    txn_amount_append(error, sum);
    return false;
}

static bool validate_own_key(struct slice key, struct buf *error) {
    return !slice_has_prefix(key, SLICE_LITERAL(ACCESS_LEDGER_PREFIX)) ||
           REJECT(error, "the key %s belongs to a ledger; a transfer's operations must lie outside",
                  log_bytes(key));
}

static struct txn_command own_steps_of(const struct ledger_transfer *transfer) {
    return (struct txn_command){.guard_count = transfer->guard_count,
                                .guards = (struct txn_guard *)transfer->guards,
                                .op_count = transfer->op_count,
                                .ops = (struct txn_op *)transfer->ops};
}

static bool validate_own_steps(const struct ledger_transfer *transfer, struct buf *error) {
    const struct txn_command steps = own_steps_of(transfer);
    if (steps.guard_count + steps.op_count == 0) return true;
    if (steps.guard_count + steps.op_count > LEDGER_OWN_STEPS_MAX)
        return REJECT(error, "a transfer carries at most %u guards and operations",
                      LEDGER_OWN_STEPS_MAX);
    for (uint32_t i = 0; i < steps.guard_count; i++) {
        if (steps.guards[i].kind == TXN_GUARD_ANCHOR)
            return REJECT(error, "a transfer takes no anchor guard");
        if (!validate_own_key(steps.guards[i].key, error)) return false;
    }
    for (uint32_t i = 0; i < steps.op_count; i++) {
        ASSERT(!steps.ops[i].is_bookkeeping);
        if (txn_op_has_ttl(&steps.ops[i]))
            return REJECT(error, "a transfer's operations take no ttl");
        struct slice key = steps.ops[i].key;
        struct slice start;
        struct slice end;
        if (steps.ops[i].kind == TXN_OP_CLEAR &&
            txn_clear_protected_part(&steps.ops[i], &start, &end))
            key = start;
        if (!validate_own_key(key, error)) return false;
    }
    return txn_command_check(&steps, error) == STATUS_OK;
}

/* A digest has them in the byte of the kind. */
enum { FORCED = 16, KEEP_OPEN = 32, MAY_EXCEED = 64, CHOOSES = 128 };

static unsigned options_of(const struct ledger_transfer *transfer) {
    unsigned options = (transfer->forced ? FORCED : 0U) | (transfer->keep_open ? KEEP_OPEN : 0U) |
                       (transfer->may_exceed ? MAY_EXCEED : 0U);
    if (ledger_has_choices(transfer)) options |= CHOOSES;
    return options;
}

static bool adjusts(const struct ledger_transfer *transfer) {
    return transfer->kind == LEDGER_PENDING && transfer->of.len > 0;
}

static bool validate_options(const struct ledger_transfer *transfer, struct buf *error) {
    if (transfer->forced && transfer->kind == LEDGER_PENDING)
        return REJECT(error, "only a transfer, a posting or a reversal can be forced");
    if ((transfer->keep_open || transfer->may_exceed) && transfer->kind != LEDGER_POSTING)
        return REJECT(error, "only a posting can keep a pending transfer open, or exceed it");
    if (adjusts(transfer) && transfer->leg_count == 0 && transfer->timeout_ms == 0)
        return REJECT(error, "an adjustment needs legs, a timeout, or both");
    return true;
}

static bool validate_import(const struct ledger_transfer *transfer, struct buf *error) {
    if (transfer->kind != LEDGER_TRANSFER || transfer->guard_count + transfer->op_count > 0)
        return REJECT(error, "an imported transfer is a plain one, without guards or operations");
    if (options_of(transfer) != 0)
        return REJECT(error, "an imported transfer states its amounts, and needs no forcing");
    return transfer->time_ms >= LEDGER_IMPORT_TIME_MS_MIN ||
           REJECT(error, "an imported transfer needs a date in 1971 or later, in milliseconds");
}

bool ledger_validate_transfer(const struct ledger_transfer *transfer, bool is_imported,
                              struct buf *error) {
    if (transfer->kind > LEDGER_REVERSAL)
        return REJECT(error, "a transfer is a plain or pending one, a posting or a reversal");
    const bool follows =
        transfer->kind == LEDGER_POSTING || transfer->kind == LEDGER_REVERSAL || adjusts(transfer);
    if (!validate_id("a transfer's id", transfer->id, error)) return false;
    if (is_imported && !validate_import(transfer, error)) return false;
    if (!is_imported && transfer->time_ms > 0)
        return REJECT(error, "only an imported transfer has a date; put yours into its data");
    if (!follows && transfer->of.len > 0)
        return REJECT(error, "only an adjustment, a posting or a reversal names another transfer");
    if (follows && !validate_id("`of`, the id of the original,", transfer->of, error)) return false;
    if (follows && slice_equal(transfer->of, transfer->id))
        return REJECT(error, "%s %s needs an id of its own", adjusts(transfer) ? "an" : "a",
                      adjusts(transfer) ? "adjustment" : ledger_kind_name(transfer->kind));
    if (transfer->timeout_ms > 0 && transfer->kind != LEDGER_PENDING)
        return REJECT(error, "only a pending transfer has a timeout");
    if (transfer->timeout_ms > LEDGER_TIMEOUT_MS_MAX)
        return REJECT(error, "a timeout is at most ten years; leave it out for none");
    return validate_options(transfer, error) && validate_data(transfer->data, error) &&
           ((follows && transfer->leg_count == 0) || validate_legs(transfer, error)) &&
           validate_own_steps(transfer, error);
}

bool ledger_validate_balance(const struct ledger_leg *legs, const struct ledger_terms *terms,
                             uint32_t count, struct buf *error) {
    for (uint32_t i = 0; i < count; i++) {
        txn_amount sum = 0;
        for (uint32_t other = 0; other < count; other++)
            if (ledger_same_currency(&terms[i], &terms[other]) &&
                __builtin_add_overflow(sum, legs[other].amount, &sum))
                return REJECT(error, "the amounts in %s are too large to add", terms[i].currency);
        if (sum == 0) continue;
        buf_printf(error,
                   "the legs must sum to zero in each currency, but those in %s (%u decimals), "
                   "such as account %.*s, sum to ",
                   terms[i].currency, terms[i].decimals, LEDGER_TEXT(legs[i].account));
        txn_amount_append(error, sum);
        return false;
    }
    return true;
}

static int compare_legs(const void *a, const void *b) {
    const struct ledger_leg *const *left = a;
    const struct ledger_leg *const *right = b;
    return slice_compare((*left)->account, (*right)->account);
}

/* Digests are stored, so these bytes never change. */
void ledger_digest(const struct ledger_transfer *transfer,
                   uint8_t ret_digest[LEDGER_DIGEST_BYTES]) {
    const struct ledger_leg *sorted[LEDGER_LEGS_MAX];
    uint8_t digest[SHA256_DIGEST_LENGTH];
    struct buf content = {0};
    ASSERT_CMP(transfer->leg_count, <=, LEDGER_LEGS_MAX);
    for (uint32_t i = 0; i < transfer->leg_count; i++)
        sorted[i] = &transfer->legs[i];
    const unsigned options = options_of(transfer);
    if (!(options & CHOOSES))
        qsort((void *)sorted, transfer->leg_count, sizeof(const struct ledger_leg *), compare_legs);
    encode_u8(&content, (uint8_t)(transfer->kind | options));
    encode_bytes(&content, transfer->of);
    encode_bytes(&content, transfer->data);
    encode_varint(&content, transfer->timeout_ms);
    encode_varint(&content, transfer->leg_count);
    for (uint32_t i = 0; i < transfer->leg_count; i++) {
        encode_bytes(&content, sorted[i]->account);
        txn_amount_encode(&content, sorted[i]->amount);
        if (options & CHOOSES) encode_u8(&content, (uint8_t)sorted[i]->choice);
    }
    if (transfer->guard_count + transfer->op_count > 0) {
        const struct txn_command steps = own_steps_of(transfer);
        encode_u64(&content, txn_command_fingerprint_of(&steps));
    }
    ASSERT(SHA256(content.data, content.len, digest));
    memcpy(ret_digest, digest, LEDGER_DIGEST_BYTES);
    buf_done(&content);
}

/* ---- accounts ---- */

bool ledger_validate_bounds(const struct ledger_terms *terms, struct buf *error) {
    if (!ledger_amount_fits(terms->floor.amount) || !ledger_amount_fits(terms->ceiling.amount))
        return REJECT(error, "a floor or ceiling must lie between -2^126 and 2^126");
    return !terms->floor.is_set || !terms->ceiling.is_set ||
           terms->floor.amount <= terms->ceiling.amount ||
           REJECT(error, "the floor would lie above the ceiling");
}

static bool validate_opening(const struct ledger_terms *terms, struct buf *error) {
    if (!ledger_currency_is_valid(slice_from_text(terms->currency)))
        return REJECT(error, "a currency has 1 to %u capital letters and digits, such as EUR",
                      LEDGER_CURRENCY_BYTES_MAX);
    if (terms->decimals > LEDGER_DECIMALS_MAX)
        return REJECT(error, "a currency has at most %u decimals", LEDGER_DECIMALS_MAX);
    return terms->state != LEDGER_CLOSED || REJECT(error, "a new account cannot be closed");
}

static bool validate_change(const struct ledger_request *request, struct buf *error) {
    const struct ledger_change *change = &request->change;
    if (change->terms.state > LEDGER_IMPORTING) return REJECT(error, "there is no such state");
    if (request->op == LEDGER_OPEN_ACCOUNT && !validate_opening(&change->terms, error))
        return false;
    if (request->op == LEDGER_UPDATE_ACCOUNT && change->terms.state == LEDGER_IMPORTING)
        return REJECT(error, "an account can be importing only from its opening on");
    if (change->forced && !change->seals) return REJECT(error, "only a seal can be forced");
    if (change->seals && change->terms.state != 0)
        return REJECT(error, "seal the account first, and then change its state");
    return validate_data(change->data, error) && ledger_validate_bounds(&change->terms, error);
}

/* ---- requests ---- */

static bool validate_import_size(const struct ledger_request *request, struct buf *error) {
    uint64_t legs = 0;
    for (uint32_t i = 0; i < request->transfer_count; i++)
        legs += request->transfers[i].leg_count;
    return (request->transfer_count <= LEDGER_IMPORT_TRANSFERS_MAX &&
            legs <= LEDGER_IMPORT_LEGS_MAX) ||
           REJECT(error, "one call imports at most %u transfers, with %u legs in all",
                  LEDGER_IMPORT_TRANSFERS_MAX, LEDGER_IMPORT_LEGS_MAX);
}

static bool validate_prefix(struct slice prefix, struct buf *error) {
    return prefix.len == 0 || validate_id("the prefix", prefix, error);
}

static bool validate_named_accounts(const struct ledger_request *request, struct buf *error) {
    if (request->name_count > LEDGER_PAGE_MAX)
        return REJECT(error,
                      "one call names at most %u accounts; ask for the others at the same moment",
                      LEDGER_PAGE_MAX);
    if (request->name_count > 0 &&
        (request->id.len > 0 || request->limit > 0 || request->cursor.len > 0))
        return REJECT(error, "named accounts come in one page; give no prefix, limit or cursor");
    for (uint32_t i = 0; i < request->name_count; i++)
        if (!validate_id("an account's id", request->names[i], error)) return false;
    return true;
}

static bool validate_report(const struct ledger_request *request, struct buf *error) {
    if (request->id.len > 0) return REJECT(error, "this report is of all accounts; name none");
    if (request->name_count > LEDGER_PREFIXES_MAX)
        return REJECT(error, "a trial balance has at most %u prefixes", LEDGER_PREFIXES_MAX);
    for (uint32_t i = 0; i < request->name_count; i++)
        if (!validate_prefix(request->names[i], error)) return false;
    return true;
}

bool ledger_validate_request(const struct ledger_request *request, struct buf *error) {
    const uint32_t page_max =
        request->op == LEDGER_LIST_PENDING ? LEDGER_PENDING_PAGE_MAX : LEDGER_PAGE_MAX;
    if (!ledger_name_is_valid(request->ledger))
        return REJECT(error, "a ledger's name has 1 to %d letters, digits and . - _ @",
                      ACCESS_NAME_BYTES_MAX);
    if (request->limit > page_max)
        return REJECT(error, "a page has at most %u items; go on with its cursor", page_max);
    if (request->change_id.len > 0 && !validate_id("a change id", request->change_id, error))
        return false;
    if (request->change_id.len > 0 && (request->op == LEDGER_GET_TRANSFER || request->dry_run))
        return REJECT(error, "this call changes nothing; leave out its change id");
    switch (request->op) {
    case LEDGER_OPEN_ACCOUNT:
    case LEDGER_UPDATE_ACCOUNT:
        return validate_id("an account's id", request->id, error) &&
               validate_change(request, error);
    case LEDGER_GET_ACCOUNT:
    case LEDGER_LIST_PENDING:
    case LEDGER_STATEMENT:
    case LEDGER_ARCHIVE:
    case LEDGER_LIST_CHANGES:
    case LEDGER_REDACT:
        return validate_id("an account's id", request->id, error);
    case LEDGER_LIST_ACCOUNTS:
        return validate_prefix(request->id, error) && validate_named_accounts(request, error);
    case LEDGER_TRIAL_BALANCE:
    case LEDGER_LIST_TRANSFERS:
        return validate_report(request, error);
    case LEDGER_MAKE_TRANSFER:
        ASSERT_CMP(request->transfer_count, ==, 1);
        return ledger_validate_transfer(request->transfers, false, error);
    case LEDGER_IMPORT:
        if ((request->begins.len > 0 || request->completed_count > 0) &&
            (request->draft == 0 || request->transfer_count > 0 || request->dry_run))
            return REJECT(error, "`begins` and `completed` need a draft, and a call of their own");
        return validate_import_size(request, error);
    case LEDGER_VOID_TRANSFER:
    case LEDGER_EXPIRE_TRANSFER:
    case LEDGER_GET_TRANSFER:
        break;
    }
    return validate_id("a transfer's id", request->id, error);
}
