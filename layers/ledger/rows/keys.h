/* The keys of a ledger's rows (docs/ledger/internals.md). rows.h has their values.
 *
 *   @ledger:NAME/                           the marker: the ledger is paused (marker.h)
 *   @ledger:NAME/a:ACCOUNT/                 the account's terms
 *   @ledger:NAME/a:ACCOUNT/available        a journaled counter, with an entry for every movement
 *   @ledger:NAME/a:ACCOUNT/changes/PLACE    a change of the account, from cluster version 9
 *   @ledger:NAME/a:ACCOUNT/held             a journaled counter
 *   @ledger:NAME/a:ACCOUNT/pending/HASH     the id of an open pending transfer that names it
 *   @ledger:NAME/a:ACCOUNT/posted           a counter, if the terms say `counts_posted`
 *   @ledger:NAME/d:ID                       the directory of accounts: the user's data
 *   @ledger:NAME/e:DEADLINE:HASH            the id of an open pending transfer that expires
 *   @ledger:NAME/i:HASH/                    the decision under a change id, likewise (decision.h)
 *   @ledger:NAME/t:HASH/                    a transfer's record
 *   @ledger:NAME/t:HASH/end                 how a pending transfer has changed or ended
 *   @ledger:NAME/t:HASH/reversed/LEG        a counter: how much of that leg is reversed
 *   @ledger:NAME/t:HASH/reversed_by/HASH    the id of a reversal
 *
 * ACCOUNT is the id with "%25" for "%", and "%2F" for "/". HASH is the first 32 hexadecimal digits
 * of an id's SHA-256. DEADLINE has 12 such digits of milliseconds, and LEG two decimal ones. An
 * absent counter is 0. The rows of an account are one group of keys, and so are those of a
 * transfer.
 *
 * PLACE has 16 hexadecimal digits. It is 0 for the opening, and otherwise the snapshot at which the
 * change has read the account. So an account's changes lie in the order of their commits.
 *
 * Keys lie in the arena. Threads: any. */
#ifndef FLOTILLA_LEDGER_ROWS_KEYS_H
#define FLOTILLA_LEDGER_ROWS_KEYS_H

#include "base/access/access.h"
#include "base/containers/arena.h"

#define LEDGER_HASH_BYTES 32U
#define LEDGER_PLACE_DIGITS 16U

enum ledger_row {
    LEDGER_ROW_TERMS,
    LEDGER_ROW_AVAILABLE,
    LEDGER_ROW_HELD,
    LEDGER_ROW_PENDING,
    LEDGER_ROW_POSTED,
    LEDGER_ROW_CHANGE,
    LEDGER_ROW_DIRECTORY,
    LEDGER_ROW_DEADLINE,
    LEDGER_ROW_DECISION,
    LEDGER_ROW_RECORD,
    LEDGER_ROW_END,
    LEDGER_ROW_REVERSED,
    LEDGER_ROW_REVERSAL,
};

/* The parts of a key. Only those that its row has count. */
struct ledger_key {
    enum ledger_row row;
    struct slice ledger;
    struct slice account; /* its id */
    struct slice hash;    /* of the transfer or the decision */
    struct slice reversal_hash;
    uint64_t deadline_ms;
    uint32_t leg;
    uint64_t place;
};

struct slice ledger_key_encode(struct arena *arena, const struct ledger_key *key);
/* False: no row of a ledger has that key. For a journal's entry, ask about its counter. */
bool ledger_key_decode(struct arena *arena, struct slice bytes, struct ledger_key *ret_key);
struct slice ledger_hash(struct arena *arena, struct slice id);

struct ledger_span {
    struct slice start, end;
};

/* All keys that begin with the prefix, which must not end with 0xff. */
struct ledger_span ledger_span_of(struct arena *arena, struct slice prefix);
/* "@ledger:NAME/" */
struct slice ledger_prefix(struct arena *arena, struct slice ledger);
/* What all keys of such rows in the ledger begin with: those of all accounts, of the directory, of
 * all deadlines, or of all transfers. */
struct slice ledger_section(struct arena *arena, struct slice ledger, enum ledger_row row);
/* False: the key lies in no ledger. The name is borrowed from it. */
bool ledger_of_key(struct slice key, struct slice *ret_ledger);
/* The section of deadlines, or the directory, that the key lies in, borrowed from it. Empty: it
 * lies in neither. This is a node's filter for range/deadlines.h. */
struct slice ledger_deadlines_of_key(struct slice key);

bool ledger_name_is_valid(struct slice name);
bool ledger_id_is_valid(struct slice id);

#endif
