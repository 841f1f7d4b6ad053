/* The step with which a discard or a drop begins the ledger's next draft (rows/imports.h). The
 * marker keeps all calls out meanwhile, so no batch of the old draft lands after it. */
#include "ledger/copier/steps.h"

bool ledger_job_read_imports(struct ledger_copier *copier, struct ledger_job *job) {
    struct ledger_copier_imports *read = &copier->imports;
    struct ledger_link *link = copier->link;
    struct buf text = {0};
    if (!ledger_catalog_is_on(link->config.cluster_version)) return true;
    arena_reset(&read->arena);
    const struct range_row *row =
        ledger_link_get(link, ledger_catalog_key(&read->arena, job->claim.ledger));
    if (!row) return false;
    if (ledger_imports_read(&read->arena, row->value, row->version, &read->entry, &read->imports))
        return true;
    buf_printf(&text, "the catalog entry of the ledger %.*s is damaged, or of a later release",
               LEDGER_SLICE(job->claim.ledger));
    ledger_link_fail(link, slice_from_buf(&text));
    buf_done(&text);
    return false;
}

static void change_entry(struct ledger_copier *copier, const struct ledger_job *job) {
    struct ledger_copier_imports *read = &copier->imports;
    read->imports.draft++;
    ledger_drafts_narrow(&copier->drafts, &read->arena, &read->imports);
    if (!ledger_catalog_set(&read->arena, &read->entry, LEDGER_CATALOG_IMPORTS,
                            ledger_imports_encode(&read->arena, &read->imports)))
        ledger_link_fail(copier->link, SLICE_LITERAL("the ledger's catalog entry is full"));
    read->guard = ledger_catalog_guard(&read->arena, job->claim.ledger, &read->entry);
    read->put = ledger_catalog_put(&read->arena, job->claim.ledger, &read->entry);
}

enum ledger_step ledger_step_next_draft(struct ledger_copier *copier, struct ledger_job *job) {
    struct ledger_copier_imports *read = &copier->imports;
    if (!ledger_catalog_is_on(copier->link->config.cluster_version)) return LEDGER_STEP_NEXT;
    if (ledger_step_begins(copier)) read->is_changed = false;
    if (!read->is_changed) {
        if (!ledger_job_read_imports(copier, job)) return LEDGER_STEP_WAIT;
        change_entry(copier, job);
        read->is_changed = true;
    }
    return ledger_claim_write_entry(&job->claim, read->guard, read->put) ? LEDGER_STEP_NEXT
                                                                         : LEDGER_STEP_WAIT;
}
