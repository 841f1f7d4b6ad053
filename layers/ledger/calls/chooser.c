/* The amounts are chosen from a read, and other transfers may commit before the write does.
 * tests/models/choices.pml checks these rules:
 *
 * 1. The write holds only while the choice is right. A source that gave all that was wanted must
 *    stay at or above its floor, and an exhausted one must land on it. Those are bounds of escrow
 *    adds. An exhausted source that gave nothing has no add, so its version is guarded. Such a
 *    write joins a group like any other.
 * 2. A refusal of a chosen amount is a decline only if no source had changed since the read.
 * 3. A call that keeps losing locks its accounts for update before it reads. Its write is then
 *    *pinned*: it guards the versions of all sources, so any other refusal meets rule 2. */
#include "layers/ledger/calls/chooser.h"

#include "layers/ledger/calls/choice.h"
#include "layers/ledger/calls/locks.h"

/* So many writes go without locks. One that empties an account loses to any transfer of that
 * account. The others seldom lose again, and their locks would hold up a busy payee. */
#define OPTIMISTIC_SWEEPS 2U
#define OPTIMISTIC_WRITES 4U

/* Each array has an item for each leg. */
struct ledger_chooser {
    struct ledger_call *call;
    const struct ledger_transfer *asked;
    struct slice *keys;    /* of the available amounts */
    txn_amount *available; /* of sources, at the last read */
    uint64_t *versions;    /* likewise */
    struct ledger_chosen *chosen;
    bool was_pinned;  /* the last write */
    bool has_changed; /* a source, since the read for that write */
};

struct ledger_chooser *ledger_chooser_new(struct ledger_call *call) {
    const struct ledger_transfer *asked = call->request->transfers;
    struct arena *arena = &call->arena;
    if (!ledger_has_choices(asked)) return NULL;
    struct ledger_chooser *chooser = arena_alloc(arena, sizeof(*chooser));
    *chooser = (struct ledger_chooser){.call = call, .asked = asked};
    chooser->keys = ARENA_NEW_ARRAY(arena, struct slice, asked->leg_count);
    chooser->available = ARENA_NEW_ARRAY(arena, txn_amount, asked->leg_count);
    chooser->versions = ARENA_NEW_ARRAY(arena, uint64_t, asked->leg_count);
    chooser->chosen = ARENA_NEW_ARRAY(arena, struct ledger_chosen, asked->leg_count);
    for (uint32_t i = 0; i < asked->leg_count; i++) {
        chooser->keys[i] = ledger_account_key(call, LEDGER_ROW_AVAILABLE, asked->legs[i].account);
        chooser->versions[i] = 0;
    }
    return chooser;
}

/* ---- the read ---- */

uint32_t ledger_chooser_keys(const struct ledger_chooser *chooser, struct slice *ret_keys) {
    uint32_t count = 0;
    for (uint32_t i = 0; i < chooser->asked->leg_count; i++)
        if (ledger_leg_is_source(&chooser->asked->legs[i])) ret_keys[count++] = chooser->keys[i];
    return count;
}

struct slice ledger_chooser_take(struct ledger_chooser *chooser, const struct range_row *rows) {
    for (uint32_t i = 0; i < chooser->asked->leg_count; i++) {
        const struct ledger_leg *leg = &chooser->asked->legs[i];
        if (!ledger_leg_is_source(leg)) continue;
        const struct range_row *row = rows++;
        chooser->available[i] = 0;
        if (row->version > 0 && !txn_amount_parse(row->value, &chooser->available[i]))
            return leg->account;
        chooser->has_changed |= row->version != chooser->versions[i];
        chooser->versions[i] = row->version;
    }
    return SLICE_EMPTY;
}

struct ledger_decline ledger_chooser_choose(struct ledger_chooser *chooser,
                                            const struct ledger_terms *terms,
                                            struct ledger_record *record) {
    const struct ledger_decline decline =
        ledger_choose(chooser->asked, terms, chooser->available, chooser->chosen);
    ASSERT_CMP(record->leg_count, ==, chooser->asked->leg_count);
    for (uint32_t i = 0; i < record->leg_count; i++)
        record->legs[i].amount = chooser->chosen[i].amount;
    return decline;
}

/* ---- rules 2 and 3 ---- */

bool ledger_chooser_doubts(const struct ledger_chooser *chooser, struct slice account) {
    if (chooser->was_pinned || !chooser->has_changed) return false;
    for (uint32_t i = 0; i < chooser->asked->leg_count; i++) {
        const struct ledger_leg *leg = &chooser->asked->legs[i];
        if (slice_equal(leg->account, account)) return leg->choice != LEDGER_CHOICE_FIXED;
    }
    return false;
}

static bool empties_an_account(const struct ledger_chooser *chooser) {
    for (uint32_t i = 0; i < chooser->asked->leg_count; i++)
        if (chooser->chosen[i].is_exhausted && chooser->chosen[i].amount != 0) return true;
    return false;
}

/* It locks its payees too. Otherwise two sweeps into each other's accounts would deadlock. */
bool ledger_chooser_lock_if_due(struct ledger_chooser *chooser, struct slice hash) {
    struct ledger_call *call = chooser->call;
    const uint32_t count = chooser->asked->leg_count;
    const uint32_t optimistic = empties_an_account(chooser) ? OPTIMISTIC_SWEEPS : OPTIMISTIC_WRITES;
    if (call->writes < optimistic || ledger_locks_are_active(call->locks)) return false;
    struct slice *keys = ARENA_NEW_ARRAY(&call->arena, struct slice, count);
    memcpy(keys, chooser->keys, count * sizeof(*keys));
    const struct slice record_key = ledger_transfer_key(call, LEDGER_ROW_RECORD, hash);
    call->locks = ledger_locks_new(&call->arena, &call->env, record_key, keys, count);
    return true;
}

/* ---- rule 1 ---- */

static void bound_add(const struct ledger_chooser *chooser, uint32_t leg,
                      const struct ledger_terms *terms, struct ledger_booking *booking) {
    uint32_t at = 0;
    while (at < booking->ledger_ops &&
           !slice_equal(booking->command.ops[at].key, chooser->keys[leg]))
        at++;
    ASSERT_CMP(at, <, booking->ledger_ops);
    struct txn_op *add = &booking->command.ops[at];
    ASSERT(add->delta == chooser->chosen[leg].amount);
    add->minimum = terms->floor.amount;
    if (chooser->chosen[leg].is_exhausted) add->maximum = terms->floor.amount;
    add->escrow = !chooser->was_pinned; /* a key that is guarded cannot be shared */
    booking->meanings[at].cause = LEDGER_CAUSE_NONE;
}

/* The new guards go between the ledger's and the caller's. */
void ledger_chooser_bind(struct ledger_chooser *chooser, const struct ledger_terms *terms,
                         struct ledger_booking *booking) {
    const struct ledger_transfer *asked = chooser->asked;
    struct txn_command *command = &booking->command;
    struct txn_guard *guards = ARENA_NEW_ARRAY(&chooser->call->arena, struct txn_guard,
                                               command->guard_count + asked->leg_count);
    ASSERT_CMP(command->guard_count, ==, booking->ledger_guards + asked->guard_count);
    memcpy(guards, command->guards, booking->ledger_guards * sizeof(*guards));
    chooser->was_pinned = ledger_locks_are_active(chooser->call->locks);
    chooser->has_changed = false;
    for (uint32_t i = 0; i < asked->leg_count; i++) {
        const struct ledger_chosen *chosen = &chooser->chosen[i];
        if (!ledger_leg_is_source(&asked->legs[i])) continue;
        if (chosen->amount != 0) bound_add(chooser, i, &terms[i], booking);
        if (chooser->was_pinned || (chosen->amount == 0 && chosen->is_exhausted))
            guards[booking->ledger_guards++] =
                ledger_guard_version(chooser->keys[i], chooser->versions[i]);
    }
    command->guards = guards;
    command->guard_count = booking->ledger_guards;
    for (uint32_t i = 0; i < asked->guard_count; i++)
        guards[command->guard_count++] = asked->guards[i];
}
