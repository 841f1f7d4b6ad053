#include "layers/backup/restore/layers.h"

#include "base/memory.h"
#include "base/numbers.h"

static void add(struct backup_layers *layers, struct backup_source source) {
    MEMORY_RESERVE(layers->sources, layers->cap, layers->count + 1);
    layers->sources[layers->count++] = source;
}

/* Bases follow each other, so few are open at a time. But the request records of a hot key may fill
 * any number of them, which all begin at that key. Those are reduced like increments. */
static bool is_plain_base(const struct backup_plan *plan, size_t idx) {
    const struct backup_coverage *own = &plan->pieces[idx].coverage;
    if (own->after_ts > 0) return false;
    if (idx == 0) return true;
    const struct backup_coverage *before = &plan->pieces[idx - 1].coverage;
    return before->after_ts > 0 || !slice_equal(before->begin, own->begin);
}

static void add_pieces(struct backup_layers *layers, bool bases) {
    const struct backup_plan *plan = &layers->spill.state->plan;
    for (size_t i = 0; i < plan->piece_count; i++)
        if (is_plain_base(plan, i) == bases)
            add(layers, (struct backup_source){.piece = &plan->pieces[i]});
}

void backup_layers_init(struct backup_layers *layers, struct backup_restoring *state) {
    *layers = (struct backup_layers){0};
    backup_spill_init(&layers->spill, state);
}

void backup_layers_start(struct backup_layers *layers) {
    MEMORY_RESERVE(layers->sources, layers->cap, layers->spill.state->plan.piece_count + 1);
    add_pieces(layers, false);
}

void backup_layers_clear(struct backup_layers *layers) {
    backup_merge_free(layers->reducing);
    layers->reducing = NULL;
    layers->first = layers->count = 0;
    (void)backup_spill_cut(&layers->spill); /* the rows of an unfinished merge are abandoned */
}

void backup_layers_done(struct backup_layers *layers) {
    backup_merge_free(layers->reducing);
    backup_spill_done(&layers->spill);
    memory_free(layers->sources);
}

/* False: few enough are left. */
static bool begin_merge(struct backup_layers *layers) {
    const struct backup_restore_config *config = &layers->spill.state->config;
    size_t left = layers->count - layers->first;
    if (left <= config->fan_in) return false;
    const struct backup_merge_config some = {.sources = layers->sources + layers->first,
                                             .count =
                                                 min_u64(config->fan_in, left - config->fan_in + 1),
                                             .from = config->prefix,
                                             .partial = true};
    layers->reducing = backup_merge_new(&layers->spill, &some);
    layers->first += some.count;
    return true;
}

bool backup_layers_reduce(struct backup_layers *layers) {
    while (layers->reducing || begin_merge(layers)) {
        struct range_export_row row;
        enum backup_read read;
        while ((read = backup_merge_next(layers->reducing, &row)) == BACKUP_READ_ROW)
            backup_spill_add(&layers->spill, &row);
        if (read != BACKUP_READ_END) return false;
        backup_merge_free(layers->reducing);
        layers->reducing = NULL;
        add(layers, (struct backup_source){.spilled = backup_spill_cut(&layers->spill)});
    }
    add_pieces(layers, true);
    return true;
}

struct backup_merge *backup_layers_read(struct backup_layers *layers, struct slice from) {
    const struct backup_merge_config all = {.sources = layers->sources + layers->first,
                                            .count = layers->count - layers->first,
                                            .from = from};
    return backup_merge_new(&layers->spill, &all);
}
