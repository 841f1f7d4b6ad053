/* Who loads a server, and the limits on that. A *tenant* is a user, or else a client's host.
 *
 * A limit is a rate at this server. A tenant that has asked for less may save up one second of it.
 * A request passes once the earlier ones are paid for, so none is too large to pass.
 *
 * Times are of one monotonic clock, and handed in. Threads: any. */
#ifndef FLOTILLA_BASE_RESOURCES_TENANTS_H
#define FLOTILLA_BASE_RESOURCES_TENANTS_H

#include "base/access/access.h"
#include "base/resources/account.h"

#define TENANT_NAME_BYTES_MAX 64U
/* Rates are means over one or two of these spans. */
#define TENANT_SPAN_US 5000000U
/* Of those without an open call or stream, so many are remembered. */
#define TENANTS_IDLE_MAX 1024U

struct tenant;
struct tenants;

struct tenant_request {
    uint64_t bytes, now_us;
    uint64_t wait_us_max; /* a request that would wait longer is refused, and costs nothing */
};

struct tenant_delay {
    uint64_t wait_us; /* 0: none, and the rest is not set */
    uint64_t limit;   /* per second */
    const char *unit; /* static: "requests" or "bytes" */
};

struct tenant_load {
    char name[TENANT_NAME_BYTES_MAX + 1];
    uint64_t requests_per_s, bytes_per_s;
    uint64_t limited_per_s; /* requests that waited for its limit, or were refused */
};

struct tenants *tenants_new(void);
void tenants_free(struct tenants *tenants); /* all have left */
/* The limits are those of this policy from now on. Takes a reference. */
void tenants_set_policy(struct tenants *tenants, struct access_policy *policy);
/* Fills in the busiest, in descending order, and returns how many. */
size_t tenants_busiest(struct tenants *tenants, uint64_t now_us, struct tenant_load *ret_loads,
                       size_t count_max);
/* The order of loads: a request counts as much as 4 KiB. */
uint64_t tenant_load_weight(const struct tenant_load *load);

/* A longer name is cut. The tenant lives until it has been left as often as joined. */
struct tenant *tenant_join(struct tenants *tenants, struct slice name);
void tenant_leave(struct tenant *tenant); /* NULL is fine */
struct tenant_delay tenant_admit(struct tenant *tenant, const struct tenant_request *request);
/* The bytes of an answer, for which later requests wait. */
void tenant_charge(struct tenant *tenant, uint64_t bytes, uint64_t now_us);

/* ---- of accounts (account.c) ---- */

/* Accounts of one party are one tenant of admission (router/admission/queue.h). */
struct account_party {
    uint32_t hash;
    bool is_connection; /* and not a user or a host */
};

struct tenants *client_share_tenants(const struct client_share *share); /* borrowed */
/* Once, before the account is shared. */
void account_identify(struct account *account, struct slice tenant, struct account_party party);
struct tenant *account_tenant(const struct account *account); /* NULL: none, or no account */
struct account_party account_party(const struct account *account);

#endif
