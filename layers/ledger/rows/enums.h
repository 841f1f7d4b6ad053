/* Code generated from ledger.proto by ./dev clients --generate. DO NOT EDIT. */
/* The enums of a ledger, and their names in lower case. Rows store both numbers and names. A
 * function takes only its enum's values. Threads: any. */
#ifndef FLOTILLA_LEDGER_ROWS_ENUMS_H
#define FLOTILLA_LEDGER_ROWS_ENUMS_H

/* What an account can do. */
enum ledger_state {
    LEDGER_OPEN = 1,
    /* It can receive, but not pay. */
    LEDGER_FROZEN = 2,
    /* It does neither, for good. */
    LEDGER_CLOSED = 3,
    /* It takes only imports, until it is sealed. It cannot return to this one. */
    LEDGER_IMPORTING = 4,
};
#define LEDGER_STATE_LAST LEDGER_IMPORTING

extern const char *const ledger_account_state_names[LEDGER_STATE_LAST + 1];
const char *ledger_account_state_name(enum ledger_state value);

/* The kind of a transfer, or of an entry. */
enum ledger_kind {
    LEDGER_TRANSFER = 0,
    /* It sets its debits aside, until it is posted, voided or expires. With `of`, it is an
     * *adjustment* of that pending transfer: its legs are added to what remains of that, and its
     * timeout sets a new deadline. */
    LEDGER_PENDING = 1,
    /* It ends the pending transfer `of`, unless it says `keep_open`. Without legs it moves what
     * remains of that. Otherwise it may debit less and credit differently, among the same
     * accounts. The rest returns. */
    LEDGER_POSTING = 2,
    /* It moves back a part of the transfer `of`, or without legs all that is left. Its legs have
     * the opposite signs. `of` may also be a pending transfer, and then stands for its only
     * posting. */
    LEDGER_REVERSAL = 3,
    /* The entry of a pending transfer's void. */
    LEDGER_VOID = 4,
    /* The entry of a pending transfer's expiry. */
    LEDGER_EXPIRY = 5,
    /* An entry that stands for those that were archived. */
    LEDGER_OPENING = 6,
};
#define LEDGER_KIND_LAST LEDGER_OPENING

extern const char *const ledger_kind_names[LEDGER_KIND_LAST + 1];
const char *ledger_kind_name(enum ledger_kind value);

/* Who chooses the amount of a leg. */
enum ledger_choice {
    /* The request does. */
    LEDGER_CHOICE_FIXED = 0,
    /* It debits as much as is available above the floor, up to its amount, which is negative. */
    LEDGER_CHOICE_UP_TO = 1,
    /* It debits all that is available above the floor. It has no amount. */
    LEDGER_CHOICE_ALL = 2,
    /* It debits or credits what balances its currency. It has no amount. In a currency with an
     * ALL, it never debits: the transfer is declined for insufficient funds instead. */
    LEDGER_CHOICE_REST = 3,
};
#define LEDGER_CHOICE_LAST LEDGER_CHOICE_REST

extern const char *const ledger_choice_names[LEDGER_CHOICE_LAST + 1];
const char *ledger_choice_name(enum ledger_choice value);

/* What has become of a transfer. */
enum ledger_transfer_state {
    LEDGER_IS_POSTED = 1,
    LEDGER_IS_DECLINED = 2,
    LEDGER_IS_PENDING = 3,
    LEDGER_IS_VOIDED = 4,
    LEDGER_IS_EXPIRED = 5,
};
#define LEDGER_TRANSFER_STATE_LAST LEDGER_IS_EXPIRED

extern const char *const ledger_transfer_state_names[LEDGER_TRANSFER_STATE_LAST + 1];
const char *ledger_transfer_state_name(enum ledger_transfer_state value);

/* The cause of a decline. */
enum ledger_cause {
    LEDGER_CAUSE_NONE = 0,
    LEDGER_CAUSE_NO_ACCOUNT = 1,
    /* The available amount would fall below the floor. */
    LEDGER_CAUSE_INSUFFICIENT_FUNDS = 2,
    /* The posted amount would rise above the ceiling. */
    LEDGER_CAUSE_OVER_CEILING = 3,
    LEDGER_CAUSE_FROZEN = 4,
    LEDGER_CAUSE_CLOSED = 5,
    LEDGER_CAUSE_IMPORTING = 6,
    /* A balance would reach 2^126. */
    LEDGER_CAUSE_OVERFLOW = 7,
    /* `of` names no transfer that was done. */
    LEDGER_CAUSE_NO_TRANSFER = 8,
    /* A posting or a void names a transfer of another kind. */
    LEDGER_CAUSE_NOT_PENDING = 9,
    /* A reversal names a pending transfer that has not been posted. */
    LEDGER_CAUSE_NOT_POSTED = 10,
    LEDGER_CAUSE_ALREADY_POSTED = 11,
    LEDGER_CAUSE_ALREADY_VOIDED = 12,
    LEDGER_CAUSE_EXPIRED = 13,
    /* A posting debits more than is held, a reversal moves more than is left, or either names an
     * account that the original does not. */
    LEDGER_CAUSE_EXCEEDS_ORIGINAL = 14,
    /* One of the transfer's guards does not hold. */
    LEDGER_CAUSE_GUARD = 15,
    /* One of the transfer's operations was refused. */
    LEDGER_CAUSE_OPERATION = 16,
    /* An account cannot close while it has a balance or a held amount. */
    LEDGER_CAUSE_NOT_EMPTY = 17,
    /* Of an import: the account is not importing. */
    LEDGER_CAUSE_NOT_IMPORTING = 18,
    /* Of an import: the account already has an entry with a later date. */
    LEDGER_CAUSE_OUT_OF_ORDER = 19,
    /* A repair has left it out. Of an import: this transfer is fine, but another was refused. */
    LEDGER_CAUSE_WITHHELD = 20,
};
#define LEDGER_CAUSE_LAST LEDGER_CAUSE_WITHHELD

extern const char *const ledger_cause_names[LEDGER_CAUSE_LAST + 1];
const char *ledger_cause_name(enum ledger_cause value);

#endif
