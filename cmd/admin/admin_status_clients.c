/* Who loads the cluster most, summed over what the nodes say of their own clients.
 *
 * JSON: busiest_clients: [{name, requests_per_s, bytes_per_s, limited_per_s}], the busiest first,
 * of each node that answers and of the cluster. A name is a user's, or "host ADDRESS". */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/memory.h"
#include "cmd/admin/admin.h"
#include "cmd/admin/admin_ask.h"

#define LIST "busiest_clients"
#define SHOWN_MAX 3U

static void add_loads(cJSON *object, const struct tenant_load *loads, size_t count) {
    cJSON *list = json_add_array(object, LIST);
    for (size_t i = 0; i < count; i++) {
        cJSON *item = json_add_object(list, NULL);
        json_add_escaped(item, "name", slice_from_text(loads[i].name));
        json_add_u64(item, "requests_per_s", loads[i].requests_per_s);
        json_add_u64(item, "bytes_per_s", loads[i].bytes_per_s);
        json_add_u64(item, "limited_per_s", loads[i].limited_per_s);
    }
}

void admin_add_clients(cJSON *object, const struct rpc_node_status *node) {
    add_loads(object, node->clients, node->client_count);
}

struct sums {
    struct tenant_load *loads;
    size_t count, cap;
};

static void add_to_sums(struct sums *sums, cJSON *item) {
    struct tenant_load fresh = {0};
    (void)snprintf(fresh.name, sizeof(fresh.name), "%s", admin_text(item, "name")); /* or cut */
    size_t at = 0;
    while (at < sums->count && strcmp(sums->loads[at].name, fresh.name) != 0)
        at++;
    if (at == sums->count) {
        MEMORY_RESERVE(sums->loads, sums->cap, at + 1);
        sums->loads[sums->count++] = fresh;
    }
    sums->loads[at].requests_per_s += admin_number(item, "requests_per_s");
    sums->loads[at].bytes_per_s += admin_number(item, "bytes_per_s");
    sums->loads[at].limited_per_s += admin_number(item, "limited_per_s");
}

static int busier_first(const void *a, const void *b) {
    uint64_t first = tenant_load_weight(a), second = tenant_load_weight(b);
    return (first < second) - (first > second);
}

void admin_sum_clients(cJSON *status, struct buf *lines) {
    struct sums sums = {0};
    cJSON *node, *item;
    cJSON_ArrayForEach(node, admin_item(status, "nodes")) {
        cJSON_ArrayForEach(item, admin_item(node, LIST)) add_to_sums(&sums, item);
    }
    if (sums.count > 1) qsort(sums.loads, sums.count, sizeof(*sums.loads), busier_first);
    add_loads(status, sums.loads, sums.count);
    for (size_t i = 0; i < sums.count && i < SHOWN_MAX; i++) {
        const struct tenant_load *load = &sums.loads[i];
        if (load->requests_per_s + load->limited_per_s + (load->bytes_per_s >> 10) == 0) break;
        buf_printf(lines, "%s  %s: %" PRIu64 " requests/s, %" PRIu64 " KiB/s%s\n",
                   i == 0 ? "busiest clients of the nodes:\n" : "", load->name,
                   load->requests_per_s, load->bytes_per_s >> 10,
                   load->limited_per_s > 0 ? ", at its limit" : "");
    }
    memory_free(sums.loads);
}
