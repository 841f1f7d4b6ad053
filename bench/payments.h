/* The workload of `flotilla bench payments`: writes in the forms that the manual teaches.
 *
 *   bench/account/NNNNNN            a counter with a journal; account 0 collects the fees
 *   bench/account/NNNNNN/frozen     the flag that guards ask for, which is never set
 *   bench/order/ID                  the row of an order or a purchase
 *   bench/MUNI-77/exposure          the hot key, which sorts before all accounts
 *   bench/MUNI-77/reservation/ID    the row of a reservation, with its amount
 *
 * transfers.h makes the forms of a ledger, whose accounts lie there.
 *
 * A payment's parties, amounts and ID follow from its number, so a run remembers only its outcome.
 * The ID is its idempotency key or request id, and the note of its entries. */
#ifndef FLOTILLA_BENCH_PAYMENTS_H
#define FLOTILLA_BENCH_PAYMENTS_H

#include "base/access/access.h"
#include "bench/session.h"

#define PAYMENTS_ACCOUNT_PREFIX "bench/account/"
#define PAYMENTS_ACCOUNT_DIGITS 6U
#define PAYMENTS_ORDER_PREFIX "bench/order/"
#define PAYMENTS_ISSUER_PREFIX "bench/MUNI-77/"
#define PAYMENTS_EXPOSURE_KEY PAYMENTS_ISSUER_PREFIX "exposure"
#define PAYMENTS_RESERVATION_PREFIX PAYMENTS_ISSUER_PREFIX "reservation/"

#define PAYMENTS_LEDGER "bench"
#define PAYMENTS_LEDGER_ID_PREFIX "user-" /* of an account; its digits follow */
#define PAYMENTS_LEDGER_ACCOUNT_PREFIX \
    ACCESS_LEDGER_PREFIX PAYMENTS_LEDGER "/a:" PAYMENTS_LEDGER_ID_PREFIX
#define PAYMENTS_POSTING_PREFIX "post " /* before the ID of its pending transfer */

#define PAYMENTS_OPENING_BALANCE INT64_C(1000000000000)
#define PAYMENTS_HOLD_TTL_MS 3600000U
#define PAYMENTS_LEGS_MAX 4U
#define PAYMENTS_GUARDS_MAX 2U
#define PAYMENTS_ACCOUNTS_MIN PAYMENTS_LEGS_MAX
#define PAYMENTS_ACCOUNTS_MAX 1000000U
#define PAYMENTS_LEDGER_ACCOUNTS_MAX 10000000U
#define PAYMENTS_BATCH_MAX 1000U
#define PAYMENTS_OLD_ENTRIES_MAX 1000U
#define PAYMENTS_OLD_NOTE_BYTES 1000U

enum payments_form {
    PAYMENTS_PAYMENT,     /* that of docs/journals.md: two escrow adds with entries */
    PAYMENTS_GUARDED,     /* the same, unless the payer is frozen */
    PAYMENTS_PURCHASE,    /* buyer, seller, courier and fee; two guards; an order row */
    PAYMENTS_HOLD,        /* a hold takes the amount, and its confirmation credits the payee */
    PAYMENTS_RESERVATION, /* the README's program: a bounded add to the hot key, and a row */
    PAYMENTS_ORDER,       /* a payment, and an order row */
    /* ---- calls of a ledger ---- */
    PAYMENTS_TRANSFER,        /* two legs */
    PAYMENTS_LEDGER_PURCHASE, /* the legs and the order row of a purchase */
    PAYMENTS_PENDING,         /* a pending transfer with two legs, and its posting */
    PAYMENTS_CHOSEN,          /* up to the amount from the payer, and the rest to the payee */
};

static inline bool payments_use_ledger(enum payments_form form) {
    return form >= PAYMENTS_TRANSFER;
}

static inline bool payments_are_purchases(enum payments_form form) {
    return form == PAYMENTS_PURCHASE || form == PAYMENTS_LEDGER_PURCHASE;
}

static inline bool payments_have_orders(enum payments_form form) {
    return form == PAYMENTS_ORDER || payments_are_purchases(form);
}

/* Of each account's number, so that keys sort as numbers do. */
static inline size_t payments_digits(uint32_t accounts) {
    return accounts > PAYMENTS_ACCOUNTS_MAX ? PAYMENTS_ACCOUNT_DIGITS + 1 : PAYMENTS_ACCOUNT_DIGITS;
}

enum payments_identity {
    PAYMENTS_SCOPED_KEY, /* an idempotency key; its scope is the payer or the reservation */
    PAYMENTS_KEY,        /* the same without a scope, as holds always have it */
    PAYMENTS_REQUEST_ID,
};

struct payments_config {
    enum payments_form form;
    enum payments_identity identity;
    uint32_t accounts;
    uint32_t old_entries; /* with long notes, that an account gets when it is opened */
    uint32_t batch;       /* above 1: so many transfers go in each TransferBatch */
    uint64_t seed;        /* of parties and amounts */
    uint64_t run;         /* random; the IDs follow from it */
};

struct payment {
    int64_t amount;
    uint32_t leg_count; /* 0: it is a reservation */
    struct payment_leg {
        uint32_t account;
        int64_t delta;
    } legs[PAYMENTS_LEGS_MAX]; /* the payer's comes first */
};

struct payments {
    struct payments_config config;
    struct bench_session *session; /* for holds only */
    struct buf outcomes;           /* an enum bench_outcome for each payment that was issued */
    /* ---- of the request that is about to be sent ---- */
    struct buf id, fingerprint, row_key, row_value;
    struct buf keys[PAYMENTS_LEGS_MAX], flags[PAYMENTS_GUARDS_MAX];
    struct txn_op ops[PAYMENTS_LEGS_MAX + 1];
    struct txn_guard guards[PAYMENTS_GUARDS_MAX];
    struct txn_command command;
    struct router_once once;
    int64_t hold; /* that it confirms; 0: none */
};

void payments_done(struct payments *payments);

/* The two work only with each other. */
struct bench_workload payments_workload(struct payments *payments);
struct bench_target payments_target(struct payments *payments);

struct payment payments_draw(const struct payments_config *config, uint64_t number);
void payments_append_id(struct buf *out, const struct payments_config *config, uint64_t number);
void payments_append_account(struct buf *out, uint32_t account);
/* Inserts the order row of `payments->id`. Valid until the next request. */
struct txn_op payments_order(struct payments *payments, const struct payment *payment);
/* Comma-separated. `prefix` is that of the accounts' keys. INVALID: there are fewer accounts than
 * ranges. */
enum status payments_append_split_keys(struct buf *out, struct slice prefix, uint32_t accounts,
                                       uint32_t ranges) MUST_CHECK;

#endif
