/* From what the nodes report to the verdict on each (plan/fitness.h).
 *
 * A bad link shows at both of its ends. A node is blamed for what most of its links have in common,
 * in either direction, so its witnesses are not: their other links are good. A single link never
 * blames anybody. */
#include <inttypes.h>

#include "base/log.h"
#include "base/memory.h"
#include "base/numbers.h"
#include "placement/plan/view.h"
#include "placement/view/survey.h"

/* A node's links in one direction, by their late seconds. */
struct links {
    uint32_t count, by_late_s[PLACEMENT_LATE_S_MAX + 1];
};

struct both_ways {
    struct links in, out;
};

static void add_link(struct links *links, uint32_t late_s) {
    links->count++;
    links->by_late_s[min_u64(late_s, PLACEMENT_LATE_S_MAX)]++;
}

/* What more than half of the links reach. */
static uint32_t late_s_of_most(const struct links *links) {
    uint32_t late_s = PLACEMENT_LATE_S_MAX, reached = links->by_late_s[late_s];
    if (links->count < 2) return 0;
    while (2 * reached <= links->count)
        reached += links->by_late_s[--late_s];
    return late_s;
}

/* By the index of the node; the caller frees it. */
static struct both_ways *gather_links(const struct plan_view *nodes, struct placement_view *view) {
    struct both_ways *ways = memory_zalloc((nodes->node_count + 1) * sizeof(ways[0]));
    for (uint32_t to = 0; to < nodes->node_count; to++) {
        const struct placement_store_figures *figures =
            &placement_view_node(view, nodes->nodes[to].node_id)->figures;
        for (uint32_t i = 0; nodes->nodes[to].alive && i < figures->link_count; i++) {
            uint32_t from = plan_node_index(nodes, figures->links[i].node_id);
            if (from == PLAN_NOWHERE || from == to || !nodes->nodes[from].alive) continue;
            add_link(&ways[to].in, figures->links[i].late_s);
            add_link(&ways[from].out, figures->links[i].late_s);
        }
    }
    return ways;
}

static void note_symptoms(struct placement_view_node *seen, const struct both_ways *ways) {
    uint32_t *symptoms = seen->fitness.symptoms;
    symptoms[PLAN_FULL] = seen->figures.full;
    symptoms[PLAN_SLOW_DISK] = seen->figures.sync_us;
    symptoms[PLAN_BAD_LINK] =
        (uint32_t)max_u64(late_s_of_most(&ways->in), late_s_of_most(&ways->out));
    symptoms[PLAN_LAG] = seen->figures.unapplied_entries;
}

static void note_service(struct plan_fitness *fitness,
                         const struct placement_store_figures *figures) {
    fitness->symptoms[PLAN_BACKLOG] = figures->service.backlog_percent;
    fitness->work[PLAN_BACKLOG] = figures->work.written_kib_per_s;
    fitness->symptoms[PLAN_SLOW_READS] = figures->service.probe_us;
    fitness->work[PLAN_SLOW_READS] = figures->work.read_kib_per_s;
    fitness->disk_wait_us = figures->service.disk_wait_us;
    fitness->symptoms[PLAN_SLOW_SERVICE] = figures->service.delay_us;
    fitness->work[PLAN_SLOW_SERVICE] = figures->work.cpu_millis;
}

static void note_verdict(struct placement_view_node *seen, enum plan_ailment ailment,
                         uint64_t now_us) {
    const uint32_t *symptoms = seen->fitness.symptoms;
    if (ailment == seen->ailment) return;
    log_warn("placement_fitness",
             "node=%" PRIu64 " verdict=%s sync_us=%" PRIu32 " late_s=%" PRIu32
             " unapplied_entries=%" PRIu32 " backlog_percent=%" PRIu32 " probe_us=%" PRIu32
             " delay_us=%" PRIu32,
             seen->by_id.id, ailment ? plan_ailment_words(ailment)->name : "fit",
             symptoms[PLAN_SLOW_DISK], symptoms[PLAN_BAD_LINK], symptoms[PLAN_LAG],
             symptoms[PLAN_BACKLOG], symptoms[PLAN_SLOW_READS], symptoms[PLAN_SLOW_SERVICE]);
    seen->ailment = ailment;
    seen->unfit_us = ailment ? now_us : 0;
}

static void list_unfit(const struct plan_view *nodes, bool full, struct placement_unfit *unfit) {
    for (uint32_t i = 0; i < nodes->node_count && unfit->count < PLACEMENT_UNFIT_MAX; i++) {
        const struct plan_node *node = &nodes->nodes[i];
        if (node->ailment && (node->ailment == PLAN_FULL) == full)
            unfit->node_ids[unfit->count++] = node->node_id;
    }
}

void placement_symptoms_judge(struct placement_survey *survey, struct placement_view *view,
                              uint64_t elapsed_ms) {
    uint32_t count = survey->view.node_count;
    struct both_ways *ways = gather_links(&survey->view, view);
    struct plan_fitness **fitness = memory_zalloc((count + 1) * sizeof(struct plan_fitness *));
    for (uint32_t i = 0; i < count; i++) {
        struct placement_view_node *seen = placement_view_node(view, survey->nodes[i].node_id);
        note_symptoms(seen, &ways[i]);
        note_service(&seen->fitness, &seen->figures);
        fitness[i] = &seen->fitness;
    }
    plan_fitness_judge(survey->nodes, fitness, count, elapsed_ms);
    for (uint32_t i = 0; i < count; i++)
        note_verdict(CONTAINER_OF(fitness[i], struct placement_view_node, fitness),
                     survey->nodes[i].ailment, survey->began_us);
    view->unfit.count = 0;
    list_unfit(&survey->view, true, &view->unfit);
    view->unfit.full_count = view->unfit.count;
    list_unfit(&survey->view, false, &view->unfit);
    memory_free(fitness);
    memory_free(ways);
}
