/* Code generated from ledger.proto by ./dev clients --generate. DO NOT EDIT. */
#include "layers/ledger/rows/enums.h"

#include "base/assert.h"

/* clang-format off */

const char *const ledger_account_state_names[] = {
    [LEDGER_OPEN] = "open",
    [LEDGER_FROZEN] = "frozen",
    [LEDGER_CLOSED] = "closed",
    [LEDGER_IMPORTING] = "importing",
};

const char *ledger_account_state_name(enum ledger_state value) {
    ASSERT(value <= LEDGER_STATE_LAST && ledger_account_state_names[value]);
    return ledger_account_state_names[value];
}

const char *const ledger_kind_names[] = {
    [LEDGER_TRANSFER] = "transfer",
    [LEDGER_PENDING] = "pending",
    [LEDGER_POSTING] = "posting",
    [LEDGER_REVERSAL] = "reversal",
    [LEDGER_VOID] = "void",
    [LEDGER_EXPIRY] = "expiry",
    [LEDGER_OPENING] = "opening",
};

const char *ledger_kind_name(enum ledger_kind value) {
    ASSERT(value <= LEDGER_KIND_LAST && ledger_kind_names[value]);
    return ledger_kind_names[value];
}

const char *const ledger_choice_names[] = {
    [LEDGER_CHOICE_FIXED] = "fixed",
    [LEDGER_CHOICE_UP_TO] = "up_to",
    [LEDGER_CHOICE_ALL] = "all",
    [LEDGER_CHOICE_REST] = "rest",
};

const char *ledger_choice_name(enum ledger_choice value) {
    ASSERT(value <= LEDGER_CHOICE_LAST && ledger_choice_names[value]);
    return ledger_choice_names[value];
}

const char *const ledger_transfer_state_names[] = {
    [LEDGER_IS_POSTED] = "posted",
    [LEDGER_IS_DECLINED] = "declined",
    [LEDGER_IS_PENDING] = "pending",
    [LEDGER_IS_VOIDED] = "voided",
    [LEDGER_IS_EXPIRED] = "expired",
};

const char *ledger_transfer_state_name(enum ledger_transfer_state value) {
    ASSERT(value <= LEDGER_TRANSFER_STATE_LAST && ledger_transfer_state_names[value]);
    return ledger_transfer_state_names[value];
}

const char *const ledger_cause_names[] = {
    [LEDGER_CAUSE_NONE] = "none",
    [LEDGER_CAUSE_NO_ACCOUNT] = "no_account",
    [LEDGER_CAUSE_INSUFFICIENT_FUNDS] = "insufficient_funds",
    [LEDGER_CAUSE_OVER_CEILING] = "over_ceiling",
    [LEDGER_CAUSE_FROZEN] = "frozen",
    [LEDGER_CAUSE_CLOSED] = "closed",
    [LEDGER_CAUSE_IMPORTING] = "importing",
    [LEDGER_CAUSE_OVERFLOW] = "overflow",
    [LEDGER_CAUSE_NO_TRANSFER] = "no_transfer",
    [LEDGER_CAUSE_NOT_PENDING] = "not_pending",
    [LEDGER_CAUSE_NOT_POSTED] = "not_posted",
    [LEDGER_CAUSE_ALREADY_POSTED] = "already_posted",
    [LEDGER_CAUSE_ALREADY_VOIDED] = "already_voided",
    [LEDGER_CAUSE_EXPIRED] = "expired",
    [LEDGER_CAUSE_EXCEEDS_ORIGINAL] = "exceeds_original",
    [LEDGER_CAUSE_GUARD] = "guard",
    [LEDGER_CAUSE_OPERATION] = "operation",
    [LEDGER_CAUSE_NOT_EMPTY] = "not_empty",
    [LEDGER_CAUSE_NOT_IMPORTING] = "not_importing",
    [LEDGER_CAUSE_OUT_OF_ORDER] = "out_of_order",
    [LEDGER_CAUSE_WITHHELD] = "withheld",
};

const char *ledger_cause_name(enum ledger_cause value) {
    ASSERT(value <= LEDGER_CAUSE_LAST && ledger_cause_names[value]);
    return ledger_cause_names[value];
}
