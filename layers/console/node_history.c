#include "layers/console/node_history.h"

#include <stdlib.h>

#include "base/memory.h"

void console_node_samples_add(struct console_node_samples *samples,
                              const struct console_node_sample *sample) {
    MEMORY_RESERVE(samples->items, samples->cap, samples->count + 1);
    samples->items[samples->count++] = *sample;
}

void console_node_samples_done(struct console_node_samples *samples) {
    memory_free(samples->items);
    *samples = (struct console_node_samples){0};
}

static int by_node(const void *left, const void *right) {
    const struct console_node_sample *a = left, *b = right;
    return (a->node_id > b->node_id) - (a->node_id < b->node_id);
}

static void absorb(struct console_node_sample *into, const struct console_node_sample *sample) {
    into->told_ms += sample->told_ms;
    float weight = sample->told_ms / into->told_ms;
    into->processors += weight * (sample->processors - into->processors);
    for (int kind = 0; kind < RANGE_OPERATIONS; kind++)
        into->per_s[kind] += weight * (sample->per_s[kind] - into->per_s[kind]);
    if (sample->memory_bytes > into->memory_bytes) into->memory_bytes = sample->memory_bytes;
    if (sample->write_p99_us > into->write_p99_us) into->write_p99_us = sample->write_p99_us;
}

void console_node_samples_join(struct console_node_samples *samples) {
    struct console_node_sample *items = samples->items;
    uint32_t kept = 1;
    if (samples->count == 0) return;
    qsort(items, samples->count, sizeof(*items), by_node);
    for (uint32_t i = 1; i < samples->count; i++) {
        if (items[i].node_id == items[kept - 1].node_id)
            absorb(&items[kept - 1], &items[i]);
        else
            items[kept++] = items[i];
    }
    samples->count = samples->cap = kept;
    samples->items = memory_realloc(items, kept * sizeof(*items));
}

const struct console_node_sample *
console_node_samples_find(const struct console_node_samples *samples, uint64_t node_id) {
    const struct console_node_sample wanted = {.node_id = node_id};
    if (samples->count == 0) return NULL;
    return bsearch(&wanted, samples->items, samples->count, sizeof(wanted), by_node);
}

void console_add_node_sample(const struct console_node_sample *sample, cJSON *object) {
    json_add_decimal(object, "writes_per_s", (double)sample->per_s[RANGE_WRITES], 1);
    json_add_decimal(object, "reads_per_s", (double)sample->per_s[RANGE_READS], 1);
    json_add_decimal(object, "processors", (double)sample->processors, 3);
    json_add_known(object, "write_p99_us",
                   sample->write_p99_us ? sample->write_p99_us : UINT64_MAX);
    json_add_known(object, "memory_bytes",
                   sample->memory_bytes ? sample->memory_bytes : UINT64_MAX);
}
