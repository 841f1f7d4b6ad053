#include "tests/rpc/harness/certified.h"

#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/assert.h"
#include "rpc/security/authenticate.h"
#include "rpc/security/tls/authority.h"

#define YEAR_S (365 * 86400L)
#define NODES 16
#define PATH_BYTES 1024
#define AUTHORITY_VARIABLE "FLOTILLA_TEST_AUTHORITY"

static struct buf error;

static void must(enum status status) {
    if (status != STATUS_OK) fatal("%.*s", (int)error.len, (const char *)error.data);
}

static char *join(char path[PATH_BYTES], const char *directory, const char *name) {
    int len = snprintf(path, PATH_BYTES, "%s/%s", directory, name);
    ASSERT_CMP(len, <, PATH_BYTES);
    return path;
}

static int remove_one(const char *path, const struct stat *about, int kind, struct FTW *walk) {
    return remove(path);
}

static char own_directory[PATH_BYTES];

static void remove_authority(void) {
    (void)nftw(own_directory, remove_one, 8, FTW_DEPTH | FTW_PHYS); /* Only litter would stay. */
}

/* The holders' directories lie in it too. */
static const char *authority_directory(void) {
    const char *shared = getenv(AUTHORITY_VARIABLE), *temporary = getenv("TMPDIR");
    if (shared) return shared;
    ASSERT(mkdtemp(join(own_directory, temporary ? temporary : "/tmp", "flotilla-ca-XXXXXX")));
    ASSERT(setenv(AUTHORITY_VARIABLE, own_directory, 1) == 0 && atexit(remove_authority) == 0);
    must(authority_create(own_directory, YEAR_S, &error));
    return own_directory;
}

static struct {
    char directory[PATH_BYTES];
    struct authority_profile profile;
} last;

void certified_renew_last(void) {
    struct authority *authority;
    must(authority_load(authority_directory(), &error, &authority));
    must(authority_issue(authority, &last.profile, last.directory, &error));
    authority_free(authority);
}

struct rpc_loop *certified_loop_new(const char *principal, int64_t lifetime_s) {
    char *directory = last.directory, list[PATH_BYTES];
    struct rpc_tls *tls;
    last.profile.lifetime_s = lifetime_s;
    ASSERT(principal_parse(slice_from_text(principal), &last.profile.principal));
    ASSERT(mkdtemp(join(directory, authority_directory(), "holder-XXXXXX")));
    certified_renew_last();
    ASSERT(symlink("../" CERTIFICATE_FILE_CRL, join(list, directory, CERTIFICATE_FILE_CRL)) == 0);
    must(rpc_tls_new(&(struct rpc_tls_config){.directory = directory}, &error, &tls));
    struct rpc_loop *loop = rpc_loop_new();
    rpc_loop_take_tls(loop, tls);
    return loop;
}

void certified_revoke(const struct rpc_loop *holder) {
    struct authority *authority;
    must(authority_load(authority_directory(), &error, &authority));
    must(authority_revoke(authority, rpc_tls_certificate(rpc_loop_tls(holder))->serial, &error));
    authority_free(authority);
}

/* ---- two loops on one thread ---- */

static struct {
    struct rpc_loop *host, *guest;
    struct rpc_timer timer;
} pair;

static void turn_guest(struct rpc_timer *timer) {
    static const bool never = false;
    (void)rpc_loop_run_until(pair.guest, &never, 100); /* It is false. */
    rpc_timer_start(pair.host, timer, rpc_loop_now_us(pair.host) + 100);
}

struct rpc_loop *guest_loop_take(struct rpc_loop *host, struct rpc_loop *guest) {
    ASSERT(!pair.guest);
    pair.host = host;
    pair.guest = guest;
    pair.timer.fire = turn_guest;
    rpc_timer_start(host, &pair.timer, 0);
    return guest;
}

void guest_loop_free(void) {
    if (!pair.guest) return;
    rpc_timer_stop(pair.host, &pair.timer);
    rpc_loop_free(pair.guest);
    pair.guest = NULL;
}

/* ---- suites that run both ways ---- */

bool suite_is_secure(void) {
    const char *value = getenv("FLOTILLA_TEST_SECURE");
    return value && strcmp(value, "1") == 0;
}

struct rpc_loop *suite_loop_new(const char *principal) {
    if (!suite_is_secure()) return rpc_loop_new();
    struct rpc_loop *loop = certified_loop_new(principal, YEAR_S);
    for (uint64_t id = 1; id <= NODES; id++)
        rpc_bind_node_name(loop, id, SLICE_LITERAL("any"));
    return loop;
}

struct rpc_loop *suite_client_loop(struct rpc_loop *loop, const char *principal) {
    if (!suite_is_secure()) return loop;
    return pair.guest ? pair.guest : guest_loop_take(loop, suite_loop_new(principal));
}

struct rpc_loop *suite_user_loop(struct rpc_loop *loop) {
    return suite_client_loop(loop, "user:root");
}
