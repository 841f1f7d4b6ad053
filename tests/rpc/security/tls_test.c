/* Whom TLS connects with whom, and what happens when the certificate files change. A test runs in
 * a directory of its own, with the authorities "ca" and "other-ca". */
#include <criterion/criterion.h>
#include <fcntl.h>
#include <ftw.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "base/log.h"
#include "rpc/metrics.h"
#include "rpc/security/tls/authority.h"
#include "rpc/security/tls/loopback.h"
#include "rpc/security/tls/pem.h"
#include "rpc/security/tls/tls_internal.h"
#include "tests/rpc/harness/echo.h"

#define HOUR_S 3600
#define YEAR_S (365 * 86400)
#define PATIENCE_US 15000000
#define OF_PLACEMENT "/flotilla.v1.Placement/Test"
#define LATE_STREAM "/test.Echo/Late"

static char root[] = "/tmp/flotilla-tls-XXXXXX";
static struct buf error;
static struct rpc_loop *server_loop, *loop;
static struct rpc_server *server;
static struct rpc_client *client;
static pthread_t thread;

/* ---- the date ---- */

static _Atomic time_t skipped_s;

/* OpenSSL asks it too. So a certificate ends when a test says so, however long its making took. */
__attribute__((visibility("default"))) time_t time(time_t *timer) {
    struct timespec now;
    if (clock_gettime(CLOCK_REALTIME_COARSE, &now) != 0) return -1;
    now.tv_sec += skipped_s;
    if (timer) *timer = now.tv_sec;
    return now.tv_sec;
}

/* ---- files ---- */

static void issue_for(int64_t lifetime_s, const char *ca, const char *name, const char *directory) {
    struct authority *authority;
    struct authority_profile profile = {.lifetime_s = lifetime_s};
    cr_assert(principal_parse(slice_from_text(name), &profile.principal));
    cr_assert_eq(authority_load(ca, &error, &authority), STATUS_OK);
    cr_assert_eq(authority_issue(authority, &profile, directory, &error), STATUS_OK);
    authority_free(authority);
}

static void issue(const char *ca, const char *name, const char *directory) {
    issue_for(YEAR_S, ca, name, directory);
}

/* `how`: O_TRUNC or O_APPEND. */
static void copy(const char *from, const char *to, int how) {
    char bytes[8192];
    int in = open(from, O_RDONLY), out = open(to, O_WRONLY | O_CREAT | how, 0600);
    ssize_t len = read(in, bytes, sizeof(bytes));
    cr_assert(len > 0 && write(out, bytes, (size_t)len) == len);
    cr_assert(close(in) == 0 && close(out) == 0);
}

static void revoke_holder(const char *directory) {
    struct authority *authority;
    struct tls_files *files = tls_files_read(directory, NULL, &error);
    cr_assert_eq(authority_load("ca", &error, &authority), STATUS_OK);
    cr_assert_eq(authority_revoke(authority, files->own.serial, &error), STATUS_OK);
    authority_free(authority);
    tls_files_unref(files);
}

/* ---- a server, and its client ---- */

static void tell_principal(void *ctx, struct rpc_call *call, struct slice request) {
    char text[PRINCIPAL_TEXT_BYTES];
    rpc_call_reply(call, slice_from_text(principal_format(rpc_call_principal(call), text)));
}

static void send_back(void *ctx, struct rpc_stream *stream, struct slice message) {
    cr_expect_eq(rpc_stream_send(stream, message), STATUS_OK);
}

static void open_echo(void *ctx, struct rpc_stream *stream) {
    static const struct rpc_stream_events events = {.on_message = send_back};
    rpc_stream_accept(stream, &events, NULL);
}

static atomic_bool late_stream_arrived;

/* Answers when somebody has reloaded. That is the client: the server's loop stands still here. */
static void open_after_reload(void *ctx, struct rpc_stream *stream) {
    late_stream_arrived = true;
    while (metric_rpc_tls_reloads_total.value == 0)
        usleep(1000);
    open_echo(ctx, stream);
}

static void *run_server(void *ctx) {
    rpc_loop_run(server_loop);
    return NULL;
}

static struct rpc_loop *loop_with(struct rpc_tls_config config) {
    struct rpc_loop *made = rpc_loop_new();
    struct rpc_tls *tls = NULL;
    if (config.directory)
        cr_assert_eq(rpc_tls_new(&config, &error, &tls), STATUS_OK, "%s", error.data);
    rpc_loop_take_tls(made, tls);
    return made;
}

static void serve_with(struct rpc_tls_config config) {
    static const struct rpc_method methods[] = {
        {RPC_METHOD(ECHO_UNARY, RPC_ROLE_AUTHENTICATED), .unary = tell_principal},
        {RPC_METHOD(OF_PLACEMENT, RPC_ROLE_AUTHENTICATED), .unary = tell_principal},
        {RPC_METHOD(ECHO_STREAM, RPC_ROLE_AUTHENTICATED), .open = open_echo},
        {RPC_METHOD(LATE_STREAM, RPC_ROLE_AUTHENTICATED), .open = open_after_reload},
    };
    server_loop = loop_with(config);
    server = rpc_server_new(server_loop, &(struct rpc_server_config){.listen = "127.0.0.1:0"});
    rpc_server_add(server, methods, sizeof(methods) / sizeof(methods[0]), NULL);
    cr_assert_eq(rpc_server_start(server, &error), STATUS_OK);
    cr_assert_eq(pthread_create(&thread, NULL, run_server, NULL), 0);
}

static void serve(const char *directory) {
    serve_with((struct rpc_tls_config){.directory = directory});
}

/* In the place of the client before. NULL: plaintext. */
static void dial(const char *directory) {
    char address[32];
    rpc_client_free(client);
    rpc_loop_free(loop);
    loop = loop_with((struct rpc_tls_config){.directory = directory});
    snprintf(address, sizeof(address), "127.0.0.1:%u", rpc_server_port(server));
    client = rpc_client_new(loop, address);
}

/* Whether the call ends with that code, and has `words` in its response or else its text. */
static bool answers(const char *method, enum rpc_code code, const char *words) {
    const struct rpc_call_options options = {.timeout_us = PATIENCE_US};
    struct echo_answer answer = {0};
    rpc_client_call(client, method, SLICE_EMPTY, &options, echo_on_response, &answer);
    ECHO_WAIT(loop, answer.done);
    const struct buf *said = code == RPC_OK ? &answer.response : &answer.text;
    bool so = answer.code == code && memmem(said->data, said->len, words, strlen(words));
    echo_answer_done(&answer);
    return so;
}

static bool served(void) {
    return answers(ECHO_UNARY, RPC_OK, "node:3");
}

static struct rpc_stream *open_stream(struct echo_answer *heard) {
    const struct rpc_open_options options = {.wait_for_ready = true};
    return rpc_client_open(client, ECHO_STREAM, &options, &echo_client_events, heard);
}

static void expect_echo_and_close(struct rpc_stream *stream, struct echo_answer *heard) {
    cr_assert_eq(heard->closed, 0);
    cr_assert_eq(rpc_stream_send(stream, SLICE_LITERAL("still there?")), STATUS_OK);
    ECHO_WAIT(loop, heard->messages == 1);
    rpc_stream_close(stream, RPC_CANCELLED, "done");
    ECHO_WAIT(loop, heard->closed);
    echo_answer_done(heard);
}

static void set_up(void) {
    log_set_level(LOG_NONE);
    cr_assert(mkdtemp(root) && chdir(root) == 0);
    cr_assert_eq(authority_create("ca", YEAR_S, &error), STATUS_OK);
    cr_assert_eq(authority_create("other-ca", YEAR_S, &error), STATUS_OK);
    issue("ca", "router:", "server");
    issue("ca", "node:3", "client");
    issue("other-ca", "node:3", "stranger");
    copy("ca/ca.crt", "stranger/ca.crt", O_APPEND);
}

static int remove_one(const char *path, const struct stat *found, int kind, struct FTW *where) {
    return remove(path);
}

static void tear_down(void) {
    cr_expect_eq(nftw(root, remove_one, 4, FTW_DEPTH | FTW_PHYS), 0);
    rpc_client_free(client);
    rpc_loop_free(loop);
    if (server) {
        rpc_loop_stop(server_loop);
        cr_expect_eq(pthread_join(thread, NULL), 0);
    }
    rpc_server_free(server);
    rpc_loop_free(server_loop);
    buf_done(&error);
}

TestSuite(rpc_tls, .init = set_up, .fini = tear_down);

/* ---- who connects ---- */

Test(rpc_tls, server_verifies_clients) {
    serve("server");
    dial("client");
    ECHO_WAIT(loop, served());
    dial("stranger");
    cr_assert(answers(ECHO_UNARY, RPC_UNAVAILABLE, ""));
    dial(NULL);
    cr_assert(answers(ECHO_UNARY, RPC_UNAVAILABLE, ""));
    cr_assert_eq(unlink("client/tls.crt"), 0);
    dial("client");
    ECHO_WAIT(loop, answers(ECHO_UNARY, RPC_UNAUTHENTICATED, ""));
}

Test(rpc_tls, client_refuses_a_server_of_another_authority) {
    serve("stranger");
    dial("client");
    ECHO_WAIT(loop, answers(ECHO_UNARY, RPC_UNAVAILABLE, "handshake failed"));
}

/* Not even over a connection that was good for another service. */
Test(rpc_tls, router_cannot_pose_as_placement) {
    serve("server");
    dial("client");
    ECHO_WAIT(loop, served());
    ECHO_WAIT(loop, answers(OF_PLACEMENT, RPC_UNAVAILABLE, "another kind"));
}

/* The server has none of these methods. Only a client that takes it for the right kind hears so. */
static void expect_services(const char *name, const char *offered) {
    static const struct {
        const char *service, *method;
    } all[] = {{"KeyValue", "/flotilla.v1.KeyValue/None"},
               {"Node", "/flotilla.v1.Node/None"},
               {"Placement", "/flotilla.v1.Placement/None"},
               {"Member", "/flotilla.v1.Member/None"}};
    issue("ca", name, "server");
    serve("server");
    for (size_t i = 0; i < sizeof(all) / sizeof(all[0]); i++) {
        dial("client");
        if (strstr(offered, all[i].service))
            ECHO_WAIT(loop, answers(all[i].method, RPC_UNIMPLEMENTED, ""));
        else
            ECHO_WAIT(loop, answers(all[i].method, RPC_UNAVAILABLE, "another kind"));
    }
}

Test(rpc_tls, router_is_asked_for_keys_only) {
    expect_services("router:", "KeyValue");
}

Test(rpc_tls, node_is_asked_for_no_service_of_placement) {
    expect_services("node:1", "KeyValue Node");
}

Test(rpc_tls, placement_is_asked_for_its_own_services_only) {
    expect_services("placement:", "Placement Member");
}

Test(rpc_tls, client_leaves_a_revoked_server) {
    serve("server");
    dial("client");
    ECHO_WAIT(loop, served());
    revoke_holder("server");
    copy("ca/ca.crl", "client/ca.crl", O_TRUNC);
    ECHO_WAIT(loop, answers(ECHO_UNARY, RPC_UNAVAILABLE, "certificate is revoked"));
    issue("ca", "router:", "server");
    ECHO_WAIT(loop, served());
}

/* Else a thief could keep a dial waiting, and take it at any time after the revocation. */
Test(rpc_tls, server_that_was_revoked_meanwhile_opens_no_stream) {
    static struct echo_answer heard;
    serve("server");
    dial("client");
    rpc_client_open(client, LATE_STREAM, &(struct rpc_open_options){.wait_for_ready = true},
                    &echo_client_events, &heard);
    ECHO_WAIT(loop, late_stream_arrived);
    revoke_holder("server");
    copy("ca/ca.crl", "client/ca.crl", O_TRUNC);
    ECHO_WAIT(loop, heard.closed);
    cr_assert_eq(heard.opened, 0);
    cr_assert_str_eq((const char *)heard.text.data, "the server's certificate is revoked");
    echo_answer_done(&heard);
}

static bool file_has(FILE *file, const char *words) {
    char bytes[8192];
    ssize_t len = pread(fileno(file), bytes, sizeof(bytes), 0);
    return len > 0 && memmem(bytes, (size_t)len, words, strlen(words));
}

/* Also when the reason changes. The server is a router. */
Test(rpc_tls, link_logs_why_it_refuses_its_peer) {
    static const struct rpc_link_events events = {0};
    FILE *log = tmpfile();
    serve("server");
    dial("stranger");
    log_set_fd(fileno(log));
    log_set_level(LOG_WARN);
    const struct rpc_link_config config = {.address = rpc_client_address(client),
                                           .method = "/flotilla.v1.Node/Raft"};
    struct rpc_link *link = rpc_link_new(loop, &config, &events, NULL);
    ECHO_WAIT(loop, file_has(log, "another kind of process"));
    copy("other-ca/ca.crt", "stranger/ca.crt", O_TRUNC);
    ECHO_WAIT(loop, file_has(log, "is its CA missing"));
    rpc_link_free(link);
    log_set_fd(STDERR_FILENO);
    cr_assert_eq(fclose(log), 0);
}

Test(rpc_tls, client_leaves_an_expired_server) {
    issue_for(HOUR_S, "ca", "router:", "server");
    serve("server");
    dial("client");
    ECHO_WAIT(loop, served());
    skipped_s = HOUR_S + 1;
    ECHO_WAIT(loop, answers(ECHO_UNARY, RPC_UNAVAILABLE, "handshake failed"));
}

Test(rpc_tls, one_port_takes_both_on_the_way_to_tls) {
    serve_with((struct rpc_tls_config){.directory = "server", .mode = RPC_TLS_PREFER});
    dial(NULL);
    ECHO_WAIT(loop, answers(ECHO_UNARY, RPC_OK, "insecure"));
    dial("client");
    ECHO_WAIT(loop, served());
    cr_assert_geq(metric_rpc_tls_plaintext_connections_total.value, 1);
}

Test(rpc_tls, loopback_is_told_from_the_network) {
    cr_assert(rpc_all_loopback("127.0.0.1:0,127.9.9.9:1,[::1]:7000"));
    const char *beyond[] = {"0.0.0.0:1", "[::]:1", "127.0.0.1.example:1",
                            "127.0.0.1:1,192.0.2.1:1"};
    for (size_t i = 0; i < sizeof(beyond) / sizeof(beyond[0]); i++)
        cr_assert_not(rpc_all_loopback(beyond[i]), "%s", beyond[i]);
}

/* ---- reloads ---- */

Test(rpc_tls, reload_drops_no_stream) {
    struct echo_answer heard = {0};
    serve("server");
    dial("client");
    struct rpc_stream *stream = open_stream(&heard);
    ECHO_WAIT(loop, heard.opened);
    issue("ca", "router:", "server");
    issue("ca", "node:3", "client");
    ECHO_WAIT(loop, metric_rpc_tls_reloads_total.value == 2);
    ECHO_WAIT(loop, served());
    expect_echo_and_close(stream, &heard);
}

/* Else a link would dial for ever with certificates that cannot succeed. */
Test(rpc_tls, waiting_stream_ends_when_the_files_change) {
    static struct echo_answer heard;
    serve("stranger");
    dial("client");
    open_stream(&heard);
    copy("other-ca/ca.crt", "client/ca.crt", O_APPEND);
    ECHO_WAIT(loop, heard.closed);
    ECHO_WAIT(loop, served());
    echo_answer_done(&heard);
}

static void note_outdated(void *ctx, struct rpc_stream *stream) {
    *(bool *)ctx = true;
}

/* Opens a stream, renews the certificate in `directory` if any, and waits to be told. */
static void expect_outdated(const char *name, const char *directory) {
    static const struct rpc_stream_events events = {.on_outdated = note_outdated};
    static bool outdated;
    struct rpc_stream *stream =
        rpc_client_open(client, ECHO_STREAM, &(struct rpc_open_options){.wait_for_ready = true},
                        &events, &outdated);
    ECHO_WAIT(loop, rpc_stream_principal(stream)->kind == PRINCIPAL_ROUTER);
    if (directory) issue("ca", name, directory);
    ECHO_WAIT(loop, outdated);
}

Test(rpc_tls, stream_hears_of_its_own_renewal) {
    serve("server");
    dial("client");
    expect_outdated("node:3", "client");
}

Test(rpc_tls, stream_hears_of_the_servers_renewal) {
    serve("server");
    dial("client");
    expect_outdated("router:", "server");
}

Test(rpc_tls, stream_hears_of_a_renewal_before_it_began) {
    serve("server");
    dial("client");
    ECHO_WAIT(loop, served());
    issue("ca", "router:", "server");
    ECHO_WAIT(loop, metric_rpc_tls_reloads_total.value == 1);
    expect_outdated(NULL, NULL);
}

/* Opens a stream, and replaces the file `to`. */
static void expect_stream_to_end(const char *from, const char *to, enum rpc_code code) {
    static struct echo_answer heard;
    open_stream(&heard);
    ECHO_WAIT(loop, heard.opened);
    copy(from, to, O_TRUNC);
    ECHO_WAIT(loop, heard.closed);
    cr_assert_eq(heard.code, code);
    echo_answer_done(&heard);
}

Test(rpc_tls, removed_authority_ends_its_clients) {
    copy("other-ca/ca.crt", "server/ca.crt", O_APPEND);
    serve("server");
    dial("stranger");
    expect_stream_to_end("ca/ca.crt", "server/ca.crt", RPC_UNAUTHENTICATED);
    cr_assert_not(served());
}

Test(rpc_tls, removed_authority_ends_its_servers) {
    copy("other-ca/ca.crt", "client/ca.crt", O_APPEND);
    serve("stranger");
    dial("client");
    expect_stream_to_end("ca/ca.crt", "client/ca.crt", RPC_UNAVAILABLE);
}

/* Makes "ca" the issuer of the authority in `directory`, without a limit on the path's length. */
static void sign_authority(const char *directory, long lifetime_s) {
    struct buf own = {0}, above = {0};
    EVP_PKEY *key;
    cr_assert_eq(pem_file_read(directory, "ca.crt", &own, &error), STATUS_OK);
    cr_assert_eq(pem_file_read("ca", "ca.crt", &above, &error), STATUS_OK);
    cr_assert_eq(pem_key_read("ca", AUTHORITY_FILE_KEY, &error, &key), STATUS_OK);
    buf_append(&own, slice_from_buf(&above));
    STACK_OF(X509_INFO) *both = pem_parse(slice_from_buf(&own));
    X509 *x509 = sk_X509_INFO_value(both, 0)->x509, *issuer = sk_X509_INFO_value(both, 1)->x509;
    BASIC_CONSTRAINTS constraints = {.ca = 0xff};
    BIO *writer = pem_writer_new();
    cr_assert(
        X509_add1_ext_i2d(x509, NID_basic_constraints, &constraints, true, X509V3_ADD_REPLACE));
    cr_assert(X509_gmtime_adj(X509_getm_notAfter(x509), lifetime_s));
    cr_assert(X509_set_issuer_name(x509, X509_get_subject_name(issuer)));
    cr_assert(X509_sign(x509, key, NULL) && PEM_write_bio_X509(writer, x509));
    buf_clear(&own);
    pem_append_take(&own, writer);
    cr_assert_eq(pem_file_write(directory, "ca.crt", slice_from_buf(&own), &error), STATUS_OK);
    pem_items_free(both);
    EVP_PKEY_free(key);
    buf_done(&own);
    buf_done(&above);
}

/* "other-ca" becomes an intermediate that only "stranger" knows. */
static void make_intermediate(long root_lifetime_s, long lifetime_s) {
    sign_authority("ca", root_lifetime_s);
    sign_authority("other-ca", lifetime_s);
    copy("other-ca/ca.crt", "stranger/tls.crt", O_APPEND);
    copy("ca/ca.crt", "stranger/ca.crt", O_TRUNC);
    copy("ca/ca.crt", "client/ca.crt", O_TRUNC);
    copy("ca/ca.crt", "server/ca.crt", O_TRUNC);
}

/* The holder's own certificate is for a year. */
static void expect_to_last_an_hour(void) {
    struct tls_files *files = tls_files_read("stranger", NULL, &error);
    cr_assert(files, "%s", error.data);
    cr_assert(files->expiry_s > time(NULL) && files->expiry_s <= time(NULL) + HOUR_S);
    tls_files_unref(files);
}

Test(rpc_tls, certificate_ends_with_its_intermediate) {
    make_intermediate(YEAR_S, HOUR_S);
    expect_to_last_an_hour();
}

Test(rpc_tls, certificate_ends_with_its_root) {
    make_intermediate(HOUR_S, YEAR_S);
    expect_to_last_an_hour();
}

/* ca/ca.crl lists it. */
static void make_revoked_intermediate(void) {
    struct authority *authority;
    make_intermediate(YEAR_S, YEAR_S);
    struct tls_files *files = tls_files_read("stranger", NULL, &error);
    cr_assert(files, "%s", error.data);
    cr_assert_eq(authority_load("ca", &error, &authority), STATUS_OK);
    cr_assert_eq(authority_revoke(authority, files->own.path.intermediates[0].serial, &error),
                 STATUS_OK);
    authority_free(authority);
    tls_files_unref(files);
}

Test(rpc_tls, revoked_intermediate_ends_its_clients) {
    make_revoked_intermediate();
    serve("server");
    dial("stranger");
    expect_stream_to_end("ca/ca.crl", "server/ca.crl", RPC_UNAUTHENTICATED);
    dial("stranger");
    ECHO_WAIT(loop, answers(ECHO_UNARY, RPC_UNAUTHENTICATED, "is revoked"));
}

Test(rpc_tls, revoked_intermediate_ends_its_servers) {
    make_revoked_intermediate();
    serve("stranger");
    dial("client");
    expect_stream_to_end("ca/ca.crl", "client/ca.crl", RPC_UNAVAILABLE);
    ECHO_WAIT(loop, answers(ECHO_UNARY, RPC_UNAVAILABLE, "certificate is revoked"));
}

/* A handshake that fails shows that there was one. */
Test(rpc_tls, old_connection_takes_no_new_calls) {
    copy("other-ca/ca.crt", "server/ca.crt", O_APPEND);
    serve_with((struct rpc_tls_config){.directory = "server", .connection_age_ms_max = 300});
    dial("stranger");
    ECHO_WAIT(loop, served());
    copy("ca/ca.crt", "server/ca.crt", O_TRUNC);
    ECHO_WAIT(loop, answers(ECHO_UNARY, RPC_UNAVAILABLE, "no connection to"));
}

Test(rpc_tls, stream_outlasts_the_age_of_its_connection) {
    struct echo_answer heard = {0};
    serve_with((struct rpc_tls_config){.directory = "server", .connection_age_ms_max = 1000});
    dial("client");
    struct rpc_stream *stream = open_stream(&heard);
    ECHO_WAIT(loop, heard.opened);
    const int64_t of_three_connections = 6;
    ECHO_WAIT(loop,
              served() && metric_rpc_peer_certificates_parsed_total.value >= of_three_connections);
    expect_echo_and_close(stream, &heard);
}

static void expect_kept(struct tls_files *present, const char *words) {
    buf_clear(&error);
    cr_assert_eq(tls_files_read("client", present, &error), present, "%s", words);
    cr_assert(error.len > 0 && strstr((char *)error.data, words), "%s: %s", words, error.data);
    tls_files_unref(present);
}

Test(rpc_tls, bad_files_are_not_taken) {
    struct tls_files *present = tls_files_read("client", NULL, &error);
    copy("stranger/tls.key", "client/tls.key", O_TRUNC);
    expect_kept(present, "not the unencrypted key");
    copy("stranger/tls.crt", "client/tls.crt", O_TRUNC);
    expect_kept(present, "not valid under ca.crt");
    cr_assert_eq(truncate("client/tls.crt", 200), 0);
    expect_kept(present, "not a certificate");
    issue("ca", "node:4", "client");
    expect_kept(present, "another principal");
    issue("ca", "node:3", "client");
    cr_assert_eq(chmod("client/tls.key", 0644), 0);
    expect_kept(present, "chmod");
    cr_assert_eq(chmod("client/tls.key", 0600), 0);
    copy("ca/ca.crt", "client/ca.crl", O_TRUNC);
    cr_assert_eq(truncate("client/ca.crl", 0), 0);
    expect_kept(present, "ca.crl: it is empty");
    cr_assert_eq(unlink("client/ca.crl"), 0);
    copy("other-ca/ca.crt", "client/ca.crt", O_APPEND);
    cr_assert_eq(truncate("client/ca.crt", (off_t)present->ca.len + 200), 0);
    expect_kept(present, "not certificates");
    tls_files_unref(present);
}

/* Another user of the machine could add an authority, and so become root. */
Test(rpc_tls, files_that_anybody_may_replace_are_refused) {
    const char *paths[] = {"client", "client/ca.crt", "client/ca.crl", "client/tls.crt"};
    revoke_holder("server");
    copy("ca/ca.crl", "client/ca.crl", O_TRUNC);
    struct tls_files *present = tls_files_read("client", NULL, &error);
    for (size_t i = 0; i < sizeof(paths) / sizeof(paths[0]); i++) {
        cr_assert_eq(chmod(paths[i], 0702), 0);
        cr_assert_null(tls_files_read("client", NULL, &error), "%s", paths[i]);
        expect_kept(present, "chmod o-w");
        cr_assert_eq(chmod(paths[i], 0775), 0);
    }
    tls_files_unref(present);
    cr_assert_eq(chmod("client", 01777), 0); /* as Kubernetes mounts a secret */
    present = tls_files_read("client", NULL, &error);
    cr_assert(present);
    tls_files_unref(present);
}

Test(rpc_tls, bad_key_holds_back_no_revocation) {
    struct tls_files *present = tls_files_read("client", NULL, &error);
    copy("stranger/tls.key", "client/tls.key", O_TRUNC);
    revoke_holder("server");
    copy("ca/ca.crl", "client/ca.crl", O_TRUNC);
    struct tls_files *files = tls_files_read("client", present, &error);
    cr_assert(files->revocations && error.len > 0);
    cr_assert(slice_equal(slice_from_secret(&files->key), slice_from_secret(&present->key)));
    tls_files_unref(files);
    tls_files_unref(present);
}

Test(rpc_tls, expired_certificate_holds_back_no_revocation) {
    issue_for(HOUR_S, "ca", "router:", "server");
    loop = loop_with((struct rpc_tls_config){.directory = "server"});
    skipped_s = HOUR_S + 1;
    cr_assert_gt(time(NULL), rpc_tls_certificate(rpc_loop_tls(loop))->not_after_s);
    revoke_holder("client");
    copy("ca/ca.crl", "server/ca.crl", O_TRUNC);
    ECHO_WAIT(loop, rpc_tls_revocations(rpc_loop_tls(loop)));
}
