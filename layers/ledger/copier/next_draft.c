/* The step with which a discard, a drop or a repair begins the ledger's next draft
 * (rows/imports.h). The marker keeps all calls out meanwhile, so no batch of the old draft lands
 * after it. */
#include "layers/ledger/copier/steps.h"

static bool read_imports(struct ledger_copier *copier, struct ledger_job *job, uint64_t at) {
    struct ledger_copier_imports *read = &copier->imports;
    struct ledger_link *link = copier->link;
    struct buf text = {0};
    arena_reset(&read->arena);
    const struct slice key = ledger_catalog_key(&read->arena, job->claim.ledger);
    const struct router_request get = {
        .op = ROUTER_GET, .read_mode = RANGE_READ_AT, .at = at, .key_count = 1, .keys = &key};
    if (!router_pager_poll(&link->pager, get)) return false;
    const struct range_row *row = link->pager.page.rows;
    if (ledger_imports_read(&read->arena, row->value, row->version, &read->entry, &read->imports))
        return true;
    buf_printf(&text, "the catalog entry of the ledger %.*s is damaged, or of a later release",
               LEDGER_SLICE(job->claim.ledger));
    ledger_link_fail(link, slice_from_buf(&text));
    buf_done(&text);
    return false;
}

/* Not later than the scan for drafts, which thus sees all accounts of these traces. */
bool ledger_job_read_imports(struct ledger_copier *copier, struct ledger_job *job) {
    return read_imports(copier, job, job->claim.found_at);
}

/* A later import has accounts that the scan has not seen, so its trace stays as it is. Only the
 * digests of `judged` are valid. */
static void narrow_judged(struct ledger_copier *copier, const struct ledger_imports *judged) {
    struct ledger_imports *imports = &copier->imports.imports, later = *imports;
    for (uint32_t i = 0; i < judged->count; i++)
        ledger_imports_remove(&later, judged->traces[i].digest);
    for (uint32_t i = 0; i < later.count; i++)
        ledger_imports_remove(imports, later.traces[i].digest);
    ledger_drafts_narrow(&copier->drafts, &copier->imports.arena, imports);
    for (uint32_t i = 0; i < later.count; i++)
        imports->traces[imports->count++] = later.traces[i];
}

/* A repair keeps the traces: it may take back a part of what their imports have booked. */
static void change_entry(struct ledger_copier *copier, const struct ledger_job *job,
                         const struct ledger_imports *judged) {
    struct ledger_copier_imports *read = &copier->imports;
    const enum ledger_task task = copier->link->config.task;
    read->imports.draft++;
    if (task == LEDGER_TASK_DISCARD) narrow_judged(copier, judged);
    if (task == LEDGER_TASK_DROP) read->imports.count = 0;
    if (!ledger_catalog_set(&read->arena, &read->entry, LEDGER_CATALOG_IMPORTS,
                            ledger_imports_encode(&read->arena, &read->imports)))
        ledger_link_fail(copier->link, SLICE_LITERAL("the ledger's catalog entry is full"));
    read->guard = ledger_catalog_guard(&read->arena, job->claim.ledger, &read->entry);
    read->put = ledger_catalog_put(&read->arena, job->claim.ledger, &read->entry);
}

enum ledger_step ledger_step_next_draft(struct ledger_copier *copier, struct ledger_job *job) {
    struct ledger_copier_imports *read = &copier->imports;
    if (ledger_step_begins(copier)) read->is_changed = false;
    if (!read->is_changed) {
        const struct ledger_imports judged = read->imports;
        if (!read_imports(copier, job, RANGE_AT_NOW)) return LEDGER_STEP_WAIT;
        change_entry(copier, job, &judged);
        read->is_changed = true;
    }
    return ledger_claim_write_entry(&job->claim, read->guard, read->put) ? LEDGER_STEP_NEXT
                                                                         : LEDGER_STEP_WAIT;
}
