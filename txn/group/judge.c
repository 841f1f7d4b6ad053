/* The verdicts of a prewrite, member by member.
 *
 * Another range may yet leave a member out. So an escrow add counts those of earlier members as
 * open, and its verdict holds whatever becomes of them. Any other operation sees what they have
 * written, and its verdict `follows` them. A guard never does: if an earlier member writes its key,
 * the guarded one is left out. So what a range says of a guard is never void. A later member may
 * write that key, because it commits later. */
#include "base/assert.h"
#include "txn/group/members.h"
#include "txn/journal/journal.h"
#include "txn/locks/escrow.h"
#include "txn/ttl/overdue.h"
#include "txn/version_guards.h"

struct member {
    struct txn_evaluation *eval; /* of the prewrite */
    struct txn_share share;
    struct txn_command command;
    struct group_key **keys, **guarded; /* of its operations, and of its guards */
    struct txn_member_verdict verdict;
    struct txn_member_write writes[TXN_MEMBER_OPS_MAX];
    txn_amount numbers[TXN_MEMBER_OPS_MAX];
};

static bool is_going(const struct member *member) {
    return member->verdict.outcome.result == TXN_DONE;
}

/* ---- what leaves a member out ---- */

static struct group_key *anchor_of(const struct member *member) {
    if (txn_command_is_attempt(&member->command)) return member->guarded[0];
    return member->keys[txn_command_anchor_op(&member->command)];
}

static bool has_request(const struct group_key *key, struct slice id) {
    for (const struct group_request *at = key->requests; at; at = at->next)
        if (slice_equal(at->request.id, id)) return true;
    return false;
}

/* A request that has a record hears that when it goes alone. */
static enum status look_for_attempts(struct member *member) {
    const struct group_key *anchor = anchor_of(member);
    struct txn_outcome ignored = {0};
    struct txn_evaluation own = *member->eval;
    bool recorded = false;
    own.command = &member->command;
    own.outcome = &ignored;
    enum status status = txn_evaluation_replay(&own, &recorded);
    if (recorded || has_request(anchor, member->share.request_id))
        member->verdict.outcome.result = TXN_ENDED;
    else if (!anchor->exclusive && txn_evaluation_meet_attempt(&own)) /* else any lock blocks it */
        member->verdict.outcome.result = TXN_LOCKED;
    return status;
}

/* Large values are work for a command of its own. */
static enum status load(struct member *member, struct txn_overlay_key *stored) {
    enum status status = txn_overlay_load(&member->eval->apply->overlay, stored);
    if (status != STATUS_OK) return status;
    size_t bytes_max = member->eval->span->rules.small_members ? TXN_SMALL_MEMBER_READ_BYTES_MAX
                                                               : TXN_MEMBER_READ_BYTES_MAX;
    member->eval->steps += stored->newest.value.len / TXN_STEP_BYTES;
    if (stored->newest.value.len > bytes_max) member->verdict.outcome.result = TXN_ENDED;
    return STATUS_OK;
}

static enum status look_at_keys(struct member *member) {
    for (uint32_t i = 0; i < member->command.op_count && is_going(member); i++) {
        if (member->keys[i]->blocked) member->verdict.outcome.result = TXN_LOCKED;
        if (txn_op_is_blind_put(&member->command.ops[i])) continue;
        enum status status = load(member, member->keys[i]->stored);
        if (status != STATUS_OK) return status;
        if (member->command.ops[i].kind == TXN_OP_ADD) /* for its commit */
            txn_overlay_cache(&member->eval->apply->overlay, member->keys[i]->stored);
    }
    for (uint32_t i = 0; i < member->command.guard_count && is_going(member); i++) {
        const struct group_key *key = member->guarded[i];
        const enum txn_guard_kind kind = member->command.guards[i].kind;
        if (kind == TXN_GUARD_ANCHOR ? key->blocked : key->blocks_guards || key->last_write)
            member->verdict.outcome.result = TXN_LOCKED;
        if (kind == TXN_GUARD_ANCHOR || kind == TXN_GUARD_UNCHANGED) continue; /* no value counts */
        enum status status = load(member, key->stored);
        if (status != STATUS_OK) return status;
        txn_overlay_cache(&member->eval->apply->overlay, key->stored);
    }
    return STATUS_OK;
}

/* Only a command of its own can wait for a key's expiry. */
static enum status look_for_overdue(struct member *member) {
    struct txn_outcome met = {0};
    struct txn_evaluation own = *member->eval;
    own.command = &member->command;
    own.outcome = &met;
    const enum status status = txn_overdue_meet(&own);
    if (met.is_overdue) member->verdict.outcome.result = TXN_ENDED;
    return status;
}

/* A refusal for the state of a journal is rare, and is left to a command of its own. */
static enum status look_at_journals(struct member *member) {
    for (uint32_t i = 0; is_going(member) && i < member->command.op_count; i++) {
        if (!member->command.ops[i].journal) continue;
        enum txn_result result;
        enum status status = txn_journal_judge(member->eval, member->keys[i]->stored, &result);
        if (status != STATUS_OK) return status;
        if (result != TXN_DONE) member->verdict.outcome.result = TXN_ENDED;
    }
    return STATUS_OK;
}

/* ---- guards ---- */

static bool value_fits(const struct txn_guard *guard, const struct group_key *key) {
    struct slice value;
    bool exists = txn_overlay_value(key->stored, &value);
    if (guard->kind == TXN_GUARD_EQUALS) return exists && slice_equal(value, guard->value);
    if (guard->kind == TXN_GUARD_VERSION)
        return (exists ? key->stored->newest.commit_ts : 0) == guard->version;
    return exists == (guard->kind == TXN_GUARD_EXISTS);
}

static enum status judge_guard(const struct member *member, uint32_t index,
                               enum txn_result *ret_result) {
    const struct txn_guard *guard = &member->command.guards[index];
    const struct group_key *key = member->guarded[index];
    *ret_result = TXN_DONE;
    if (guard->kind == TXN_GUARD_ANCHOR) return STATUS_OK;
    ASSERT(!key->blocks_guards && !key->last_write);
    if (guard->kind == TXN_GUARD_UNCHANGED)
        return txn_judge_unchanged_key(member->eval, guard, ret_result);
    if (!value_fits(guard, key)) *ret_result = TXN_REFUSED_GUARD;
    return STATUS_OK;
}

/* A wrong guess must leave no record, so such a member goes alone. So does one that is too old. */
static enum status judge_guards(struct member *member) {
    struct txn_outcome *outcome = &member->verdict.outcome;
    for (uint32_t position = 0, i = 0; i < member->command.guard_count; position++) {
        if (!(member->share.guard_positions >> position & 1)) continue;
        enum txn_result result;
        enum status status = judge_guard(member, i, &result);
        if (status != STATUS_OK) return status;
        if (result != TXN_DONE) {
            const bool goes_alone =
                member->command.guards[i].presumed || result != TXN_REFUSED_GUARD;
            outcome->result = goes_alone ? TXN_ENDED : TXN_REFUSED_GUARD;
            outcome->index = goes_alone ? 0 : position;
            break;
        }
        i++;
    }
    return STATUS_OK;
}

/* ---- operations ---- */

static bool value_of(struct member *member, const struct group_key *key, struct slice *ret_value) {
    if (!key->exclusive || !key->last_write) return txn_overlay_value(key->stored, ret_value);
    member->verdict.follows = true;
    *ret_value = key->last_write->write.value;
    return key->last_write->write.kind == TXN_WRITE_PUT;
}

/* The key has a value, which is that of the last member that wrote it, if any did. */
static void keep_ttl(const struct group_key *key, struct txn_member_write *write) {
    const struct txn_member_write *last = key->last_write ? &key->last_write->write : NULL;
    write->lease = last ? last->lease : txn_overlay_lease(key->stored);
    write->lifetime = last ? last->lifetime : txn_overlay_lifetime(key->stored);
}

static enum txn_result judge_op(struct member *member, uint32_t index) {
    const struct txn_op *op = &member->command.ops[index];
    const struct group_key *key = member->keys[index];
    struct txn_outcome *outcome = &member->verdict.outcome;
    struct txn_member_write *write = &member->writes[index];
    struct txn_value value = {0};
    enum txn_result result;
    if (txn_op_traits(op->kind)->reads || op->keeps_ttl)
        value.exists = value_of(member, key, &value.bytes);
    *write = (struct txn_member_write){.member = member->share.member,
                                       .lease = op->tracked ? op->lease : 0,
                                       .delta = op->delta,
                                       .journal = op->journal,
                                       .note = op->value};
    if (op->keeps_ttl && value.exists)
        keep_ttl(key, write);
    else
        write->lifetime =
            txn_lifetime_of(op, member->eval->span->clock, member->eval->command->commit_ts);
    if (key->exclusive) {
        result = txn_op_apply(op, &value);
        write->kind = value.exists ? TXN_WRITE_PUT : TXN_WRITE_DELETE;
        write->value = txn_value_bytes(&value, member->eval->arena);
    } else {
        struct txn_adds open = key->own;
        txn_adds_merge(&open, &key->others);
        result = txn_escrow_judge(member->eval->span, &open, op, &value);
        write->kind = TXN_WRITE_ADD;
    }
    if (result == TXN_REFUSED_BOUND) outcome->number = value.number;
    if (result == TXN_DONE && txn_op_has_result(op))
        member->numbers[outcome->number_count++] = value.number;
    return txn_evaluation_result(member->eval, result, &value);
}

static void judge_ops(struct member *member) {
    struct txn_member_verdict *verdict = &member->verdict;
    for (uint32_t position = 0, i = 0; i < member->command.op_count; position++) {
        if (!(member->share.positions >> position & 1)) continue;
        uint32_t numbers = verdict->outcome.number_count;
        verdict->outcome.result = judge_op(member, i++);
        if (verdict->outcome.number_count > numbers)
            verdict->positions |= (uint16_t)(1U << position);
        if (is_going(member)) continue;
        verdict->outcome.index = position;
        verdict->outcome.number_count = verdict->positions = 0;
        return;
    }
}

/* ---- what will be locked ---- */

static void keep_request(const struct member *member) {
    struct group_key *anchor = anchor_of(member);
    ASSERT(!has_request(anchor, member->share.request_id)); /* a request takes effect once */
    struct group_request *kept = arena_alloc(member->eval->arena, sizeof(*kept));
    bool inserts = txn_command_inserts(&member->command);
    /* The row of a key with a lease has no room for a record. */
    bool has_room =
        inserts && !member->command.ops[txn_command_anchor_op(&member->command)].tracked;
    *kept =
        (struct group_request){.request = {.id = member->share.request_id,
                                           .member = member->share.member,
                                           .is_attempt = txn_command_is_attempt(&member->command),
                                           .inserts = inserts,
                                           .born = has_room && !anchor->first_write &&
                                                   anchor->stored->newest.commit_ts == 0,
                                           .fingerprint = member->share.fingerprint},
                               .next = anchor->requests};
    anchor->requests = kept;
}

static void keep_write(const struct member *member, uint32_t index) {
    const struct txn_op *op = &member->command.ops[index];
    struct group_key *key = member->keys[index];
    ASSERT(!key->blocked);
    ASSERT(!key->last_write || key->last_write->write.member < member->share.member);
    struct group_write *kept = arena_alloc(member->eval->arena, sizeof(*kept));
    *kept = (struct group_write){.write = member->writes[index]};
    *(key->last_write ? &key->last_write->next : &key->first_write) = kept;
    key->last_write = kept;
    if (key->exclusive) return;
    const struct txn_adds add = txn_adds_of_open(op->delta, op->minimum, op->maximum);
    txn_adds_merge(&key->own, &add);
}

/* Before cluster version 8, a share without operations counts as withdrawn. */
static bool is_withdrawn(const struct member *member) {
    return member->command.op_count == 0 &&
           (member->command.guard_count == 0 || member->eval->span->rules.small_members);
}

static enum status judge_member(struct member *member) {
    struct txn_evaluation *eval = member->eval;
    bool idempotent = txn_share_is_anchored(&member->command);
    eval->steps += member->command.guard_count + member->command.op_count;
    if (is_withdrawn(member)) {
        member->verdict.outcome.result = TXN_LOCKED;
        return STATUS_OK;
    }
    if (txn_member_fit_of(&member->command, eval->span->rules.small_members) != TXN_MEMBER_FITS ||
        eval->steps > eval->apply->steps_max) {
        member->verdict.outcome.result = TXN_ENDED;
        return STATUS_OK;
    }
    enum status status = look_at_keys(member);
    if (status == STATUS_OK && is_going(member)) status = look_for_overdue(member);
    if (status == STATUS_OK) status = look_at_journals(member);
    if (status == STATUS_OK && is_going(member) && idempotent) status = look_for_attempts(member);
    if (status != STATUS_OK || !is_going(member)) return status;
    status = judge_guards(member);
    if (status != STATUS_OK) return status;
    if (is_going(member)) judge_ops(member);
    if (idempotent && !txn_member_is_left_out(&member->verdict.outcome)) keep_request(member);
    for (uint32_t i = 0; is_going(member) && i < member->command.op_count; i++)
        keep_write(member, i);
    for (uint32_t i = 0; is_going(member) && i < member->command.guard_count; i++)
        member->guarded[i]->guarded |= member->command.guards[i].kind != TXN_GUARD_ANCHOR;
    return STATUS_OK;
}

enum status txn_group_judge(struct txn_evaluation *eval, const struct txn_group_keys *keys) {
    struct txn_share_walk walk = txn_share_walk_make(eval->command);
    struct buf *verdicts = &eval->apply->members;
    struct member member = {.eval = eval};
    buf_clear(verdicts);
    while (txn_share_walk_next(&walk)) {
        member.share = walk.share;
        member.command = walk.command;
        member.guarded = keys->of_guard + walk.first_guard;
        member.keys = keys->of_op + walk.first_op;
        member.verdict = (struct txn_member_verdict){.member = member.share.member,
                                                     .outcome.numbers = member.numbers};
        enum status status = judge_member(&member);
        if (status != STATUS_OK) return status;
        txn_member_verdict_encode(verdicts, &member.verdict);
    }
    eval->apply->round_steps += eval->steps;
    eval->outcome->detail = arena_copy(eval->arena, slice_from_buf(verdicts));
    return STATUS_OK;
}
