/* A request is a user's in one of two ways.
 *
 * Forwarded: a router names the user in the request. It has made the request id the user's own,
 * and it keeps descriptors and locks, which refusals show, to itself. It forwards reads and
 * writes, never a command on a range.
 *
 * Direct: the session is the user's, and what its requests name is ignored. Nobody stands in
 * between, so it needs more. */
#include "range/requests/internal.h"

#include <stdatomic.h>
#include <stdio.h>

#include "base/assert.h"
#include "base/mutex.h"
#include "range/audit_rules.h"
#include "range/metrics.h"
#include "range/permissions.h"
#include "range/requests/journal_check.h"
#include "txn/reserved.h"

#define AUDIT_AGAIN_US 60000000U

void range_authorizer_init(struct range_authorizer *authorizer) {
    ASSERT(pthread_mutex_init(&authorizer->lock, NULL) == 0);
}

void range_authorizer_done(struct range_authorizer *authorizer) {
    access_policy_unref(authorizer->policy);
    ASSERT(pthread_mutex_destroy(&authorizer->lock) == 0);
}

void range_store_set_policy(struct range_store *store, struct access_policy *policy) {
    struct range_authorizer *authorizer = store->authorizer;
    mutex_lock(&authorizer->lock);
    struct access_policy *before = authorizer->policy;
    authorizer->policy = access_policy_ref(policy);
    mutex_unlock(&authorizer->lock);
    access_policy_unref(before);
}

static bool permits_everywhere(struct range_permission_check *check,
                               enum access_permission permission) {
    return range_permits_span(check, permission, SLICE_EMPTY, SLICE_EMPTY);
}

/* With request ids, claims and steps of transactions a user could act in the name of others. */
static bool permits_direct(struct range_permission_check *check,
                           const struct range_request *request) {
    if (permits_everywhere(check, ACCESS_ADMIN)) return true;
    if (request->kind == RANGE_WRITE || request->kind == RANGE_WATCH) return false;
    if (request->reserved || request->kind == RANGE_RENEW) return false;
    if (request->kind == RANGE_GET && (request->claim || request->record_id.len > 0)) return false;
    return permits_everywhere(check, ACCESS_MONITOR);
}

static bool permits_write(struct range_permission_check *check, struct slice encoded,
                          struct range_worker *worker) {
    struct txn_command command;
    if (txn_command_decode(encoded, &worker->arena, &command) != STATUS_OK ||
        (command.part && command.part->phase != TXN_PREWRITE))
        return permits_everywhere(check, ACCESS_WRITE); /* its keys are not known */
    if (!range_permits_command(check, &command)) return false;
    struct range_journal_check journals = {.engine = worker->store->engine};
    for (uint32_t i = 0; check->relies_on_append && i < command.op_count; i++) {
        const struct slice key = command.ops[i].key;
        if (command.ops[i].is_bookkeeping || txn_key_is_reserved(key) ||
            range_permits_key(check, ACCESS_WRITE, key))
            continue;
        enum range_journal_verdict verdict = range_journal_check_key(&journals, key);
        check->lies_in_journal = verdict == RANGE_JOURNAL_INSIDE;
        check->took_too_much_work = verdict == RANGE_JOURNAL_TOO_MUCH_WORK;
        if (verdict != RANGE_JOURNAL_OUTSIDE) return false;
    }
    return true;
}

static bool permits_range_admin(struct range_permission_check *check,
                                const struct range_replica *replica) {
    if (!replica) return true; /* it is refused, or checked by the worker that has the range */
    /* The second check gives a denial that names no bounds. */
    return range_permits_span(check, ACCESS_ADMIN, slice_from_buf(&replica->descriptor.start),
                              slice_from_buf(&replica->descriptor.end)) ||
           permits_everywhere(check, ACCESS_ADMIN);
}

static bool exports(const struct range_request *request) {
    return request->kind == RANGE_EXPORT ||
           (request->kind == RANGE_WATCH && request->watch->exports);
}

/* A record's outcome may tell of any key of its request. A direct session sees the bounds of
 * ranges, which are keys too. */
static bool permits_export(struct range_permission_check *check,
                           const struct range_request *request, bool direct) {
    if (permits_everywhere(check, ACCESS_BACKUP)) return true;
    if (request->kind == RANGE_WATCH || request->export->records) return false;
    return range_permits_span(check, ACCESS_BACKUP, request->start, request->end) &&
           (!direct || permits_direct(check, request));
}

/* The router has made the request id the user's own. A write that is repeated reads its record, so
 * a writer of the anchor needs no permission to read it. A refusal names read. */
static bool permits_records(struct range_permission_check *check,
                            const struct range_request *request) {
    for (uint32_t i = 0; i < request->key_count; i++) {
        const struct slice anchor = request->keys[i];
        if (!range_permits_key(check, ACCESS_WRITE, anchor) &&
            !range_permits_key(check, ACCESS_APPEND, anchor) &&
            !range_permits_key(check, ACCESS_READ, anchor))
            return false;
    }
    return true;
}

/* Bookkeeping locks keys for its callers. Routers pass on no other claim of such a user. */
static bool permits_bookkeeping_claim(struct range_permission_check *check,
                                      const struct range_request *request) {
    for (uint32_t i = 0; i < request->key_count; i++)
        if (!range_permits_key(check, ACCESS_LEDGER, request->keys[i])) return false;
    return true;
}

static bool permits_interval_claims(struct range_permission_check *check,
                                    const struct range_request *request) {
    for (uint32_t i = 0; i < request->key_count; i++)
        if (!range_permits_interval_claim(check, request->keys[i], request->claim->end,
                                          request->claim))
            return false;
    return true;
}

/* The router answers for what it does with reserved keys. */
static bool permits_get(struct range_permission_check *check, const struct range_request *request) {
    if (request->record_id.len > 0) return permits_records(check, request);
    if (request->claim && request->claim->end.len > 0)
        return permits_interval_claims(check, request);
    if (request->claim && permits_bookkeeping_claim(check, request)) return true;
    if (!request->reserved)
        return range_permits_get(check, request->keys, request->key_count, request->claim);
    for (uint32_t i = 0; i < request->key_count; i++)
        if (!txn_key_is_reserved(request->keys[i]) &&
            !range_permits_get(check, &request->keys[i], 1, request->claim))
            return false;
    return true;
}

/* Agents of backups and feeds read directly. That shows nothing that an export would not. */
static bool permits_agent(struct range_permission_check *check,
                          const struct range_request *request) {
    if (permits_everywhere(check, ACCESS_BACKUP)) return true;
    if (request->kind == RANGE_CLOSE)
        return access_allows_some_key(check->policy, check->user, ACCESS_BACKUP);
    return !request->reserved &&
           range_permits_span(check, ACCESS_BACKUP, request->start, request->end);
}

static bool permits(struct range_permission_check *check, struct range_worker *worker,
                    const struct range_request *request, bool direct) {
    if (exports(request)) return permits_export(check, request, direct);
    bool reads =
        request->kind == RANGE_SCAN || request->kind == RANGE_WATCH || request->kind == RANGE_CLOSE;
    if (direct && reads && permits_agent(check, request)) return true;
    if (direct && !permits_direct(check, request)) return false;
    if (reads && request->reserved && txn_key_is_reserved(request->start)) return true;
    switch (request->kind) {
    case RANGE_GET:
        return permits_get(check, request);
    case RANGE_SCAN: /* `admin range split` finds the range of a key by one without values */
        return range_permits_scan(check, request->start, request->end) ||
               (direct && request->keys_only && request->sample_bytes == 0 &&
                range_permits_span(check, ACCESS_ADMIN, request->start, request->end));
    case RANGE_WATCH:
        return range_permits_span(check, ACCESS_READ, request->start, request->end);
    case RANGE_WRITE:
        return permits_write(check, request->command, worker);
    case RANGE_SPLIT:
    case RANGE_MERGE:
        return range_permits_key(check, ACCESS_ADMIN, request->split_key);
    case RANGE_TRANSFER:
        return permits_range_admin(check, range_worker_find(worker, request->range_id));
    case RANGE_CHANGE_REPLICAS: /* it goes past placement's rules, and uses other nodes' disks */
        return permits_everywhere(check, ACCESS_ADMIN);
    case RANGE_DESCRIBE:
    case RANGE_SIGNAL:
    case RANGE_CLOSE: /* it speaks of watches that were permitted */
        return permits_direct(check, request);
    case RANGE_RENEW: /* as for a renewal through the log */
        return range_permits_some_write(check) || permits_everywhere(check, ACCESS_WRITE);
    case RANGE_IMPORT:
        return permits_everywhere(check, ACCESS_ADMIN);
    case RANGE_EXPORT: /* decided above */
        break;
    }
    return false;
}

static const struct {
    const char *action; /* in the audit log */
    bool is_admin;
} kinds[] = {
    [RANGE_GET] = {"range get", false},
    [RANGE_SCAN] = {"range scan", false},
    [RANGE_WRITE] = {"range write", false},
    [RANGE_WATCH] = {"range watch", false},
    [RANGE_CLOSE] = {"range close", false},
    [RANGE_RENEW] = {"range renew", false},
    [RANGE_SIGNAL] = {"range signal", false},
    [RANGE_EXPORT] = {"range export", false},
    [RANGE_IMPORT] = {"range import", false},
    [RANGE_DESCRIBE] = {"range describe", false},
    [RANGE_TRANSFER] = {"range transfer", true},
    [RANGE_CHANGE_REPLICAS] = {"range change-replicas", true},
    [RANGE_SPLIT] = {"range split", true},
    [RANGE_MERGE] = {"range merge", true},
};

#define PRINCIPAL_BYTES (sizeof("user:") + ACCESS_NAME_BYTES_MAX)

static const char *principal_of(struct slice user, char text[PRINCIPAL_BYTES]) {
    snprintf(text, PRINCIPAL_BYTES, "user:%.*s", (int)user.len, (const char *)user.data);
    return text;
}

/* The record says that the command was permitted, not what became of it. False: the log has no room
 * for it. Were it done all the same, a flood of idle commands would hide the one that counts. */
static bool audit_admin(struct range_permission_check *check, const struct range_request *request) {
    char principal[PRINCIPAL_BYTES];
    struct buf detail = {0};
    buf_printf(&detail, "permitted: range=%lu", request->range_id);
    if (request->kind == RANGE_TRANSFER) buf_printf(&detail, " to_node=%lu", request->to_node);
    for (uint32_t i = 0; i < request->change_count; i++)
        buf_printf(&detail, " node=%lu", request->changes[i].node_id);
    const struct audit_event event = {.kind = AUDIT_ADMIN,
                                      .principal = principal_of(check->user, principal),
                                      .action = kinds[request->kind].action,
                                      .delegated = !permits_everywhere(check, ACCESS_ADMIN),
                                      .detail = slice_from_buf(&detail),
                                      .key = request->split_key,
                                      .succeeded = true};
    bool recorded = audit_try_record(&event);
    buf_done(&detail);
    return recorded;
}

static void record(const void *check, const struct audit_event *event) {
    char principal[PRINCIPAL_BYTES];
    struct audit_event whole = *event;
    whole.principal = principal_of(((const struct range_permission_check *)check)->user, principal);
    audit_record(&whole);
}

/* A feed asks many times a second, so each user, rule and action is recorded once a minute. */
static bool audit_span(struct range_worker *worker, const struct range_auditor *auditor,
                       const char *action, struct slice start, struct slice end) {
    const struct range_permission_check *check = auditor->ctx;
    uint64_t seed = checksum64_seeded(slice_from_text(action), worker->now_us / AUDIT_AGAIN_US);
    seed = checksum64_seeded(check->user, seed);
    for (size_t i = 0; i < auditor->rules.count; i++) {
        const struct access_row *rule = &auditor->rules.items[i];
        uint64_t hash = checksum64_seeded(rule->item, seed);
        _Atomic uint64_t *seen = &worker->store->authorizer->audited[hash % RANGE_AUDITED_MAX];
        if (!range_span_overlaps_rule(start, end, rule) || atomic_load(seen) == hash) continue;
        if (!range_audit_rule(auditor, rule, action, start)) return false;
        atomic_store(seen, hash);
    }
    return true;
}

/* Of a direct session. False: the log has no room. */
static bool audit_data(const struct range_permission_check *check, struct range_worker *worker,
                       const struct range_request *request) {
    const struct range_auditor auditor = {access_audit_rules(check->policy), record, check,
                                          worker->store->config.protected_prefix};
    if (auditor.rules.count == 0) return true;
    if (exports(request) || request->kind == RANGE_SCAN || request->kind == RANGE_WATCH)
        return audit_span(worker, &auditor,
                          kinds[exports(request) ? RANGE_EXPORT : request->kind].action,
                          request->start, request->end);
    const struct range_replica *replica = range_worker_find(worker, request->range_id);
    if (replica && request->kind == RANGE_IMPORT)
        return audit_span(worker, &auditor, kinds[RANGE_IMPORT].action,
                          slice_from_buf(&replica->descriptor.start),
                          slice_from_buf(&replica->descriptor.end));
    struct txn_command command;
    return request->kind != RANGE_WRITE ||
           txn_command_decode(request->command, &worker->arena, &command) != STATUS_OK ||
           range_audit_command(&auditor, &command);
}

static void deny(struct range_worker *worker, struct range_client *client,
                 const struct range_request *request, const struct range_permission_check *check) {
    char principal[PRINCIPAL_BYTES];
    struct audit_event event = range_denial_event(check);
    event.principal = principal_of(check->user, principal);
    event.action = kinds[request->kind].action;
    audit_record(&event);
    struct buf text = {0};
    range_denial_describe(check, &text);
    metric_add(&metric_range_refused_denied_total, 1);
    range_refuse_text(worker, client, request->call_id, RANGE_REPLY_DENIED, slice_from_buf(&text));
    buf_done(&text);
}

static void deny_server(struct range_worker *worker, struct range_client *client,
                        const struct range_request *request) {
    const struct slice text =
        SLICE_LITERAL("a server's certificate does not administer ranges; use an administrator's");
    metric_add(&metric_range_refused_denied_total, 1);
    audit_record(&(struct audit_event){.kind = AUDIT_REFUSAL,
                                       .principal = "server",
                                       .action = kinds[request->kind].action,
                                       .detail = text});
    range_refuse_text(worker, client, request->call_id, RANGE_REPLY_DENIED, text);
}

bool range_may_see_locks(struct range_worker *worker, const struct range_client *client) {
    if (client->session->user.len == 0) return true;
    struct access_policy *policy = range_authorizer_policy(worker->store->authorizer);
    struct range_permission_check check = {.policy = policy, .user = client->session->user};
    bool may = permits_everywhere(&check, ACCESS_ADMIN);
    access_policy_unref(policy);
    return may;
}

bool range_authorize_read(struct range_store *store, const struct range_session *session,
                          const struct range_request *request) {
    if (session->user.len > 0) return false;
    if (request->user.len == 0) return true;
    struct access_policy *policy = range_authorizer_policy(store->authorizer);
    struct range_permission_check check = {.policy = policy, .user = request->user};
    const bool is_permitted = request->kind == RANGE_GET
                                  ? permits_get(&check, request)
                                  : range_permits_scan(&check, request->start, request->end);
    access_policy_unref(policy);
    return is_permitted;
}

bool range_authorize(struct range_worker *worker, struct range_client *client,
                     const struct range_request *request) {
    if (client->session->of_server && kinds[request->kind].is_admin) {
        deny_server(worker, client, request);
        return false;
    }
    bool direct = client->session->user.len > 0;
    if (!direct && request->user.len == 0) return true; /* a server's own */
    struct access_policy *policy = range_authorizer_policy(worker->store->authorizer);
    struct range_permission_check check = {.policy = policy,
                                           .user = direct ? client->session->user : request->user};
    bool permitted = permits(&check, worker, request, direct);
    bool administers =
        kinds[request->kind].is_admin && range_worker_find(worker, request->range_id);
    if (!permitted && !policy) {
        range_refuse_text(worker, client, request->call_id, RANGE_REPLY_UNAVAILABLE,
                          SLICE_LITERAL(RANGE_NO_POLICY));
    } else if (!permitted) {
        deny(worker, client, request, &check);
    } else if ((administers && !audit_admin(&check, request)) ||
               (direct && !audit_data(&check, worker, request))) {
        range_refuse(worker, client, request->call_id, RANGE_REPLY_BUSY);
        permitted = false;
    }
    access_policy_unref(policy);
    return permitted;
}
