#include "layers/ledger/copier/drafts.h"

#include "base/containers/list.h"
#include "base/memory.h"

static struct ledger_draft_account *find(const struct ledger_drafts *drafts, struct slice id) {
    struct bytesmap_node *node = bytesmap_get(&drafts->accounts, id);
    return node ? CONTAINER_OF(node, struct ledger_draft_account, node) : NULL;
}

/* It halves the path on its way. */
static struct ledger_draft_account *root_of(struct ledger_draft_account *account) {
    for (; account->parent != account; account = account->parent)
        account->parent = account->parent->parent;
    return account;
}

static bool is_continued(const struct ledger_drafts *drafts) {
    return !ledger_marker_leaves_whole(drafts->claim->found.kind);
}

/* ---- rows ---- */

static void take_sealed(struct ledger_drafts *drafts, struct slice id) {
    const struct ledger_link *link = drafts->claim->link;
    for (uint32_t i = 0; i < link->config.account_count; i++)
        if (slice_equal(link->config.accounts[i], id))
            drafts->named_sealed = link->config.accounts[i];
}

static void take_terms(struct ledger_drafts *drafts, struct slice id, const struct range_row *row) {
    const struct ledger_marker *found = &drafts->claim->found;
    const uint64_t stamp = found->kind == LEDGER_MARKER_LOAD ? 0 : found->source;
    struct ledger_terms terms;
    if (!ledger_terms_decode(row->value, &terms) || terms.state != LEDGER_IMPORTING) {
        take_sealed(drafts, id);
        return;
    }
    struct ledger_draft_account *account = arena_alloc(&drafts->arena, sizeof(*account));
    *account =
        (struct ledger_draft_account){.parent = account,
                                      .terms_version = row->version,
                                      .is_chosen = is_continued(drafts) && terms.copy == stamp};
    bytesmap_put(&drafts->accounts, &account->node, arena_copy(&drafts->arena, id));
    if (drafts->last)
        drafts->last->next = account;
    else
        drafts->first = account;
    drafts->last = account;
}

static void take_record(struct ledger_drafts *drafts, const struct range_row *row) {
    struct ledger_draft_account *first = NULL;
    struct slice sealed = SLICE_EMPTY;
    struct ledger_record record;
    if (!ledger_record_decode(&drafts->scratch, row->value, row->version, &record) ||
        record.decline.cause != LEDGER_CAUSE_NONE)
        return;
    for (uint32_t i = 0; i < record.leg_count; i++) {
        struct ledger_draft_account *account = find(drafts, record.legs[i].account);
        if (!first) first = account;
        if (account)
            root_of(account)->parent = root_of(first);
        else
            sealed = record.legs[i].account;
    }
    if (!first) return;
    first->transfers++;
    if (sealed.len > 0 && first->sealed.len == 0)
        first->sealed = arena_copy(&drafts->arena, sealed);
}

void ledger_drafts_take(struct ledger_drafts *drafts, const struct range_row *row) {
    struct ledger_key key;
    arena_reset(&drafts->scratch);
    if (!ledger_key_decode(&drafts->scratch, row->key, &key)) return;
    if (key.row == LEDGER_ROW_TERMS) take_terms(drafts, key.account, row);
    if (key.row == LEDGER_ROW_RECORD) take_record(drafts, row);
}

/* ---- the choice ---- */

/* An account that is absent may have gone with an earlier run. */
static void take_names(struct ledger_drafts *drafts, struct buf *refusal) {
    const struct ledger_link *link = drafts->claim->link;
    for (uint32_t i = 0; i < link->config.account_count && refusal->len == 0; i++) {
        const struct slice id = link->config.accounts[i];
        struct ledger_draft_account *account = find(drafts, id);
        if (!account)
            ledger_link_note(link, "the ledger %.*s has no account %.*s",
                             LEDGER_SLICE(drafts->claim->ledger), LEDGER_SLICE(id));
        else if (is_continued(drafts) && !account->is_chosen)
            ledger_marker_explain(refusal, drafts->claim->ledger, &drafts->claim->found);
        else
            root_of(account)->is_named = true;
    }
}

static bool is_wanted(const struct ledger_drafts *drafts, struct ledger_draft_account *account) {
    return drafts->claim->link->config.account_count == 0 || root_of(account)->is_named;
}

/* Explains the first wanted set that is no draft. */
static void pin_sets(struct ledger_drafts *drafts, struct buf *out) {
    for (struct ledger_draft_account *each = drafts->first; each; each = each->next) {
        if (each->sealed.len == 0) continue;
        root_of(each)->is_pinned = true;
        if (out->len > 0 || !is_wanted(drafts, each)) continue;
        buf_printf(out,
                   "account %.*s shares a transfer with the sealed account %.*s, so it stays, with "
                   "all accounts that transfers connect it to. To correct them, seal them and "
                   "reverse the wrong transfers",
                   LEDGER_SLICE(each->node.key), LEDGER_SLICE(each->sealed));
    }
}

static bool is_given_up(struct ledger_draft_account *account) {
    return root_of(account)->is_named && root_of(account)->is_pinned;
}

static void choose_sets(struct ledger_drafts *drafts, const struct ledger_imports *imports,
                        struct buf *refusal) {
    struct ledger_link *link = drafts->claim->link;
    struct buf pinned = {0};
    bool has_chosen = false;
    pin_sets(drafts, &pinned);
    for (struct ledger_draft_account *each = drafts->first; each; each = each->next) {
        each->is_chosen = is_wanted(drafts, each) && !root_of(each)->is_pinned;
        has_chosen |= each->is_chosen;
        link->report.draft.given_up +=
            is_given_up(each) && ledger_imports_naming(imports, each->node.key);
    }
    if (link->report.draft.given_up == 0 && (!has_chosen || link->config.account_count > 0))
        buf_append(refusal, slice_from_buf(&pinned));
    else if (pinned.len > 0)
        ledger_link_note(link, "%s", buf_text(&pinned));
    buf_done(&pinned);
}

void ledger_drafts_narrow(const struct ledger_drafts *drafts, struct arena *arena,
                          struct ledger_imports *imports) {
    struct slice *ids = NULL;
    size_t cap = 0;
    uint32_t kept = 0;
    for (uint32_t i = 0; i < imports->count; i++) {
        struct ledger_import_trace trace = imports->traces[i];
        size_t count = 0;
        bool has_given_up = false;
        for (struct ledger_draft_account *each = drafts->first; each; each = each->next) {
            has_given_up |= is_given_up(each);
            if (each->is_chosen || is_given_up(each) ||
                !ledger_import_trace_names(&trace, each->node.key))
                continue;
            MEMORY_RESERVE(ids, cap, count + 1);
            ids[count++] = each->node.key;
        }
        /* A trace that goes on naming every account cannot let go of some, so it ends for all. */
        const bool stays_wide = trace.accounts.len == 0 && count > LEDGER_TRACE_ACCOUNTS_MAX;
        if (count == 0 || (stays_wide && has_given_up)) continue;
        trace.accounts = ledger_import_trace_accounts(arena, ids, count);
        imports->traces[kept++] = trace;
    }
    imports->count = kept;
    memory_free(ids);
}

/* `left` is what the discard leaves of `imports`. */
static void report_imports(const struct ledger_drafts *drafts, const struct ledger_imports *imports,
                           const struct ledger_imports *left) {
    struct ledger_link *link = drafts->claim->link;
    struct slice waiting = SLICE_EMPTY;
    link->report.draft.unfinished = imports->count - left->count;
    for (struct ledger_draft_account *each = drafts->first; each; each = each->next) {
        if (each->is_chosen || is_given_up(each)) continue;
        if (!ledger_imports_naming(left, each->node.key))
            link->report.draft.given_up += ledger_imports_naming(imports, each->node.key) != NULL;
        else if (waiting.len == 0)
            waiting = each->node.key;
    }
    if (waiting.len > 0)
        ledger_link_note(link,
                         "an unfinished import still holds other accounts, such as %.*s; run it "
                         "again, or name those in a discard too",
                         LEDGER_SLICE(waiting));
}

void ledger_drafts_choose(struct ledger_drafts *drafts, const struct ledger_imports *imports,
                          struct buf *refusal) {
    struct ledger_imports left = *imports;
    struct ledger_draft_report *report = &drafts->claim->link->report.draft;
    if (drafts->named_sealed.len > 0)
        buf_printf(refusal,
                   "account %.*s is not importing, so its history is final; reverse the transfers "
                   "that are wrong",
                   LEDGER_SLICE(drafts->named_sealed));
    take_names(drafts, refusal);
    if (refusal->len == 0 && !is_continued(drafts)) choose_sets(drafts, imports, refusal);
    ledger_drafts_narrow(drafts, &drafts->scratch, &left);
    if (refusal->len == 0) report_imports(drafts, imports, &left);
    for (struct ledger_draft_account *each = drafts->first; each; each = each->next) {
        report->pinned += is_wanted(drafts, each) && root_of(each)->is_pinned;
        if (!each->is_chosen) continue;
        if (report->accounts < LEDGER_DRAFT_IDS_MAX) report->ids[report->accounts] = each->node.key;
        report->accounts++;
        report->transfers += each->transfers;
    }
}

const struct ledger_draft_account *ledger_drafts_chosen(const struct ledger_drafts *drafts,
                                                        struct slice id) {
    const struct ledger_draft_account *account = find(drafts, id);
    return account && account->is_chosen ? account : NULL;
}

void ledger_drafts_done(struct ledger_drafts *drafts) {
    bytesmap_done(&drafts->accounts);
    arena_done(&drafts->arena);
    arena_done(&drafts->scratch);
}
