#include "bench/history.h"

#include <stdlib.h>

#include "base/containers/hashmap.h"
#include "base/containers/list.h"
#include "base/json.h"
#include "base/memory.h"

#define NOBODY UINT32_MAX

enum dependency { WRITE_WRITE = 1, WRITE_READ = 2, READ_WRITE = 4, REAL_TIME = 8 };

struct edge {
    uint32_t from, to;
    enum dependency kind;
    struct edge *next; /* of `from` */
};

/* Vertex i is transaction i. Behind those, one for each moment at which a transaction ended: so
 * real time takes a linear number of edges. */
struct vertex {
    struct edge *edges;
    uint32_t incoming;      /* after `peel`: above 0 on and behind cycles */
    uint64_t search;        /* the last that came here, */
    const struct edge *via; /* and by which edge */
    bool committed;         /* as its client heard, or a read has shown */
};

struct element {
    struct idmap_node by_value;
    uint64_t list;
    uint32_t writer;
    const struct element *earlier; /* of its writer in this list */
    bool intermediate;             /* its writer appended more to the list */
    bool seen;                     /* in the longest read */
    struct element *next;          /* of the list, in no order */
};

struct list {
    struct idmap_node by_id;
    struct element *elements;
    const struct bench_list_op *longest; /* read; NULL: there was none */
    uint32_t longest_reader;
};

struct check {
    const struct bench_history *history;
    struct arena arena;
    struct idmap elements, lists;
    struct vertex *vertices;
    uint32_t vertex_count, *queue;
    uint64_t searches;
    enum bench_anomaly anomaly;
    struct buf *report;
};

/* ---- the history ---- */

void bench_history_add(struct bench_history *history, const struct bench_txn *txn) {
    MEMORY_RESERVE(history->txns, history->cap, history->count + 1);
    struct arena *arena = &history->arena;
    struct bench_list_op *ops = ARENA_NEW_ARRAY(arena, struct bench_list_op, txn->op_count + 1);
    for (uint32_t i = 0; i < txn->op_count; i++) {
        ops[i] = txn->ops[i];
        struct slice bytes = slice_make(ops[i].elements, ops[i].count * sizeof(uint64_t));
        ops[i].elements = (const void *)arena_copy(arena, bytes).data;
    }
    history->txns[history->count] = *txn;
    history->txns[history->count++].ops = ops;
}

void bench_history_done(struct bench_history *history) {
    arena_done(&history->arena);
    memory_free(history->txns);
}

void bench_history_line(const struct bench_history *history, uint32_t index, struct buf *out) {
    static const char *const types[] = {"ok", "fail", "info"};
    const struct bench_txn *txn = &history->txns[index];
    cJSON *object = json_object();
    json_add_u64(object, "index", index);
    json_add_u64(object, "process", txn->client);
    json_add_text(object, "type", types[txn->end]);
    json_add_u64(object, "begun_us", txn->begun_us);
    json_add_u64(object, "ended_us", txn->ended_us);
    cJSON *ops = json_add_array(object, "value");
    for (const struct bench_list_op *op = txn->ops; op < txn->ops + txn->op_count; op++) {
        cJSON *triple = json_add_array(ops, NULL);
        json_add_text(triple, NULL, op->appended ? "append" : "r");
        json_add_u64(triple, NULL, op->list);
        if (op->appended) {
            json_add_u64(triple, NULL, op->appended);
            continue;
        }
        cJSON *elements = json_add_array(triple, NULL);
        for (uint32_t i = 0; i < op->count; i++)
            json_add_u64(elements, NULL, op->elements[i]);
    }
    json_print_take(out, object);
    buf_append_byte(out, '\n');
}

/* ---- from lists to dependencies ---- */

static void found(struct check *check, enum bench_anomaly anomaly, uint32_t txn, uint32_t other) {
    static const char *const names[] = {
        [BENCH_ANOMALY_GARBAGE] = "garbage or duplicate element",
        [BENCH_ANOMALY_INTERNAL] = "internal inconsistency",
        [BENCH_ANOMALY_ORDER] = "incompatible order",
        [BENCH_ANOMALY_G1A] = "G1a (aborted read)",
        [BENCH_ANOMALY_G1B] = "G1b (intermediate read)",
        [BENCH_ANOMALY_G0] = "G0 (write cycle)",
        [BENCH_ANOMALY_G1C] = "G1c (circular information flow)",
        [BENCH_ANOMALY_G_SINGLE] = "G-single (cycle with one anti-dependency)",
        [BENCH_ANOMALY_G2] = "G2 (cycle with several anti-dependencies)",
        [BENCH_ANOMALY_REAL_TIME] = "real-time cycle",
    };
    if (check->anomaly) return;
    check->anomaly = anomaly;
    buf_printf(check->report, "%s\n", names[anomaly]);
    if (txn != NOBODY) bench_history_line(check->history, txn, check->report);
    if (other != NOBODY) bench_history_line(check->history, other, check->report);
}

static void depend(struct check *check, struct edge edge) {
    if (edge.from == edge.to) return;
    struct vertex *from = &check->vertices[edge.from];
    edge.next = from->edges;
    from->edges = arena_alloc(&check->arena, sizeof(edge));
    *from->edges = edge;
}

static struct list *list_of(struct check *check, uint64_t id) {
    struct idmap_node *node = idmap_get(&check->lists, id);
    if (node) return CONTAINER_OF(node, struct list, by_id);
    struct list *list = arena_alloc(&check->arena, sizeof(*list));
    *list = (struct list){0};
    idmap_put(&check->lists, &list->by_id, id);
    return list;
}

static struct element *element_of(const struct check *check, uint64_t value) {
    struct idmap_node *node = idmap_get(&check->elements, value);
    return node ? CONTAINER_OF(node, struct element, by_value) : NULL;
}

static bool is_committed_read(const struct check *check, uint32_t txn,
                              const struct bench_list_op *op) {
    return !op->appended && check->history->txns[txn].end == BENCH_TXN_COMMITTED;
}

static void index_op(struct check *check, uint32_t txn, const struct bench_list_op *op) {
    struct list *list = list_of(check, op->list);
    if (is_committed_read(check, txn, op) && (!list->longest || op->count > list->longest->count)) {
        list->longest = op;
        list->longest_reader = txn;
    }
    if (!op->appended) return;
    struct element *element = arena_alloc(&check->arena, sizeof(*element));
    *element = (struct element){.list = op->list, .writer = txn, .next = list->elements};
    if (list->elements && list->elements->writer == txn) {
        list->elements->intermediate = true;
        element->earlier = list->elements;
    }
    list->elements = element;
    idmap_put(&check->elements, &element->by_value, op->appended);
}

/* The longest read of a list is its version order. */
static void order_writers(struct check *check, uint32_t txn, const struct bench_list_op *op) {
    if (list_of(check, op->list)->longest != op) return;
    const struct element *previous = NULL;
    for (uint32_t i = 0; i < op->count; i++) {
        struct element *element = element_of(check, op->elements[i]);
        if (!element || element->list != op->list || element->seen) {
            found(check, BENCH_ANOMALY_GARBAGE, txn, NOBODY);
            return;
        }
        if (check->history->txns[element->writer].end == BENCH_TXN_ABORTED)
            found(check, BENCH_ANOMALY_G1A, txn, element->writer);
        if (element->earlier && !element->earlier->seen)
            found(check, BENCH_ANOMALY_ORDER, txn, element->writer);
        element->seen = true;
        check->vertices[element->writer].committed = true;
        if (previous) depend(check, (struct edge){previous->writer, element->writer, WRITE_WRITE});
        previous = element;
    }
}

/* What is committed and in no read comes behind all that was read. */
static void precede_unseen(struct check *check, const struct list *list, uint32_t txn,
                           enum dependency kind) {
    for (const struct element *element = list->elements; element; element = element->next)
        if (!element->seen && check->vertices[element->writer].committed)
            depend(check, (struct edge){txn, element->writer, kind});
}

/* How many of a read's elements are other transactions'. */
static uint32_t count_external(struct check *check, uint32_t txn,
                               const struct bench_list_op *read) {
    const struct bench_list_op *ops = check->history->txns[txn].ops;
    uint32_t count = read->count;
    for (size_t i = (size_t)(read - ops); i-- > 0;) {
        if (!ops[i].appended || ops[i].list != read->list) continue;
        if (count == 0 || read->elements[--count] != ops[i].appended)
            found(check, BENCH_ANOMALY_INTERNAL, txn, NOBODY);
    }
    return count;
}

static void order_reader(struct check *check, uint32_t txn, const struct bench_list_op *op) {
    if (!is_committed_read(check, txn, op)) return;
    const struct list *list = list_of(check, op->list);
    const uint64_t *order = list->longest->elements;
    uint32_t count = count_external(check, txn, op);
    if (op->count > 0 && memcmp(op->elements, order, op->count * sizeof(*order)) != 0)
        found(check, BENCH_ANOMALY_ORDER, txn, list->longest_reader);
    if (count > 0) {
        const struct element *last = element_of(check, order[count - 1]);
        if (last->writer == txn) found(check, BENCH_ANOMALY_INTERNAL, txn, NOBODY);
        if (last->intermediate) found(check, BENCH_ANOMALY_G1B, txn, last->writer);
        depend(check, (struct edge){last->writer, txn, WRITE_READ});
    }
    if (count < list->longest->count)
        depend(check, (struct edge){txn, element_of(check, order[count])->writer, READ_WRITE});
    else
        precede_unseen(check, list, txn, READ_WRITE);
    if (op == list->longest && op->count > 0)
        precede_unseen(check, list, element_of(check, order[op->count - 1])->writer, WRITE_WRITE);
}

static void each_op(struct check *check,
                    void (*visit)(struct check *, uint32_t, const struct bench_list_op *)) {
    for (uint32_t txn = 0; txn < check->history->count; txn++)
        for (uint32_t i = 0; i < check->history->txns[txn].op_count && !check->anomaly; i++)
            visit(check, txn, &check->history->txns[txn].ops[i]);
}

static int compare_ends(const void *a, const void *b, void *ctx) {
    const struct bench_txn *txns = ctx;
    uint64_t left = txns[*(const uint32_t *)a].ended_us,
             right = txns[*(const uint32_t *)b].ended_us;
    return (left > right) - (left < right);
}

/* One whose outcome is unknown has no end: it may commit whenever. */
static void order_by_time(struct check *check) {
    struct bench_txn *txns = check->history->txns;
    uint32_t count = check->history->count, ended = 0, *by_end = check->queue;
    for (uint32_t i = 0; i < count; i++)
        if (txns[i].end == BENCH_TXN_COMMITTED) by_end[ended++] = i;
    qsort_r(by_end, ended, sizeof(*by_end), compare_ends, txns);
    for (uint32_t i = 0; i < ended; i++) {
        depend(check, (struct edge){by_end[i], count + i, REAL_TIME});
        if (i > 0) depend(check, (struct edge){count + i - 1, count + i, REAL_TIME});
    }
    for (uint32_t i = 0; i < count; i++) {
        uint32_t low = 0, high = ended;
        while (low < high) {
            uint32_t middle = low + (high - low) / 2;
            if (txns[by_end[middle]].ended_us < txns[i].begun_us)
                low = middle + 1;
            else
                high = middle;
        }
        if (low > 0) depend(check, (struct edge){count + low - 1, i, REAL_TIME});
    }
}

/* ---- cycles ---- */

/* Takes away vertices without incoming edges of these kinds while there are any (Kahn, 1962). */
static void peel(struct check *check, unsigned kinds) {
    struct vertex *vertices = check->vertices;
    uint32_t queued = 0;
    for (uint32_t i = 0; i < check->vertex_count; i++)
        vertices[i].incoming = 0;
    for (uint32_t i = 0; i < check->vertex_count; i++)
        for (const struct edge *edge = vertices[i].edges; edge; edge = edge->next)
            if (edge->kind & kinds) vertices[edge->to].incoming++;
    for (uint32_t i = 0; i < check->vertex_count; i++)
        if (vertices[i].incoming == 0) check->queue[queued++] = i;
    for (uint32_t at = 0; at < queued; at++)
        for (const struct edge *edge = vertices[check->queue[at]].edges; edge; edge = edge->next)
            if ((edge->kind & kinds) && --vertices[edge->to].incoming == 0)
                check->queue[queued++] = edge->to;
}

/* Breadth first, so that the cycle is short. It is left in the vertices' `via`. */
static bool leads_back(struct check *check, const struct edge *first, unsigned kinds) {
    struct vertex *vertices = check->vertices;
    uint32_t queued = 1;
    check->queue[0] = first->to;
    vertices[first->to].search = ++check->searches;
    vertices[first->to].via = first;
    for (uint32_t at = 0; at < queued; at++) {
        for (const struct edge *edge = vertices[check->queue[at]].edges; edge; edge = edge->next) {
            if (!(edge->kind & kinds) || vertices[edge->to].search == check->searches) continue;
            vertices[edge->to].search = check->searches;
            vertices[edge->to].via = edge;
            if (edge->to == first->from) return true;
            check->queue[queued++] = edge->to;
        }
    }
    return false;
}

static void report_cycle(struct check *check, uint32_t start) {
    static const char *const reasons[] = {[WRITE_WRITE] = "appended behind",
                                          [WRITE_READ] = "read an append of",
                                          [READ_WRITE] = "appended what was not seen by",
                                          [REAL_TIME] = "began after the end of"};
    uint32_t at = start;
    do {
        const struct edge *via = check->vertices[at].via;
        if (at < check->history->count) {
            bench_history_line(check->history, at, check->report);
            buf_printf(check->report, "  %s\n", reasons[via->kind]);
        }
        at = via->from;
    } while (at != start);
    buf_printf(check->report, "the first of these\n");
}

/* A cycle with an edge of kind `one`, whose other edges are of the kinds `others`. */
static void find_cycle(struct check *check, enum bench_anomaly anomaly, enum dependency one,
                       unsigned others) {
    if (check->anomaly) return;
    peel(check, one | others);
    for (uint32_t i = 0; i < check->history->count; i++) {
        if (check->vertices[i].incoming == 0) continue;
        for (const struct edge *edge = check->vertices[i].edges; edge; edge = edge->next) {
            if (edge->kind != one || !leads_back(check, edge, others)) continue;
            found(check, anomaly, NOBODY, NOBODY);
            report_cycle(check, i);
            return;
        }
    }
}

enum bench_anomaly bench_history_check(const struct bench_history *history, struct buf *report) {
    const unsigned flow = WRITE_WRITE | WRITE_READ;
    struct check check = {.history = history, .report = report, .vertex_count = 2 * history->count};
    check.vertices = ARENA_NEW_ARRAY(&check.arena, struct vertex, check.vertex_count + 1);
    check.queue = ARENA_NEW_ARRAY(&check.arena, uint32_t, check.vertex_count + 1);
    for (uint32_t i = 0; i < check.vertex_count; i++)
        check.vertices[i] = (struct vertex){
            .committed = i < history->count && history->txns[i].end == BENCH_TXN_COMMITTED};
    each_op(&check, index_op);
    each_op(&check, order_writers);
    each_op(&check, order_reader);
    order_by_time(&check);
    find_cycle(&check, BENCH_ANOMALY_G0, WRITE_WRITE, WRITE_WRITE);
    find_cycle(&check, BENCH_ANOMALY_G1C, WRITE_READ, flow);
    find_cycle(&check, BENCH_ANOMALY_G_SINGLE, READ_WRITE, flow);
    find_cycle(&check, BENCH_ANOMALY_G2, READ_WRITE, flow | READ_WRITE);
    find_cycle(&check, BENCH_ANOMALY_REAL_TIME, REAL_TIME, flow | READ_WRITE | REAL_TIME);
    idmap_done(&check.elements);
    idmap_done(&check.lists);
    arena_done(&check.arena);
    return check.anomaly;
}
