#include "base/resources/tenants.h"

#include "base/access/access_limits.h"
#include "base/containers/hashmap.h"
#include "base/containers/list.h"
#include "base/memory.h"
#include "base/mutex.h"
#include "base/numbers.h"

#define SECOND_US UINT64_C(1000000)
#define SECOND_NS UINT64_C(1000000000)
#define BYTES_PER_REQUEST 4096U

struct tally {
    uint64_t requests, bytes, limited;
};

/* The generic cell rate algorithm: what was taken is paid for at `paid_ns`. */
struct meter {
    uint64_t per_s; /* 0: no limit */
    uint64_t paid_ns;
};

struct tenant {
    struct tenants *tenants;
    char name[TENANT_NAME_BYTES_MAX + 1];
    /* ---- under the table's mutex ---- */
    struct bytesmap_node by_name;
    struct list_node in_idle;
    size_t joined;
    /* ---- under its own, which is taken second ---- */
    pthread_mutex_t mutex;
    struct meter requests, bytes;
    struct tally before, current;
    uint64_t before_us, current_us; /* when each began; 0: nothing was counted yet */
};

struct tenants {
    pthread_mutex_t mutex;
    struct bytesmap by_name;
    struct list_node idle; /* the longest idle first */
    size_t idle_count;
    struct access_policy *policy; /* counted, or NULL */
};

/* ---- limits ---- */

/* A debt was counted at the old rate, so a new limit forgives it. */
static void meter_set(struct meter *meter, uint64_t per_s) {
    if (meter->per_s != per_s) *meter = (struct meter){.per_s = per_s};
}

static uint64_t meter_wait_us(const struct meter *meter, uint64_t now_us) {
    uint64_t paid_us = meter->paid_ns / 1000;
    return paid_us > now_us + SECOND_US ? paid_us - now_us - SECOND_US : 0;
}

static void meter_take(struct meter *meter, uint64_t amount, uint64_t now_us) {
    if (meter->per_s == 0) return;
    meter->paid_ns = max_u64(meter->paid_ns, now_us * 1000) + amount * SECOND_NS / meter->per_s;
}

static void follow_policy(struct tenant *tenant) {
    struct access_limits limits = access_limits_of(tenant->tenants->policy, tenant->by_name.key);
    mutex_lock(&tenant->mutex);
    meter_set(&tenant->requests, limits.requests_per_s);
    meter_set(&tenant->bytes, limits.bytes_per_s);
    mutex_unlock(&tenant->mutex);
}

/* ---- the table ---- */

struct tenants *tenants_new(void) {
    struct tenants *tenants = MEMORY_NEW(struct tenants);
    ASSERT(pthread_mutex_init(&tenants->mutex, NULL) == 0);
    list_init(&tenants->idle);
    return tenants;
}

static void forget_idle(struct tenants *tenants, size_t kept) {
    for (; tenants->idle_count > kept; tenants->idle_count--) {
        struct tenant *tenant =
            CONTAINER_OF(list_pop_front(&tenants->idle), struct tenant, in_idle);
        ASSERT(bytesmap_remove(&tenants->by_name, tenant->by_name.key));
        ASSERT(pthread_mutex_destroy(&tenant->mutex) == 0);
        memory_free(tenant);
    }
}

void tenants_free(struct tenants *tenants) {
    forget_idle(tenants, 0);
    ASSERT_CMP(tenants->by_name.count, ==, 0);
    ASSERT(pthread_mutex_destroy(&tenants->mutex) == 0);
    bytesmap_done(&tenants->by_name);
    access_policy_unref(tenants->policy);
    memory_free(tenants);
}

void tenants_set_policy(struct tenants *tenants, struct access_policy *policy) {
    mutex_lock(&tenants->mutex);
    struct access_policy *before = tenants->policy;
    tenants->policy = access_policy_ref(policy);
    for (struct bytesmap_node *at = NULL; (at = bytesmap_next(&tenants->by_name, at)) != NULL;)
        follow_policy(CONTAINER_OF(at, struct tenant, by_name));
    mutex_unlock(&tenants->mutex);
    access_policy_unref(before);
}

static struct tenant *tenant_new(struct tenants *tenants, struct slice name) {
    struct tenant *tenant = MEMORY_NEW(struct tenant);
    tenant->tenants = tenants;
    memcpy(tenant->name, name.data, name.len);
    ASSERT(pthread_mutex_init(&tenant->mutex, NULL) == 0);
    list_init(&tenant->in_idle);
    bytesmap_put(&tenants->by_name, &tenant->by_name, slice_make(tenant->name, name.len));
    follow_policy(tenant);
    return tenant;
}

struct tenant *tenant_join(struct tenants *tenants, struct slice name) {
    ASSERT_CMP(name.len, >, 0);
    name.len = min_u64(name.len, TENANT_NAME_BYTES_MAX);
    mutex_lock(&tenants->mutex);
    struct bytesmap_node *node = bytesmap_get(&tenants->by_name, name);
    struct tenant *tenant =
        node ? CONTAINER_OF(node, struct tenant, by_name) : tenant_new(tenants, name);
    if (tenant->joined++ == 0 && node) {
        list_remove(&tenant->in_idle);
        tenants->idle_count--;
    }
    mutex_unlock(&tenants->mutex);
    return tenant;
}

void tenant_leave(struct tenant *tenant) {
    if (!tenant) return;
    struct tenants *tenants = tenant->tenants;
    mutex_lock(&tenants->mutex);
    if (--tenant->joined == 0) {
        list_push_back(&tenants->idle, &tenant->in_idle);
        tenants->idle_count++;
        forget_idle(tenants, TENANTS_IDLE_MAX);
    }
    mutex_unlock(&tenants->mutex);
}

/* ---- load ---- */

static struct tally *tally_at(struct tenant *tenant, uint64_t now_us) {
    if (tenant->current_us > 0 && now_us < tenant->current_us + TENANT_SPAN_US)
        return &tenant->current;
    bool adjoins = tenant->current_us > 0 && now_us < tenant->current_us + 2 * TENANT_SPAN_US;
    tenant->before = adjoins ? tenant->current : (struct tally){0};
    tenant->before_us = adjoins ? tenant->current_us : now_us;
    tenant->current = (struct tally){0};
    tenant->current_us = adjoins ? tenant->current_us + TENANT_SPAN_US : now_us;
    return &tenant->current;
}

struct tenant_delay tenant_admit(struct tenant *tenant, const struct tenant_request *request) {
    uint64_t now_us = request->now_us;
    mutex_lock(&tenant->mutex);
    struct tenant_delay delay = {meter_wait_us(&tenant->requests, now_us), tenant->requests.per_s,
                                 "requests"};
    uint64_t for_bytes_us = meter_wait_us(&tenant->bytes, now_us);
    if (for_bytes_us > delay.wait_us)
        delay = (struct tenant_delay){for_bytes_us, tenant->bytes.per_s, "bytes"};
    struct tally *tally = tally_at(tenant, now_us);
    tally->limited += delay.wait_us > 0;
    if (delay.wait_us <= request->wait_us_max) {
        meter_take(&tenant->requests, 1, now_us);
        meter_take(&tenant->bytes, request->bytes, now_us);
        tally->requests++;
        tally->bytes += request->bytes;
    }
    mutex_unlock(&tenant->mutex);
    return delay;
}

void tenant_charge(struct tenant *tenant, uint64_t bytes, uint64_t now_us) {
    mutex_lock(&tenant->mutex);
    meter_take(&tenant->bytes, bytes, now_us);
    tally_at(tenant, now_us)->bytes += bytes;
    mutex_unlock(&tenant->mutex);
}

/* Another thread's time may be a little ahead of `now_us`. */
static struct tenant_load load_of(struct tenant *tenant, uint64_t now_us) {
    struct tenant_load load;
    memcpy(load.name, tenant->name, sizeof(load.name));
    mutex_lock(&tenant->mutex);
    const struct tally *current = tally_at(tenant, now_us), *before = &tenant->before;
    uint64_t span_us = now_us - min_u64(now_us, tenant->before_us);
    if (span_us < SECOND_US) span_us = SECOND_US;
    load.requests_per_s = (before->requests + current->requests) * SECOND_US / span_us;
    load.bytes_per_s = (before->bytes + current->bytes) * SECOND_US / span_us;
    load.limited_per_s = (before->limited + current->limited) * SECOND_US / span_us;
    mutex_unlock(&tenant->mutex);
    return load;
}

uint64_t tenant_load_weight(const struct tenant_load *load) {
    return load->requests_per_s * BYTES_PER_REQUEST + load->bytes_per_s;
}

size_t tenants_busiest(struct tenants *tenants, uint64_t now_us, struct tenant_load *ret_loads,
                       size_t count_max) {
    size_t count = 0;
    mutex_lock(&tenants->mutex);
    for (struct bytesmap_node *at = NULL; (at = bytesmap_next(&tenants->by_name, at)) != NULL;) {
        const struct tenant_load load = load_of(CONTAINER_OF(at, struct tenant, by_name), now_us);
        uint64_t weight = tenant_load_weight(&load);
        if (weight == 0 && load.limited_per_s == 0) continue;
        size_t place = count;
        for (; place > 0 && tenant_load_weight(&ret_loads[place - 1]) < weight; place--)
            if (place < count_max) ret_loads[place] = ret_loads[place - 1];
        if (place < count_max) ret_loads[place] = load;
        if (count < count_max) count++;
    }
    mutex_unlock(&tenants->mutex);
    return count;
}
