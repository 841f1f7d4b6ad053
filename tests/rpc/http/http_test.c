/* What the HTTP server promises its handlers. Cluster tests show the port as clients see it. */
#include "rpc/http/server.h"

#include <arpa/inet.h>
#include <criterion/criterion.h>
#include <stdio.h>
#include <unistd.h>

#define PATIENCE_US 30000000u

static struct rpc_loop *loop;
static struct rpc_server *rpc;
static struct http_server *server;
static struct http_request *held;
static bool arrived;

static void hold(void *ctx, struct http_request *request) {
    held = request;
    arrived = true;
}

static void set_up(void) {
    static const struct http_route routes[] = {{"/hold", RPC_ROLE_MONITOR, hold}};
    struct buf error = {0};
    loop = rpc_loop_new();
    rpc = rpc_server_new(loop, &(struct rpc_server_config){.listen = "127.0.0.1:0"});
    server = http_server_new(loop, rpc);
    http_server_add(server, routes, 1, NULL);
    cr_assert_eq(http_server_start(server, "127.0.0.1:0", &error), STATUS_OK);
}

static void tear_down(void) {
    http_server_free(server);
    rpc_server_free(rpc);
    rpc_loop_free(loop);
}

TestSuite(http, .init = set_up, .fini = tear_down, .timeout = 120);

/* Returns the client's socket, once the handler has the request. */
static int request_and_hold(const char *text) {
    const struct sockaddr_in address = {.sin_family = AF_INET,
                                        .sin_port = htons(http_server_port(server)),
                                        .sin_addr = {htonl(INADDR_LOOPBACK)}};
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    cr_assert_eq(connect(fd, (const struct sockaddr *)&address, sizeof(address)), 0);
    cr_assert_eq(write(fd, text, strlen(text)), (ssize_t)strlen(text));
    cr_assert(rpc_loop_run_until(loop, &arrived, PATIENCE_US));
    return fd;
}

static void expect_answer(int fd, const char *wanted) {
    char answer[4096] = {0};
    FILE *connection = fdopen(fd, "r"); /* a pause would cut a recv with MSG_WAITALL short */
    cr_assert_not_null(connection);
    cr_assert_gt(fread(answer, 1, sizeof(answer) - 1, connection), 0);
    cr_expect(strstr(answer, wanted), "%s", answer);
    cr_assert_eq(fclose(connection), 0);
}

Test(http, parameters_are_decoded_and_the_answer_may_come_later) {
    int fd = request_and_hold("GET /hold?flag&key=a%2Fb+c&a=key HTTP/1.0\r\n\r\n");
    cr_expect_str_eq(http_request_path(held), "/hold");
    cr_expect_str_eq(http_request_parameter(held, "flag"), "");
    cr_expect_str_eq(http_request_parameter(held, "key"), "a/b c");
    cr_expect_null(http_request_parameter(held, "a/b c"));
    http_answer_text(held, 200, "%d loaves", 7);
    expect_answer(fd, "\r\n\r\n7 loaves\n");
}

Test(http, a_request_outlives_its_client) {
    cr_assert_eq(close(request_and_hold("GET /hold HTTP/1.0\r\n\r\n")), 0);
    struct http_request *abandoned = held;
    arrived = false;
    int fd = request_and_hold("GET /hold HTTP/1.0\r\n\r\n");
    http_answer_text(abandoned, 200, "first");
    http_answer_text(held, 200, "second");
    expect_answer(fd, "second");
}

Test(http, a_request_outlives_its_server) {
    int fd = request_and_hold("GET /hold HTTP/1.0\r\n\r\n");
    http_server_free(server);
    server = NULL;
    expect_answer(fd, " 503 ");
    http_answer_text(held, 200, "too late");
}
