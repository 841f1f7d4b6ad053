#include "layers/etcd/json/health.h"

#include "base/assert.h"
#include "base/memory.h"
#include "layers/etcd/json/limits.h"

struct etcd_health {
    struct rpc_loop *loop;
    struct router *router;
    struct list_node questions; /* they wait for the read */
    bool reading;
    bool ended;
    bool freed; /* while it was reading */
};

static bool has_path(const struct http_request *request, const char *path) {
    return strcmp(http_request_path(request), path) == 0;
}

static bool has_parameter(const struct http_request *request, const char *name, const char *value) {
    const char *given = http_request_parameter(request, name);
    return given && strcmp(given, value) == 0;
}

/* False: it only asks whether this process answers. */
static bool needs_read(const struct http_request *request) {
    if (has_path(request, "/health")) return !has_parameter(request, "serializable", "true");
    return has_path(request, "/readyz") && !has_parameter(request, "exclude", "linearizable_read");
}

/* `problem` NULL: it is healthy. */
static void answer(struct http_request *request, const char *problem) {
    if (has_path(request, "/health")) {
        /* Scripts compare the text, so it has etcd's order and no white space. */
        struct buf text = {0};
        buf_printf(&text, "{\"health\":\"%s\",\"reason\":\"%s\"}", problem ? "false" : "true",
                   problem ? problem : "");
        http_answer(request, problem ? 503 : 200, "application/json", slice_from_buf(&text));
        buf_done(&text);
    } else if (problem) {
        http_answer_text(request, 503, "[-]linearizable_read failed: %s", problem);
    } else {
        http_answer_text(request, 200, "ok");
    }
}

static void read_done(void *ctx, const struct router_reply *reply) {
    struct etcd_health *health = ctx;
    const char *problem = reply->code == ROUTER_OK
                              ? NULL
                              : "the cluster does not answer; see `flotilla admin status`";
    health->reading = false;
    for (struct list_node *at; (at = list_pop_front(&health->questions));) {
        struct etcd_health_question *question = CONTAINER_OF(at, struct etcd_health_question, node);
        struct http_request *request = question->request;
        question->request = NULL;
        answer(request, problem);
    }
    if (health->freed) memory_free(health);
}

/* Like any read of the gateway, it needs a timestamp from placement and a range's leader. */
static void begin_read(struct etcd_health *health) {
    const struct slice key = slice_make("", 1);
    uint64_t now_us = rpc_loop_now_us(health->loop);
    const struct router_request read = {.op = ROUTER_GET,
                                        .deadline_us = now_us + ETCD_JSON_HEALTH_READ_US,
                                        .read_mode = RANGE_READ_AT,
                                        .at = RANGE_AT_NOW,
                                        .key_count = 1,
                                        .keys = &key};
    health->reading = true;
    router_submit(health->router, &read, now_us, read_done, health);
}

struct etcd_health *etcd_health_new(struct rpc_loop *loop, struct router *router) {
    struct etcd_health *health = MEMORY_NEW(struct etcd_health);
    health->loop = loop;
    health->router = router;
    list_init(&health->questions);
    return health;
}

void etcd_health_free(struct etcd_health *health) {
    if (!health) return;
    ASSERT(list_empty(&health->questions));
    health->freed = true;
    if (!health->reading) memory_free(health);
}

void etcd_health_end(struct etcd_health *health) {
    health->ended = true;
}

bool etcd_health_has_path(const struct http_request *request) {
    return has_path(request, "/health") || has_path(request, "/livez") ||
           has_path(request, "/readyz");
}

void etcd_health_ask(struct etcd_health *health, struct http_request *request,
                     struct etcd_health_question *question) {
    if (!needs_read(request)) {
        answer(request, NULL);
    } else if (health->ended) {
        answer(request, "this server is stopping; use another endpoint");
    } else {
        question->request = request;
        list_push_back(&health->questions, &question->node);
        if (!health->reading) begin_read(health);
    }
}

void etcd_health_cancel(struct etcd_health_question *question) {
    if (question->request) list_remove(&question->node);
    question->request = NULL;
}
