/* The first page fixes the revision, and the leases are copied after it. So a key whose lease is
 * not found here has expired meanwhile, and is left out. Every step may be repeated: an import that
 * fails is simply run again.
 *
 * It writes through a router of its own, as the etcd gateway does, to take etcd's larger values. */
#include "cmd/kv/import_etcd.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/numbers.h"
#include "base/prng.h"
#include "clients/c/retry.h"
#include "cmd/cli/progress.h"
#include "cmd/kv/consent.h"
#include "cmd/kv/import_overlap.h"
#include "layers/etcd/import/source.h"
#include "layers/ledger/rows/protection.h"
#include "leases/leases.h"
#include "program/password.h"
#include "rpc/router/router_runtime.h"

#define BATCH_KEYS 256U /* with a lease, each brings a reserved key */
#define BATCH_BYTES (1U << 20)
#define DRAIN_US 5000000U
#define DRAIN_PAUSE_US 5000U

struct copy {
    struct kv_session *session;
    uint64_t timeout_us;
    bool may_overwrite;
    struct etcd_source *source;
    struct router_runtime *runtime;
    struct arena arena; /* of one page */
    struct progress progress;
    uint64_t leases, expired_keys;
    bool answered;           /* the present request */
    enum txn_result result;  /* of the last write */
    uint32_t refusing_index; /* likewise */
    int exit_code;
    struct buf error;
};

static bool goes_on(struct copy *copy) {
    if (copy->exit_code == CMD_OK && kv_signalled(copy->session)) {
        buf_printf(&copy->error, "interrupted");
        copy->exit_code = CMD_UNAVAILABLE;
    }
    return copy->exit_code == CMD_OK;
}

static bool succeeds(struct copy *copy, enum status status) {
    if (status == STATUS_OK) return true;
    copy->exit_code = status == STATUS_UNAVAILABLE ? CMD_UNAVAILABLE : common_exit_code(status);
    return false;
}

/* ---- requests to the cluster ---- */

static uint64_t now_us(void *ctx) {
    const struct copy *copy = ctx;
    return rpc_loop_now_us(kv_loop(copy->session));
}

static uint64_t draw(void *ctx) {
    return prng_seed_from_system();
}

static void note_answer(struct copy *copy, enum router_code code, struct slice text) {
    copy->answered = true;
    if (code == ROUTER_OK) return;
    buf_append(&copy->error, text);
    code = router_runtime_explain(copy->runtime, code, &copy->error);
    copy->exit_code = code == ROUTER_UNKNOWN ? CMD_UNKNOWN : kv_exit_code(code);
}

/* The router answers by the deadline. */
static void await_answer(struct copy *copy) {
    router_flush(router_runtime_router(copy->runtime), now_us(copy));
    rpc_loop_wait(kv_loop(copy->session), &copy->answered);
    copy->answered = false;
}

/* A lease that exists is that of an earlier run. */
static void granted(void *ctx, const struct lease_reply *reply) {
    note_answer(ctx, reply->code, reply->text);
}

static void copy_leases(struct copy *copy) {
    const struct lease_env env = {.router = router_runtime_router(copy->runtime),
                                  .ctx = copy,
                                  .now_us = now_us,
                                  .random = draw};
    struct etcd_source_leases leases;
    if (!succeeds(copy, etcd_source_list_leases(copy->source, &copy->arena, &leases))) return;
    for (uint32_t i = 0; i < leases.count && goes_on(copy); i++) {
        int64_t seconds;
        if (!succeeds(copy, etcd_source_granted_s(copy->source, leases.ids[i], &seconds))) return;
        if (seconds <= 0) continue;
        const struct lease_request grant = {
            .op = LEASE_GRANT,
            .id = leases.ids[i],
            .deadline_us = now_us(copy) + copy->timeout_us,
            .ttl_ms = min_u64((uint64_t)seconds, LEASE_TTL_MS_MAX / 1000) * 1000};
        lease_submit(&env, &grant, granted, copy);
        await_answer(copy);
        if (copy->exit_code == CMD_OK) copy->leases++;
    }
}

static void written(void *ctx, const struct router_reply *reply) {
    struct copy *copy = ctx;
    if (reply->code == ROUTER_OK) {
        copy->result = reply->outcome->result;
        copy->refusing_index = reply->outcome->index;
    }
    note_answer(copy, reply->code, reply->text);
}

struct comparison {
    struct copy *copy;
    struct txn_command *write;
};

static void compared(void *ctx, const struct router_reply *reply) {
    const struct comparison *comparison = ctx;
    struct copy *copy = comparison->copy;
    struct txn_command *write = comparison->write;
    note_answer(copy, reply->code, reply->text);
    for (uint32_t i = 0; copy->exit_code == CMD_OK && i < reply->row_count; i++) {
        const struct range_row *stored = &reply->rows[i];
        const struct txn_op *put = &write->ops[write->guard_count];
        write->guards[write->guard_count++] = (struct txn_guard){
            .kind = TXN_GUARD_VERSION, .key = put->key, .version = stored->version};
        if (stored->version == 0 || slice_equal(stored->value, put->value)) continue;
        import_overlap_explain_stored(copy->session, put->key, &copy->error);
        copy->exit_code = CMD_FAILED;
    }
}

/* An insert takes no lease, so each put gets a guard on the version that it was compared with. */
static void protect_values(struct copy *copy, struct txn_command *write) {
    struct comparison comparison = {copy, write};
    struct slice keys[BATCH_KEYS];
    for (uint32_t i = 0; i < write->op_count; i++)
        keys[i] = write->ops[i].key;
    write->guards = ARENA_NEW_ARRAY(&copy->arena, struct txn_guard, write->op_count);
    while (copy->exit_code == CMD_OK && write->guard_count < write->op_count) {
        const struct router_request get = {.op = ROUTER_GET,
                                           .read_mode = RANGE_READ_LINEARIZABLE,
                                           .per_range = true,
                                           .key_count = write->op_count - write->guard_count,
                                           .keys = keys + write->guard_count};
        router_submit_narrowed(router_runtime_router(copy->runtime), &get, now_us(copy), compared,
                               &comparison);
        await_answer(copy);
    }
}

static void write_batch(struct copy *copy, struct txn_op *ops, uint32_t count) {
    const struct library_request_id id = library_request_id_new();
    struct txn_command command = {
        .request_id = slice_from_text(id.text), .op_count = count, .ops = ops};
    if (txn_command_check(&command, &copy->error) != STATUS_OK) {
        buf_printf(&copy->error, "; change or delete that key in etcd");
        copy->exit_code = CMD_FAILED;
        return;
    }
    if (!copy->may_overwrite) protect_values(copy, &command);
    if (copy->exit_code != CMD_OK) return;
    const uint32_t own_guards = command.guard_count;
    kv_consent_if_given(copy->session, &command);
    lease_attach(&command, &copy->arena);
    const struct router_request request = {.op = ROUTER_WRITE, .command = &command};
    router_submit_narrowed(router_runtime_router(copy->runtime), &request, now_us(copy), written,
                           copy);
    await_answer(copy);
    if (copy->exit_code != CMD_OK) return;
    if (copy->result == TXN_DONE) {
        copy->progress.rows += count;
    } else if (copy->result == TXN_REFUSED_GUARD && copy->refusing_index < own_guards) {
        buf_printf(&copy->error, "another client is writing the same keys; stop it, or give "
                                 "--overwrite to replace its values");
        copy->exit_code = CMD_FAILED;
    } else if (copy->result == TXN_REFUSED_GUARD) {
        copy->expired_keys += count;
    } else {
        buf_printf(&copy->error, "a batch was refused: %s", txn_result_text(copy->result));
        copy->exit_code = CMD_FAILED;
    }
}

static int compare_rows(const void *a, const void *b) {
    const struct etcd_source_row *left = a, *right = b;
    if (left->lease != right->lease) return left->lease < right->lease ? -1 : 1;
    return slice_compare(left->key, right->key);
}

/* The keys of a batch have one lease, so its end refuses no other key. */
static void copy_page(struct copy *copy, const struct etcd_source_page *page) {
    struct txn_op ops[BATCH_KEYS];
    uint32_t count = 0;
    size_t bytes = 0;
    progress_note_left(&copy->progress, (uint64_t)page->left);
    qsort(page->rows, page->count, sizeof(*page->rows), compare_rows);
    for (uint32_t i = 0; i < page->count && goes_on(copy); i++) {
        const struct etcd_source_row *row = &page->rows[i];
        ops[count++] = (struct txn_op){.kind = TXN_OP_PUT,
                                       .tracked = true,
                                       .key = row->key,
                                       .value = row->value,
                                       .lease = row->lease};
        bytes += row->key.len + row->value.len;
        if (count < BATCH_KEYS && bytes < BATCH_BYTES && i + 1 < page->count &&
            row[1].lease == row->lease)
            continue;
        write_batch(copy, ops, count);
        copy->progress.bytes += bytes;
        bytes = count = 0;
        progress_show(&copy->progress);
    }
}

/* ---- the command ---- */

static void copy_all(struct copy *copy) {
    struct etcd_source_page page;
    progress_init(&copy->progress, "imported");
    if (!succeeds(copy, etcd_source_next(copy->source, &copy->arena, &page))) return;
    int64_t revision = page.revision;
    copy_leases(copy);
    copy_page(copy, &page);
    while (page.more && goes_on(copy)) {
        arena_reset(&copy->arena);
        if (!succeeds(copy, etcd_source_next(copy->source, &copy->arena, &page))) return;
        copy_page(copy, &page);
    }
    if (copy->exit_code != CMD_OK) return;
    progress_finish(&copy->progress);
    common_complain_text("import",
                         "copied etcd's revision %" PRId64 "; leases: %" PRIu64
                         "; keys left out because their lease has ended: %" PRIu64,
                         revision, copy->leases, copy->expired_keys);
    if (page.revision != revision)
        common_complain_text("import", "etcd has changed meanwhile; those changes are not copied");
}

static enum status open_source(struct copy *copy, const struct import_etcd_options *options) {
    const struct etcd_source_config config = {.endpoint = options->endpoint,
                                              .ca_file = options->ca_file,
                                              .cert_file = options->cert_file,
                                              .key_file = options->key_file,
                                              .timeout_ms = copy->timeout_us / 1000,
                                              .insecure = options->insecure_endpoint};
    enum status status = etcd_source_new(&config, &copy->error, &copy->source);
    if (status != STATUS_OK || !options->user[0]) return status;
    struct secret password = {0};
    status = password_read(options->password_file, "--etcd-password-file",
                           "Password for etcd: ", &copy->error, &password, NULL);
    if (status == STATUS_OK)
        status = etcd_source_login(copy->source, options->user, slice_from_secret(&password));
    secret_done(&password);
    return status;
}

static enum status open_cluster(struct copy *copy, const char *placement) {
    const struct router_runtime_config config = {
        .placement = placement,
        .router = {.protected_prefix = &ledger_protected_prefix,
                   .default_timeout_us = copy->timeout_us,
                   .attempt_timeout_us = 2000000,
                   .seed = prng_seed_from_system()}};
    return router_runtime_new(kv_loop(copy->session), &config, &copy->error, &copy->runtime);
}

/* The last transactions release their locks behind their answers. */
static void close_cluster(struct copy *copy) {
    struct router *router = router_runtime_router(copy->runtime);
    uint64_t until_us = now_us(copy) + DRAIN_US;
    while (!router_drain(router, now_us(copy)) && now_us(copy) < until_us)
        rpc_loop_pause(kv_loop(copy->session), DRAIN_PAUSE_US);
    router_runtime_free(copy->runtime);
}

int import_etcd(struct kv_session *session, const struct import_etcd_options *options,
                bool may_overwrite) {
    if (!options->placement[0]) {
        common_complain_text(
            "import",
            "--from-etcd writes to the nodes directly; name the cluster with --placement");
        return CMD_USAGE;
    }
    struct copy copy = {.session = session,
                        .may_overwrite = may_overwrite,
                        .timeout_us = kv_session_options(session)->timeout_ms * 1000};
    if (succeeds(&copy, open_source(&copy, options)) &&
        succeeds(&copy, open_cluster(&copy, options->placement)))
        copy_all(&copy);
    if (copy.exit_code != CMD_OK) common_complain("import", &copy.error);
    if (copy.exit_code != CMD_OK &&
        (copy.progress.rows + copy.leases > 0 || copy.exit_code == CMD_UNKNOWN))
        common_complain_text("import", "the copy is incomplete; run the import again");
    if (copy.runtime) close_cluster(&copy);
    etcd_source_free(copy.source);
    arena_done(&copy.arena);
    buf_done(&copy.error);
    return copy.exit_code;
}
