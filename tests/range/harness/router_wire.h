/* A real router whose peers the test plays: it sees each decoded request, and chooses the reply
 * and the time. After every step the router is flushed, and its invariants and accounts are
 * checked. Whatever is returned here lives until wire_done. */
#ifndef FLOTILLA_TESTS_ROUTER_WIRE_H
#define FLOTILLA_TESTS_ROUTER_WIRE_H

#include <criterion/criterion.h>

#include "router/coordinator/internal.h"
#include "router/core/routes.h"
#include "router/entry.h"

#define WIRE_NODES 4
#define WIRE_SENT_MAX 8192
#define MS UINT64_C(1000)
#define S(text) slice_from_text(text)

struct sent {
    uint64_t node_id;
    struct range_request request;
};

/* What a client was told. */
struct result {
    bool done;
    struct router_reply reply; /* its pointers have expired */
    const char *text;          /* or the key to resume at */
    const char *keys, *values; /* the first byte of each row's */
    uint64_t range_id;         /* SPLIT, MERGE */
    enum txn_result outcome;
};

extern struct wire {
    struct router *router;
    struct arena arena;
    uint64_t now_us;
    /* ---- set by the test ---- */
    uint64_t timeout_us; /* of calls from now on; 0: the router's default */
    uint64_t as_of;      /* of dated replies; 70 at first */
    bool unflushed;      /* steps do not flush */
    enum status send_status[WIRE_NODES + 1];
    /* ---- seen ---- */
    struct sent *sent[WIRE_SENT_MAX];
    uint32_t sent_count, taken, unanswered, refreshes;
    struct router_lack lack; /* the last one */
} wire;

/* Ranges 1 [, g), 2 [g, p) and 3 [p, ) of epoch {5, 5} are cached, on nodes 1 to 3; 1 leads.
 * Both end the router before, if there is one. */
void wire_start(void);
void wire_restart_empty(struct router_config config);
void wire_done(void);
void wire_step(void);
void wire_pass(uint64_t us);
uint64_t wire_await(void); /* passes time until a request is there; returns how much, us */
void wire_down(uint64_t node_id);
void wire_up(uint64_t node_id);
struct slice wire_bytes(char byte, size_t len);

struct range_descriptor *wire_range(uint64_t id, const char *start, const char *end,
                                    uint64_t span_version);
void wire_map(const struct range_descriptor *range, uint64_t leader_node);
struct route *wire_route(uint64_t range_id);
void wire_forget(uint64_t range_id);

/* ---- clients; each letter of `keys` is a key ---- */
struct slice *wire_keys(const char *keys);
struct result *wire_submit(struct router_request request);
struct result *wire_call(enum router_op op); /* a valid one, for range 1 */
struct result *wire_get(const char *keys);
struct result *wire_put(const char *keys, const char *request_id);
struct result *wire_phase(enum txn_phase phase); /* a part of a transaction, for range 1 */
#define SUBMIT(...) wire_submit((struct router_request){__VA_ARGS__})
#define GET(letters, ...)                                                                  \
    SUBMIT(.op = ROUTER_GET, .keys = wire_keys(letters), .key_count = sizeof(letters) - 1, \
           __VA_ARGS__)
#define ENDED(result, code, words) wire_ended(result, ROUTER_##code, words, __LINE__)
void wire_ended(const struct result *result, enum router_code code, const char *words, int line);

/* ---- nodes ---- */
/* The oldest request that was not taken yet, which must be for that node. */
#define TAKE(node_id) wire_take(node_id, __LINE__)
struct sent *wire_take(uint64_t node_id, int line);
#define NOTHING_SENT() cr_assert_eq(wire.taken, wire.sent_count)
#define SENT_AFTER(min_us, max_us) wire_sent_after(min_us, max_us, __LINE__)
void wire_sent_after(uint64_t min_us, uint64_t max_us, int line);
/* A valid OK. Each key of a GET is its own value. */
struct range_reply wire_success(const struct sent *sent);
enum status wire_try(const struct sent *sent, struct range_reply reply);
void wire_reply(const struct sent *sent, struct range_reply reply);
void wire_ok(const struct sent *sent);
#define REPLY(sent, ...) wire_reply(sent, (struct range_reply){.code = RANGE_REPLY_##__VA_ARGS__})
#define SAME(slice, text) cr_assert(slice_equal(slice, S(text)))

#endif
