#include <inttypes.h>
#include <stdio.h>

#include "base/numbers.h"
#include "cmd/top/top.h"
#include "placement/report/health.h"
#include "placement/service/node_names.h"

#define KEYS_SHOWN 3
#define UNAVAILABLE_SHOWN 3
#define REPLICAS_COLUMNS 9

enum tone { PLAIN, GOOD, DOUBTFUL, BAD };

struct frame {
    struct buf *out;
    struct top_style style;
    const struct top_overview *overview; /* has the nodes' names */
};

struct cell {
    char text[24];
};

static void set_tone(const struct frame *frame, enum tone tone) {
    static const char *const codes[] = {
        [PLAIN] = "0", [GOOD] = "32", [DOUBTFUL] = "33", [BAD] = "1;31"};
    if (frame->style.colour) buf_printf(frame->out, "\033[%sm", codes[tone]);
}

static void print_in(const struct frame *frame, enum tone tone, const char *text) {
    set_tone(frame, tone);
    top_append_text(frame->out, text);
    set_tone(frame, PLAIN);
}

/* Every text of the cluster goes through here or through print_in. */
static void print_field(const struct frame *frame, const char *text, const char *after) {
    top_append_text(frame->out, text);
    buf_printf(frame->out, "%s", after);
}

static struct placement_node_word word_of(const struct frame *frame, uint64_t node_id) {
    const struct top_overview *overview = frame->overview;
    for (size_t i = 0; i < overview->node_name_count; i++)
        if (overview->node_names[i].id == node_id)
            return placement_node_word(node_id, slice_from_text(overview->node_names[i].name));
    return placement_node_word(node_id, SLICE_EMPTY);
}

/* ---- figures; one that is not known is a dash ---- */

/* In the largest of the `units` that leaves at least 1; each is 1000 of the one before. */
static struct cell scaled(struct placement_decimal number, const char *const *units) {
    struct cell cell = {"-"};
    if (!number.known) return cell;
    double value = number.value;
    size_t unit = 0;
    for (; value >= 999.5 && units[unit + 1]; unit++)
        value /= 1000;
    int decimals = unit > 0 && value < 99.95;
    (void)snprintf(cell.text, sizeof(cell.text), "%.*f%s", decimals, value, units[unit]); /* cuts */
    return cell;
}

static struct cell count(struct placement_decimal number) {
    return scaled(number, (const char *const[]){"", "k", "M", NULL});
}

static struct cell bytes(struct placement_decimal number) {
    return scaled(number, (const char *const[]){"B", "kB", "MB", "GB", "TB", "PB", NULL});
}

/* Before a size is measured, "0B" would read as no data. */
static struct cell flushed(struct placement_decimal number) {
    if (number.known && number.value == 0) return (struct cell){"not yet"};
    return bytes(number);
}

static struct cell time_us(struct placement_decimal number) {
    return scaled(number, (const char *const[]){"us", "ms", "s", NULL});
}

static struct cell percent(struct placement_decimal share) {
    struct cell cell = {"-"};
    if (share.known)
        (void)snprintf(cell.text, sizeof(cell.text), "%.0f%%", 100 * share.value); /* cuts */
    return cell;
}

/* ---- parts ---- */

static void pad(const struct frame *frame, size_t used, size_t columns) {
    if (used < columns) buf_printf(frame->out, "%*s", (int)(columns - used), "");
}

/* As db1,db2!,db3, where the replica on db2 is dead. Returns the columns that it has used. */
static size_t print_replicas(const struct frame *frame, const struct top_range *range,
                             bool by_name) {
    struct buf text = {0};
    size_t used = 0;
    for (size_t i = 0; i < range->node_count; i++) {
        bool dead = i < range->live_count && range->live[i].known && !range->live[i].value;
        const uint64_t node_id = range->nodes[i];
        const struct placement_node_word word =
            by_name ? word_of(frame, node_id) : placement_node_word(node_id, SLICE_EMPTY);
        buf_clear(&text);
        buf_printf(&text, "%s%s%s", word.text, dead ? "!" : "",
                   i + 1 < range->node_count ? "," : "");
        used += text.len;
        print_in(frame, dead ? BAD : PLAIN, buf_text(&text));
    }
    buf_done(&text);
    return used;
}

/* A range may begin or end among the reserved keys. */
static void print_key(const struct frame *frame, const char *key, const char *after) {
    if (!top_append_tuple(frame->out, key)) {
        buf_append_byte(frame->out, '"');
        top_append_key(frame->out, key);
        buf_append_byte(frame->out, '"');
    }
    buf_printf(frame->out, "%s", after);
}

/* The keys come last, so that no column depends on their width. */
static void print_state_and_keys(const struct frame *frame, const struct top_range *range) {
    const char *state = range->availability;
    if (strcmp(state, "available") != 0) {
        print_in(frame, strcmp(state, "under-replicated") == 0 ? DOUBTFUL : BAD, state);
        buf_printf(frame->out, " ");
    }
    buf_printf(frame->out, "[");
    print_key(frame, range->start, ", ");
    print_key(frame, range->end, ")\n");
}

static void print_unavailable(const struct frame *frame,
                              const struct top_availability *availability) {
    uint64_t total = availability->no_majority + availability->no_leader;
    if (total == 0) return;
    print_in(frame, BAD, "UNAVAILABLE");
    buf_printf(frame->out, ": %" PRIu64 " range%s (! marks a dead replica)\n", total,
               total == 1 ? "" : "s");
    for (size_t i = 0; i < availability->unavailable_count && i < UNAVAILABLE_SHOWN; i++) {
        const struct top_range *range = &availability->unavailable[i];
        buf_printf(frame->out, "  range %" PRIu64 " on ", range->id);
        (void)print_replicas(frame, range, true); /* nothing is aligned with them */
        buf_printf(frame->out, ": ");
        print_state_and_keys(frame, range);
    }
    if (total > UNAVAILABLE_SHOWN)
        buf_printf(frame->out, "  and %" PRIu64 " more: `flotilla admin ranges --problems`\n",
                   total - UNAVAILABLE_SHOWN);
}

static void print_findings(const struct frame *frame, const struct top_finding *findings,
                           size_t finding_count, enum tone tone, const char *sign) {
    for (size_t i = 0; i < finding_count && i < frame->style.nodes_max; i++) {
        const struct top_finding *finding = &findings[i];
        print_in(frame, tone, sign);
        if (finding->node) {
            buf_printf(frame->out, "node ");
            print_field(frame, word_of(frame, finding->node).text, " ");
        }
        print_field(frame, finding->what, ": ");
        print_field(frame, finding->advice, "\n");
    }
}

static void print_overview(const struct frame *frame, const struct top_overview *overview) {
    const struct top_load *load = &overview->load;
    bool healthy = overview->healthy;
    buf_printf(frame->out, "cluster ");
    print_field(frame, overview->cluster_id, ": ");
    print_in(frame, healthy ? GOOD : BAD, healthy ? "healthy" : "NOT HEALTHY");
    if (overview->insecure) print_in(frame, DOUBTFUL, ", INSECURE");
    buf_printf(frame->out, "\n");
    print_unavailable(frame, &overview->availability);
    print_findings(frame, overview->findings, overview->finding_count, BAD, "! ");
    print_findings(frame, overview->notes, overview->note_count, DOUBTFUL, "note: ");
    if (!overview->member_leads) return;
    buf_printf(frame->out, "nodes %s of %s alive   ranges %s   data flushed: %s   operators %s\n",
               count(overview->nodes_alive).text, count(overview->node_count).text,
               count(overview->range_count).text, flushed(overview->data_bytes).text,
               count(overview->operators).text);
    buf_printf(frame->out, "writes/s %s   reads/s %s   ", count(load->writes_per_s).text,
               count(load->reads_per_s).text);
    /* A client with its own router is not timed. */
    if (load->client_write_p99_us.known)
        buf_printf(frame->out, "clients' write p50 %s   p99 %s",
                   time_us(load->client_write_p50_us).text,
                   time_us(load->client_write_p99_us).text);
    else
        buf_printf(frame->out, "write p50 %s   p99 %s", time_us(load->write_p50_us).text,
                   time_us(load->write_p99_us).text);
    buf_printf(frame->out, "%s\n", load->nodes_missing ? "   (some nodes are missing)" : "");
}

static void print_state(const struct frame *frame, const struct top_node *node) {
    static const char *const words[] = {[PLACEMENT_CONDITION_FAILING] = "FAILING",
                                        [PLACEMENT_CONDITION_LATE] = "LATE",
                                        [PLACEMENT_CONDITION_DOWN] = "DOWN"};
    enum placement_node_condition condition =
        placement_node_condition((struct placement_node_signs){
            .alive = node->alive, .down = node->down, .has_problem = node->problem[0] != '\0'});
    const char *state = node->state;
    enum tone tone = strcmp(state, "up") == 0 ? GOOD : DOUBTFUL;
    if (condition != PLACEMENT_CONDITION_SERVING) {
        tone = BAD;
        state = words[condition];
    }
    print_in(frame, tone, state);
    pad(frame, strlen(state), 8);
}

static void print_nodes(const struct frame *frame, const struct top_nodes *answer) {
    size_t shown = min_u64(answer->count, frame->style.nodes_max);
    top_print_heading(frame->out, frame->style.colour,
                      "NODE STATE   LEADS WRITES/S READS/S    P99  CPU MEMORY   FREE NAME");
    for (size_t i = 0; i < shown; i++) {
        const struct top_node *node = &answer->nodes[i];
        const struct top_activity *activity = &node->activity;
        buf_printf(frame->out, "%4" PRIu64 " ", node->id);
        print_state(frame, node);
        buf_printf(frame->out, "%5s %8s %7s %6s %4s %6s %6s ", count(node->leaders).text,
                   count(activity->writes_per_s).text, count(activity->reads_per_s).text,
                   time_us(activity->write_p99_us).text, percent(activity->processors).text,
                   bytes(activity->memory_bytes).text, bytes(node->disk_free_bytes).text);
        print_field(frame, node->name, "\n");
    }
    if (shown < answer->total)
        buf_printf(frame->out, "and %" PRIu64 " more: `flotilla admin nodes`\n",
                   answer->total - shown);
}

static struct placement_node_word leader_of(const struct frame *frame,
                                            const struct top_range *range) {
    return placement_narrow_word(range->leader_node, word_of(frame, range->leader_node));
}

struct range_columns {
    size_t leader, replicas;
    bool by_name; /* of the replicas */
};

static struct range_columns measure_ranges(const struct frame *frame,
                                           const struct top_ranges *answer, bool by_name) {
    struct range_columns columns = {strlen("LEADER"), REPLICAS_COLUMNS, by_name};
    struct buf scratch = {0};
    const struct frame trial = {.out = &scratch, .overview = frame->overview};
    for (size_t i = 0; i < answer->count; i++) {
        const struct top_range *range = &answer->ranges[i];
        columns.leader = max_u64(columns.leader, strlen(leader_of(frame, range).text));
        columns.replicas = max_u64(columns.replicas, print_replicas(&trial, range, by_name));
    }
    buf_done(&scratch);
    return columns;
}

static size_t print_leader(const struct frame *frame, const struct top_range *range) {
    if (range->leader_node == 0) {
        print_in(frame, BAD, "NONE");
        return strlen("NONE");
    }
    const struct placement_node_word leader = leader_of(frame, range);
    print_field(frame, leader.text, "");
    return strlen(leader.text);
}

static void print_ranges(const struct frame *frame, const struct top_ranges *answer) {
    struct range_columns columns = measure_ranges(frame, answer, true);
    if (columns.replicas > PLACEMENT_NAMES_COLUMNS_MAX)
        columns = measure_ranges(frame, answer, false);
    struct buf heading = {0};
    buf_printf(&heading, " RANGE %-*s WRITES/S READS/S FLUSHED %-*s KEYS (HOTTEST FIRST)",
               (int)columns.leader, "LEADER", (int)columns.replicas,
               columns.by_name ? "REPLICAS" : "NODE IDS");
    top_print_heading(frame->out, frame->style.colour, buf_text(&heading));
    buf_done(&heading);
    for (size_t i = 0; i < answer->count; i++) {
        const struct top_range *range = &answer->ranges[i];
        buf_printf(frame->out, "%6" PRIu64 " ", range->id);
        pad(frame, print_leader(frame, range), columns.leader);
        buf_printf(frame->out, " %8s %7s %7s ", count(range->writes_per_s).text,
                   count(range->reads_per_s).text, flushed(range->bytes).text);
        pad(frame, print_replicas(frame, range, columns.by_name), columns.replicas);
        buf_printf(frame->out, " ");
        print_state_and_keys(frame, range);
    }
}

static void print_contention(const struct frame *frame, const struct top_contention *contention) {
    const bool colour = frame->style.colour;
    if (contention->blocker_count > 0) top_print_heading(frame->out, colour, "WAITS LOCKED KEYS");
    for (size_t i = 0; i < contention->blocker_count && i < KEYS_SHOWN; i++) {
        buf_printf(frame->out, "%5" PRIu64 " ", contention->blockers[i].waiting);
        top_append_key(frame->out, contention->blockers[i].key);
        buf_printf(frame->out, "\n");
    }
    const struct top_key_list list = {
        .keys_max = KEYS_SHOWN, .brief = true, .counted = TOP_CONFLICTS, .colour = colour};
    top_print_keys(&contention->conflicts, list, frame->out);
}

void top_print_frame(const struct top_figures *figures, struct top_style style, struct buf *out) {
    const struct frame frame = {out, style, &figures->overview};
    print_overview(&frame, &figures->overview);
    if (figures->nodes.known) print_nodes(&frame, &figures->nodes);
    top_print_keys(
        &figures->heat_map,
        (struct top_key_list){.keys_max = KEYS_SHOWN, .brief = true, .colour = style.colour}, out);
    print_contention(&frame, &figures->contention);
    if (figures->ranges.known) print_ranges(&frame, &figures->ranges);
}
