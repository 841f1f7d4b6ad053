/* The standard services, asked by a foreign client. */
#include <criterion/criterion.h>
#include <spawn.h>
#include <stdlib.h>
#include <sys/wait.h>

#include "tests/rpc/harness/certified.h"
#include "tests/rpc/harness/echo.h"

TestSuite(rpc_standard, .timeout = 240);

/* Health, reflection and refusals as another implementation of gRPC sees them. */
Test(rpc_standard, foreign_client_understands_us) {
    extern char **environ;
    if (suite_is_secure())
        cr_skip_test("tests/cluster/security/roles_test.py has that client with TLS");
    struct echo_server *echo = echo_server_new(NULL);
    char *arguments[] = {"/usr/bin/python3", FOREIGN_CLIENT, echo->address, NULL};
    pid_t pid;
    int code = -1;
    cr_assert_eq(posix_spawn(&pid, arguments[0], NULL, NULL, arguments, environ), 0);
    cr_assert_eq(waitpid(pid, &code, 0), pid);
    echo_server_free(echo);
    cr_assert(WIFEXITED(code) && WEXITSTATUS(code) == 0, "see the client's output above");
}

/* NOT_FOUND for a service that nobody named; the whole server is "". */
Test(rpc_standard, health_knows_what_it_was_told) {
    struct echo_server *echo = echo_server_new(NULL);
    struct rpc_loop *loop = suite_loop_new(CERTIFIED_NODE);
    struct rpc_client *client = rpc_client_new(suite_user_loop(loop), echo->address);
    struct echo_answer answer;
    echo_call(loop, client, "/grpc.health.v1.Health/Check", SLICE_EMPTY, ECHO_PATIENCE_US, &answer);
    cr_assert_eq(answer.code, RPC_OK, "%s", answer.text.data);
    cr_assert(slice_equal(slice_from_buf(&answer.response), SLICE_LITERAL("\x08\x01")));
    echo_answer_done(&answer);
    echo_call(loop, client, "/grpc.health.v1.Health/Check", SLICE_LITERAL("\x0a\x01x"),
              ECHO_PATIENCE_US, &answer);
    cr_assert_eq(answer.code, RPC_NOT_FOUND);
    echo_answer_done(&answer);
    echo_call(loop, client, "/grpc.health.v1.Health/Check", SLICE_LITERAL("\x0a\x7fx"),
              ECHO_PATIENCE_US, &answer);
    cr_assert_eq(answer.code, RPC_INVALID_ARGUMENT);
    echo_answer_done(&answer);
    rpc_client_free(client);
    guest_loop_free();
    rpc_loop_free(loop);
    echo_server_free(echo);
}

static void expect_health(struct rpc_loop *loop, struct rpc_client *client, struct slice response) {
    struct echo_answer answer;
    echo_call(loop, client, "/grpc.health.v1.Health/Check", SLICE_LITERAL("\x0a\x01x"),
              ECHO_PATIENCE_US, &answer);
    cr_assert_eq(answer.code, RPC_OK, "%s", answer.text.data);
    cr_assert(slice_equal(slice_from_buf(&answer.response), response));
    echo_answer_done(&answer);
}

/* Who is about to stop serves no more, whatever is heard meanwhile: a range map may come while a
 * node hands its leaders over. */
Test(rpc_standard, health_ends_for_good) {
    struct rpc_loop *loop = suite_loop_new(CERTIFIED_NODE);
    struct rpc_server *server =
        rpc_server_new(loop, &(struct rpc_server_config){.listen = "127.0.0.1:0"});
    struct rpc_health *health = rpc_health_new(server);
    struct buf error = {0}, address = {0};
    cr_assert_eq(rpc_server_start(server, &error), STATUS_OK);
    rpc_server_address(server, &address);
    buf_append_byte(&address, 0);
    struct rpc_client *client = rpc_client_new(suite_user_loop(loop), (const char *)address.data);
    rpc_health_set(health, "x", true);
    expect_health(loop, client, SLICE_LITERAL("\x08\x01"));
    rpc_health_end(health);
    expect_health(loop, client, SLICE_LITERAL("\x08\x02"));
    rpc_health_set(health, "x", true);
    expect_health(loop, client, SLICE_LITERAL("\x08\x02"));
    rpc_client_free(client);
    rpc_server_free(server);
    rpc_health_free(health);
    guest_loop_free();
    rpc_loop_free(loop);
    buf_done(&address);
}
