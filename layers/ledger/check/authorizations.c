/* Checks pending transfers against their steps (authorization.h).
 *
 * Facts prove that an end row names exactly its steps, and that those explain the debits that
 * remain. The remaining credits and the deadline depend on the steps' order, but matter only while
 * the transfer is open. So the pass keeps the steps of open transfers, and replays them. */
#include "layers/ledger/check/pass.h"

struct kept_step {
    struct kept_step *next; /* by version */
    struct ledger_record record;
};

struct open_transfer {
    struct bytesmap_node node; /* its key is the id */
    struct kept_step *steps;
    uint32_t step_count;
};

/* An open transfer that has an end row. */
struct changed_transfer {
    struct list_node link;
    struct ledger_record record;
    struct slice end; /* the row, with its version stated */
};

/* ---- the replay ---- */

static struct open_transfer *find_open(const struct ledger_pass *pass, struct slice id) {
    struct bytesmap_node *node = bytesmap_get(&pass->open_transfers, id);
    return node ? CONTAINER_OF(node, struct open_transfer, node) : NULL;
}

void ledger_pass_note_open(struct ledger_pass *pass, struct slice id) {
    if (find_open(pass, id)) return;
    struct open_transfer *open = arena_alloc(&pass->arena, sizeof(*open));
    *open = (struct open_transfer){0};
    bytesmap_put(&pass->open_transfers, &open->node, arena_copy(&pass->arena, id));
}

/* That of the transfer whose rows are arriving, without its data. */
static struct ledger_record keep_record(struct ledger_pass *pass) {
    struct ledger_record record = pass->transfer_rows.record;
    record.data = SLICE_EMPTY;
    const struct slice value = ledger_record_encode(&pass->arena, &record);
    const bool is_record = ledger_record_decode(&pass->arena, value, 0, &record);
    ASSERT(is_record);
    return record;
}

static void keep_step(struct ledger_pass *pass) {
    struct open_transfer *open = find_open(pass, pass->transfer_rows.record.of);
    if (!open || open->step_count > LEDGER_OPEN_STEPS_MAX) return;
    struct kept_step *step = arena_alloc(&pass->arena, sizeof(*step));
    struct kept_step **place = &open->steps;
    step->record = keep_record(pass);
    while (*place && (*place)->record.version < step->record.version)
        place = &(*place)->next;
    step->next = *place;
    *place = step;
    open->step_count++;
}

static void keep_changed(struct ledger_pass *pass, const struct ledger_end *end) {
    struct changed_transfer *changed = arena_alloc(&pass->arena, sizeof(*changed));
    *changed = (struct changed_transfer){.record = keep_record(pass),
                                         .end = ledger_end_encode(&pass->arena, end)};
    list_push_back(&pass->changed_transfers, &changed->link);
}

static bool follows_from(struct arena *arena, const struct changed_transfer *changed,
                         const struct kept_step *steps) {
    struct ledger_authorization replayed;
    if (!ledger_authorization_of(arena, &changed->record, NULL, &replayed)) return false;
    for (const struct kept_step *step = steps; step; step = step->next)
        if (!ledger_authorization_advance(arena, &replayed, &step->record)) return false;
    return slice_equal(ledger_end_encode(arena, &replayed.end), changed->end);
}

void ledger_pass_replay_steps(struct ledger_pass *pass) {
    LIST_FOR_EACH (link, &pass->changed_transfers) {
        const struct changed_transfer *changed = CONTAINER_OF(link, struct changed_transfer, link);
        const struct slice id = changed->record.id;
        const struct open_transfer *open = find_open(pass, id);
        arena_reset(&pass->scratch);
        /* Facts report a transfer that no index has. */
        if (!open || follows_from(&pass->scratch, changed, open->steps)) continue;
        const struct ledger_key key = {.row = LEDGER_ROW_END,
                                       .hash = ledger_hash(&pass->scratch, id)};
        const struct ledger_finding finding = {LEDGER_DAMAGE_UNEXPECTED, .transfer = id,
                                               .key = ledger_pass_key(pass, key)};
        ledger_pass_report(pass, finding,
                           "the row does not follow from the transfer's adjustments and postings");
    }
}

/* ---- facts ---- */

static txn_amount held_by(const struct ledger_leg *leg) {
    return ledger_movement_of(LEDGER_PENDING, leg).held;
}

/* The same for what remains of a pending transfer, and for its last posting: their accounts, and
 * what each has held. */
static txn_amount checksum_of_held(const struct ledger_pass *pass,
                                   const struct ledger_record *record) {
    uint64_t checksum = pass->config->seed;
    for (uint32_t i = 0; i < record->leg_count; i++) {
        const struct ledger_leg *leg = &record->legs[i];
        const txn_amount held = record->kind == LEDGER_POSTING ? leg->released : held_by(leg);
        checksum = checksum64_seeded(leg->account, checksum);
        checksum = checksum64_seeded(slice_make(&held, sizeof(held)), checksum);
    }
    return checksum;
}

static void state_held_change(struct ledger_pass *pass, struct slice pending,
                              const struct ledger_leg *leg, txn_amount change) {
    const struct ledger_fact held = {LEDGER_ROW_END, leg->account, pending};
    if (change != 0) ledger_facts_add(pass->facts, &held, change);
}

void ledger_pass_step(struct ledger_pass *pass) {
    const struct ledger_record *step = &pass->transfer_rows.record;
    struct ledger_fact named = {
        .row = LEDGER_ROW_END, .transfer = step->of, .other = step->id, .kind = step->kind};
    if (step->is_late) {
        named.kind = LEDGER_EXPIRY;
    } else if (step->kind == LEDGER_POSTING && !step->keep_open) {
        named.version = step->version;
        named.amount = checksum_of_held(pass, step);
    } else {
        for (const struct ledger_leg *leg = step->legs; leg < step->legs + step->leg_count; leg++)
            state_held_change(pass, step->of, leg, -ledger_movement_of(step->kind, leg).held);
        keep_step(pass);
    }
    ledger_facts_add(pass->facts, &named, -1);
}

static void name_open_steps(struct ledger_pass *pass, enum ledger_kind kind,
                            const struct slice *ids, uint32_t count) {
    struct ledger_fact named = {
        .row = LEDGER_ROW_END, .transfer = pass->transfer_rows.record.id, .kind = kind};
    for (uint32_t i = 0; i < count; i++) {
        named.other = ids[i];
        ledger_facts_add(pass->facts, &named, 1);
    }
}

static void name_last_posting(struct ledger_pass *pass, const struct ledger_authorization *now) {
    const struct ledger_end *end = &now->end;
    struct ledger_fact named = {
        .row = LEDGER_ROW_END, .transfer = now->rest.id, .other = end->posting, .kind = end->kind};
    if (end->kind == LEDGER_POSTING) {
        named.version = end->version;
        named.amount = checksum_of_held(pass, &now->rest);
    }
    ledger_facts_add(pass->facts, &named, 1);
}

bool ledger_pass_progress(struct ledger_pass *pass, const struct ledger_authorization *now) {
    const struct ledger_end *end = &now->end;
    uint32_t parts = now->posting_count;
    if (end->posting.len > 0 && end->progress.len > 0) {
        if (parts == 0 || !slice_equal(now->postings[parts - 1], end->posting)) return false;
        parts--;
    }
    if (end->posting.len > 0) name_last_posting(pass, now);
    name_open_steps(pass, LEDGER_POSTING, now->postings, parts);
    name_open_steps(pass, LEDGER_PENDING, now->adjustments, now->adjustment_count);
    for (uint32_t i = 0; i < now->rest.leg_count; i++) {
        const struct ledger_leg *leg = &now->rest.legs[i];
        state_held_change(pass, now->rest.id, leg, held_by(leg) - held_by(&now->first_legs[i]));
    }
    if (end->kind == LEDGER_PENDING) keep_changed(pass, end);
    return true;
}
