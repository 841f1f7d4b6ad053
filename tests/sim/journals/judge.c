/* The writes that are done, in the order of their versions, say what each journal must hold. */
#include <inttypes.h>
#include <stdlib.h>

#include "tests/sim/journals/journals.h"

#define RULE_SUMS "every statement adds up, entry by entry, to its balance"
#define RULE_FINAL "no entry appears below a timestamp that was read"

/* An add. The model's entry has its sum and its note, whether the journal has it or not. */
struct change {
    struct txn_journal_entry entry;
    bool journaled;
    bool gap; /* the counter was changed otherwise since the entry before */
};

struct account {
    struct change *changes;
    size_t count;
    bool is_defaced; /* the vandal came late, and has overwritten an entry */
};

static int compare_writes(const void *a, const void *b) {
    const struct journal_write *left = *(struct journal_write *const *)a;
    const struct journal_write *right = *(struct journal_write *const *)b;
    return (left->version > right->version) - (left->version < right->version);
}

/* Adds without an entry that cancel, within a version that has one, change nothing that is seen. */
static void place_entry(const struct account *account, struct change *change) {
    const struct txn_journal_entry none = {0};
    size_t at = (size_t)(change - account->changes);
    while (at > 0 && !account->changes[at - 1].journaled)
        at--;
    const struct txn_journal_entry *before = at > 0 ? &account->changes[at - 1].entry : &none;
    txn_amount stored = before->sum; /* by the versions below this one */
    for (const struct change *other = &account->changes[at]; other < change; other++) {
        if (other->entry.name.version == change->entry.name.version) continue;
        change->gap |= other->entry.name.version != before->name.version;
        stored = other->entry.sum;
    }
    change->gap |= before->sum != stored || stored != change->entry.sum - change->entry.delta;
    if (before->name.version == change->entry.name.version)
        change->entry.name.position = before->name.position + 1;
}

static bool is_defaced(const struct journals *all, const struct account *account) {
    for (size_t i = 0; i < all->write_count; i++) {
        const struct journal_write *write = all->writes[i];
        struct txn_journal_name name;
        struct slice counter;
        if (!txn_journal_key_parse(write->ops->key, &counter, &name)) continue;
        for (size_t at = 0; at < account->count && write->version > name.version; at++)
            if (account->changes[at].entry.name.version == name.version) return true;
    }
    return false;
}

static struct account model_of(struct journals *all, uint32_t number) {
    struct account account = {
        ARENA_NEW_ARRAY(&all->arena, struct change, all->write_count * JOURNAL_OPS_MAX + 1)};
    txn_amount sum = 0;
    for (size_t i = 0; i < all->write_count; i++) {
        const struct journal_write *write = all->writes[i];
        for (uint32_t at = 0; write->version > 0 && at < write->command.op_count; at++) {
            const struct txn_op *op = &write->ops[at];
            if (write->accounts[at] != number) continue;
            sum += op->delta;
            if (sum < op->minimum || sum > op->maximum || (op->must_exist && account.count == 0) ||
                (txn_op_has_result(op) && write->sums[at] != sum))
                sim_broken(all->sim, RULE_SUMS, "nothing explains the answer to %s",
                           (const char *)write->command.request_id.data);
            struct change *change = &account.changes[account.count++];
            *change = (struct change){
                .entry = {{write->version}, .delta = op->delta, .sum = sum, .note = op->value},
                .journaled = op->journal};
            if (op->journal) place_entry(&account, change);
        }
    }
    account.is_defaced = number == JOURNAL_VANDALS_ACCOUNT && is_defaced(all, &account);
    return account;
}

/* NULL: there is none. */
static const struct change *newest_until(const struct account *account, uint64_t ts, bool any) {
    for (size_t i = account->count; i-- > 0;)
        if (account->changes[i].entry.name.version <= ts && (any || account->changes[i].journaled))
            return &account->changes[i];
    return NULL;
}

static bool comes_after(struct txn_journal_name name, const struct router_statement *page) {
    const struct txn_journal_name cursor = page->resumed;
    if (page->request.cursor.len == 0) return true;
    if (name.version == cursor.version && name.position == cursor.position) return false;
    bool is_newer = name.version != cursor.version ? name.version > cursor.version
                                                   : name.position > cursor.position;
    return is_newer != page->request.newest_first;
}

static bool shows(const struct router_statement_entry *shown, const struct change *change) {
    const struct txn_journal_entry *got = &shown->entry, *due = &change->entry;
    return got->name.version == due->name.version && got->name.position == due->name.position &&
           got->delta == due->delta && got->sum == due->sum && slice_equal(got->note, due->note) &&
           shown->gap == change->gap && !shown->rewritten;
}

static void judge_entries(struct sim *sim, const struct account *account,
                          const struct journal_sight *sight) {
    const struct router_statement *page = sight->page;
    const struct router_statement_request *request = &page->request;
    uint32_t due = 0;
    for (size_t i = 0; i < account->count && due <= request->limit; i++) {
        const struct change *change =
            &account->changes[request->newest_first ? account->count - 1 - i : i];
        const struct txn_journal_name name = change->entry.name;
        if (!change->journaled || name.version <= request->after || name.version > request->until ||
            !comes_after(name, page))
            continue;
        if (due < request->limit && (due >= page->count || !shows(&page->entries[due], change)))
            sim_broken(sim, RULE_SUMS, "account %u, the entry at %" PRIu64 ".%u", sight->account,
                       name.version, name.position);
        due++;
    }
    bool more = request->limit > 0 && due > request->limit;
    if (page->count > due || more != (page->cursor.len > 0))
        sim_broken(sim, RULE_SUMS, "account %u has a page of %u entries; %u are due",
                   sight->account, page->count, due);
}

static void judge_closing(struct sim *sim, const struct account *account,
                          const struct journal_sight *sight) {
    const struct router_balance *closing = &sight->page->closing;
    const struct change *last = newest_until(account, closing->at, true);
    const struct change *entry = newest_until(account, closing->at, false);
    bool bypassed = last && (!entry || last->entry.name.version != entry->entry.name.version ||
                             last->entry.sum != entry->entry.sum);
    const struct change *told = closing->exact ? last : entry;
    if (closing->at < sight->until) {
        if (closing->exact || (closing->sum != (entry ? entry->entry.sum : 0) && !closing->gap))
            sim_broken(sim, RULE_SUMS, "account %u, the balance at %" PRIu64 " for %" PRIu64,
                       sight->account, closing->at, sight->until);
        return;
    }
    if (closing->sum != (told ? told->entry.sum : 0) || (bypassed && !closing->gap) ||
        (closing->gap ? sight->account != JOURNAL_SLOPPY_ACCOUNT : !closing->exact))
        sim_broken(sim, RULE_SUMS, "account %u, the balance at %" PRIu64, sight->account,
                   closing->at);
}

void journals_judge(struct journals *all) {
    struct account accounts[JOURNAL_ACCOUNTS];
    qsort((void *)all->writes, all->write_count, sizeof(struct journal_write *), compare_writes);
    for (uint32_t i = 0; i < JOURNAL_ACCOUNTS; i++)
        accounts[i] = model_of(all, i);
    for (const struct journal_sight *sight = all->sights; sight < all->sights + all->sight_count;
         sight++) {
        const struct account *account = &accounts[sight->account];
        const struct change *due = newest_until(account, sight->ts, false);
        if (account->is_defaced) continue;
        if (sight->page) judge_entries(all->sim, account, sight);
        if (sight->page && sight->page->has_closing) judge_closing(all->sim, account, sight);
        if (due && due->entry.name.version > sight->newest)
            sim_broken(all->sim, RULE_FINAL, "%s of account %u as of %" PRIu64 " lacks %" PRIu64,
                       sight->how, sight->account, sight->ts, due->entry.name.version);
    }
    sim_note(all->sim, "%zu adds to the first account, and %zu readings", accounts->count,
             all->sight_count);
}
