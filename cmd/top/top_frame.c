#include <inttypes.h>
#include <stdio.h>

#include "base/telemetry/key_counts.h"
#include "cmd/admin/admin_ask.h"
#include "cmd/top/top.h"

#define KEYS_SHOWN 3
#define OWN_ROWS "(idempotency keys, leases and holds)"
#define UNAVAILABLE_SHOWN 3
#define REPLICAS_COLUMNS 9

enum tone { PLAIN, HEADING, GOOD, DOUBTFUL, BAD };

struct frame {
    struct buf *out;
    struct top_style style;
};

struct cell {
    char text[24];
};

static void set_tone(const struct frame *frame, enum tone tone) {
    static const char *const codes[] = {
        [PLAIN] = "0", [HEADING] = "7", [GOOD] = "32", [DOUBTFUL] = "33", [BAD] = "1;31"};
    if (frame->style.colour) buf_printf(frame->out, "\033[%sm", codes[tone]);
}

static void print_in(const struct frame *frame, enum tone tone, const char *text) {
    set_tone(frame, tone);
    top_append_text(frame->out, text);
    set_tone(frame, PLAIN);
}

/* Every text of the cluster goes through here or through print_in. */
static void print_field(const struct frame *frame, const cJSON *object, const char *name,
                        const char *after) {
    top_append_text(frame->out, admin_text(object, name));
    buf_printf(frame->out, "%s", after);
}

static void print_heading(const struct frame *frame, const char *text) {
    buf_printf(frame->out, "\n");
    print_in(frame, HEADING, text);
    buf_printf(frame->out, "\n");
}

/* ---- figures; one that is not known is a dash ---- */

/* In the largest of the `units` that leaves at least 1; each is 1000 of the one before. */
static struct cell scaled(const cJSON *number, const char *const *units) {
    struct cell cell = {"-"};
    if (!cJSON_IsNumber(number)) return cell;
    double value = number->valuedouble;
    size_t unit = 0;
    for (; value >= 999.5 && units[unit + 1]; unit++)
        value /= 1000;
    int decimals = unit > 0 && value < 99.95;
    (void)snprintf(cell.text, sizeof(cell.text), "%.*f%s", decimals, value, units[unit]); /* cuts */
    return cell;
}

static struct cell count(const cJSON *object, const char *name) {
    return scaled(admin_item(object, name), (const char *const[]){"", "k", "M", NULL});
}

static struct cell bytes(const cJSON *object, const char *name) {
    return scaled(admin_item(object, name),
                  (const char *const[]){"B", "kB", "MB", "GB", "TB", "PB", NULL});
}

/* Before a size is measured, "0B" would read as no data. */
static struct cell flushed(const cJSON *object, const char *name) {
    if (admin_item(object, name) && admin_number(object, name) == 0)
        return (struct cell){"not yet"};
    return bytes(object, name);
}

static struct cell time_us(const cJSON *object, const char *name) {
    return scaled(admin_item(object, name), (const char *const[]){"us", "ms", "s", NULL});
}

static struct cell percent(const cJSON *object, const char *name) {
    struct cell cell = {"-"};
    const cJSON *share = admin_item(object, name);
    if (cJSON_IsNumber(share))
        (void)snprintf(cell.text, sizeof(cell.text), "%.0f%%", 100 * share->valuedouble); /* cuts */
    return cell;
}

/* ---- parts ---- */

static void pad(const struct frame *frame, size_t used, size_t columns) {
    if (used < columns) buf_printf(frame->out, "%*s", (int)(columns - used), "");
}

/* As 1,2!,3, where the replica on node 2 is dead. Returns the columns that it has used. */
static size_t print_replicas(const struct frame *frame, const cJSON *range) {
    const cJSON *node;
    struct buf text = {0};
    size_t used = 0;
    int at = 0;
    cJSON_ArrayForEach(node, admin_item(range, "nodes")) {
        bool dead = cJSON_IsFalse(cJSON_GetArrayItem(admin_item(range, "live"), at++));
        buf_clear(&text);
        buf_printf(&text, "%.0f%s%s", node->valuedouble, dead ? "!" : "", node->next ? "," : "");
        used += text.len;
        print_in(frame, dead ? BAD : PLAIN, buf_text(&text));
    }
    buf_done(&text);
    return used;
}

/* The heat map cuts long keys, so all reserved ones (txn/reserved.h) count as one run of 0xff. */
static bool is_reserved(const char *escaped) {
    static const char byte[] = "\\xff";
    size_t count = 0;
    for (; strncmp(escaped, byte, strlen(byte)) == 0; escaped += strlen(byte))
        count++;
    return count >= KEY_COUNT_BYTES_MAX;
}

/* A range may begin or end among the reserved keys. */
static void print_key(const struct frame *frame, const cJSON *object, const char *name,
                      const char *after) {
    const char *key = admin_text(object, name);
    top_append_text(frame->out, is_reserved(key) ? OWN_ROWS : key);
    buf_printf(frame->out, "%s", after);
}

/* The keys come last, so that no column depends on their width. An older member tells no state. */
static void print_state_and_keys(const struct frame *frame, const cJSON *range) {
    const char *state = admin_text(range, "availability");
    if (admin_item(range, "availability") && strcmp(state, "available") != 0) {
        print_in(frame, strcmp(state, "under-replicated") == 0 ? DOUBTFUL : BAD, state);
        buf_printf(frame->out, " ");
    }
    buf_printf(frame->out, "[\"");
    print_key(frame, range, "start", "\", \"");
    print_key(frame, range, "end", "\")\n");
}

static void print_unavailable(const struct frame *frame, const cJSON *availability) {
    uint64_t total =
        admin_number(availability, "no_majority") + admin_number(availability, "no_leader");
    if (total == 0) return;
    print_in(frame, BAD, "UNAVAILABLE");
    buf_printf(frame->out, ": %" PRIu64 " range%s (! marks a dead replica)\n", total,
               total == 1 ? "" : "s");
    for (int i = 0; i < UNAVAILABLE_SHOWN; i++) {
        const cJSON *range = cJSON_GetArrayItem(admin_item(availability, "unavailable"), i);
        if (!range) break;
        buf_printf(frame->out, "  range %" PRIu64 " on ", admin_number(range, "id"));
        (void)print_replicas(frame, range); /* nothing is aligned with them */
        buf_printf(frame->out, ": ");
        print_state_and_keys(frame, range);
    }
    if (total > UNAVAILABLE_SHOWN)
        buf_printf(frame->out, "  and %" PRIu64 " more: `flotilla admin ranges --problems`\n",
                   total - UNAVAILABLE_SHOWN);
}

static void print_findings(const struct frame *frame, const cJSON *findings, enum tone tone,
                           const char *sign) {
    const cJSON *finding;
    uint32_t shown = 0;
    cJSON_ArrayForEach(finding, findings) {
        if (shown++ == frame->style.nodes_max) break;
        print_in(frame, tone, sign);
        if (admin_number(finding, "node"))
            buf_printf(frame->out, "node %" PRIu64 " ", admin_number(finding, "node"));
        print_field(frame, finding, "what", ": ");
        print_field(frame, finding, "advice", "\n");
    }
}

static void print_overview(const struct frame *frame, const cJSON *overview) {
    const cJSON *load = admin_item(overview, "load");
    bool healthy = cJSON_IsTrue(admin_item(overview, "healthy"));
    buf_printf(frame->out, "cluster ");
    print_field(frame, overview, "cluster_id", ": ");
    print_in(frame, healthy ? GOOD : BAD, healthy ? "healthy" : "NOT HEALTHY");
    if (cJSON_IsTrue(admin_item(overview, "insecure"))) print_in(frame, DOUBTFUL, ", INSECURE");
    buf_printf(frame->out, "\n");
    print_unavailable(frame, admin_item(overview, "availability"));
    print_findings(frame, admin_item(overview, "findings"), BAD, "! ");
    print_findings(frame, admin_item(overview, "notes"), DOUBTFUL, "note: ");
    if (!cJSON_IsTrue(admin_item(overview, "member_leads"))) return;
    buf_printf(frame->out, "nodes %s of %s alive   ranges %s   data flushed: %s   operators %s\n",
               count(overview, "nodes_alive").text, count(overview, "node_count").text,
               count(overview, "range_count").text, flushed(overview, "data_bytes").text,
               count(overview, "operators").text);
    buf_printf(frame->out, "writes/s %s   reads/s %s   write p50 %s   p99 %s%s\n",
               count(load, "writes_per_s").text, count(load, "reads_per_s").text,
               time_us(load, "write_p50_us").text, time_us(load, "write_p99_us").text,
               admin_number(load, "nodes_missing") ? "   (some nodes are missing)" : "");
}

static void print_state(const struct frame *frame, const cJSON *node) {
    const char *state = admin_text(node, "state");
    enum tone tone = strcmp(state, "up") == 0 ? GOOD : DOUBTFUL;
    if (!cJSON_IsTrue(admin_item(node, "alive"))) {
        tone = BAD;
        state = cJSON_IsTrue(admin_item(node, "down")) ? "DOWN" : "LATE";
    } else if (admin_item(node, "problem")) {
        tone = BAD;
        state = "FAILING";
    }
    print_in(frame, tone, state);
    pad(frame, strlen(state), 8);
}

static void print_nodes(const struct frame *frame, const cJSON *answer) {
    const cJSON *node;
    uint32_t shown = 0;
    print_heading(frame, "NODE STATE   LEADS WRITES/S READS/S    P99  CPU MEMORY   FREE NAME    "
                         "          ");
    cJSON_ArrayForEach(node, admin_item(answer, "nodes")) {
        if (shown == frame->style.nodes_max) break;
        const cJSON *activity = admin_item(node, "activity");
        buf_printf(frame->out, "%4" PRIu64 " ", admin_number(node, "id"));
        print_state(frame, node);
        buf_printf(frame->out, "%5s %8s %7s %6s %4s %6s %6s ", count(node, "leaders").text,
                   count(activity, "writes_per_s").text, count(activity, "reads_per_s").text,
                   time_us(activity, "write_p99_us").text, percent(activity, "processors").text,
                   bytes(activity, "memory_bytes").text, bytes(node, "disk_free_bytes").text);
        print_field(frame, node, "name", "\n");
        shown++;
    }
    if (shown < admin_number(answer, "total"))
        buf_printf(frame->out, "and %" PRIu64 " more: `flotilla admin nodes`\n",
                   admin_number(answer, "total") - shown);
}

static void print_keys(const struct frame *frame, const cJSON *heat_map) {
    double total = (double)admin_number(heat_map, "operations");
    bool restricted = cJSON_IsTrue(admin_item(heat_map, "restricted"));
    if (total == 0) return;
    struct buf heading = {0};
    buf_printf(&heading, "%-80s",
               restricted ? "SHARE MOST WRITTEN KEYS THAT YOU MAY READ, LAST 30 S"
                          : "SHARE MOST WRITTEN KEYS, LAST 30 S");
    print_heading(frame, (const char *)heading.data);
    buf_done(&heading);
    for (int i = 0; i < KEYS_SHOWN; i++) {
        const cJSON *key = cJSON_GetArrayItem(admin_item(heat_map, "hottest"), i);
        if (!key) break;
        buf_printf(frame->out, "%4.0f%% ", 100 * (double)admin_number(key, "operations") / total);
        print_key(frame, key, "key", "\n");
    }
}

static void print_ranges(const struct frame *frame, const cJSON *answer) {
    const cJSON *range;
    print_heading(
        frame, " RANGE LEADER WRITES/S READS/S FLUSHED REPLICAS  KEYS (HOTTEST FIRST)           ");
    cJSON_ArrayForEach(range, admin_item(answer, "ranges")) {
        buf_printf(frame->out, "%6" PRIu64 " ", admin_number(range, "id"));
        if (admin_number(range, "leader_node"))
            buf_printf(frame->out, "%6" PRIu64, admin_number(range, "leader_node"));
        else
            print_in(frame, BAD, "  NONE");
        buf_printf(frame->out, " %8s %7s %7s ", count(range, "writes_per_s").text,
                   count(range, "reads_per_s").text, flushed(range, "bytes").text);
        pad(frame, print_replicas(frame, range), REPLICAS_COLUMNS);
        buf_printf(frame->out, " ");
        print_state_and_keys(frame, range);
    }
}

void top_print_frame(const cJSON *figures, struct top_style style, struct buf *out) {
    const struct frame frame = {out, style};
    print_overview(&frame, admin_item(figures, "overview"));
    if (admin_item(figures, "nodes")) print_nodes(&frame, admin_item(figures, "nodes"));
    print_keys(&frame, admin_item(figures, "heat_map"));
    if (admin_item(figures, "ranges")) print_ranges(&frame, admin_item(figures, "ranges"));
}
