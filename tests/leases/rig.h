/* Three real stores with three ranges, on virtual time. One real router serves the test, and
 * another the reapers of all nodes. Keys up to "r" lie in range 1, and the reserved ones in
 * range 3. */
#ifndef FLOTILLA_TESTS_LEASES_RIG_H
#define FLOTILLA_TESTS_LEASES_RIG_H

#include <criterion/criterion.h>

#include "base/containers/list.h"
#include "leases/reaper.h"
#include "tests/range/harness/cluster.h"

#define RIG_NODES 3U
#define RIG_LAST_RANGE 3U
#define S(text) slice_from_text(text)

struct rig_router {
    struct lease_env env;
    bool lacks_map;
    bool delays_writes; /* set by the test; they arrive when it is cleared */
    uint64_t write_us;  /* set by the test; each write travels so long */
    struct list_node delayed;
    uint64_t prompt_range; /* set by the test; its delayed writes arrive all the same */
    uint64_t silent_range; /* set by the test; requests to it are lost */
    uint32_t requests, writes, prewrites;
};

extern struct rig {
    struct cluster *cluster;
    struct rig_router client, reaping;
    struct lease_reaper *reapers[RIG_NODES];
    uint64_t turn_us[RIG_NODES];
    struct arena arena;
} rig;

/* Lives until rig_done. */
struct answer {
    bool done;
    struct lease_reply reply; /* its pointers have expired */
    struct lease_info first;  /* of a list */
    enum txn_result outcome;
    uint32_t rows;
    const char *value;
};

void rig_start(uint64_t seed);
void rig_start_at(uint64_t seed, uint32_t cluster_version);
void rig_done(void);
void rig_run_ms(uint64_t ms);
void rig_fill(struct rig_router *side); /* for a minute, with reads of the silenced range 2 */
struct answer *rig_submit(struct lease_request request);
struct answer *rig_await(struct answer *answer);     /* with any code */
enum lease_result rig_result(struct answer *answer); /* awaits OK */
#define SUBMIT(...) rig_submit((struct lease_request){.op = LEASE_##__VA_ARGS__})
#define ASK(...) rig_await(SUBMIT(__VA_ARGS__))
#define EXPECT(result, ...) cr_assert_eq(rig_result(SUBMIT(__VA_ARGS__)), LEASE_##result)

enum txn_result rig_write(struct txn_op *ops, uint32_t count); /* attaches to leases */
enum txn_result rig_put(const char *key, const char *value, int64_t lease);
const char *rig_get(const char *key); /* "": absent */
uint32_t rig_rows(void);              /* reserved ones too, except stretches */

#endif
