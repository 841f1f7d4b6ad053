/* A node checks a user's request itself. Ada may read and write a*, read b*, and write c*. */
#include "base/access/access_change.h"
#include "base/prng.h"
#include "range/locks/internal.h"
#include "range/permissions.h"
#include "range/requests/journal_check.h"
#include "storage/mvcc.h"
#include "tests/range/harness/solo.h"
#include "txn/journal/entry.h"
#include "txn/reserved.h"
#include "txn/status_probe.h"

#define S(text) slice_from_text(text)
#define PERMITTED(request) SOLO_EXPECT(as("ada", request), RANGE_REPLY_OK)
#define DENIED(request) SOLO_EXPECT(as("ada", request), RANGE_REPLY_DENIED)

static struct access_policy *policy;

static void change(struct access_change change) {
    struct buf error = {0};
    cr_assert_eq(access_policy_change(&policy, &change, &error), STATUS_OK);
    range_store_set_policy(solo.store, policy);
}

static void grant(const char *prefix, uint32_t permissions) {
    change((struct access_change){.kind = ACCESS_ROLE_GRANT,
                                  .role = S("clerk"),
                                  .prefix = S(prefix),
                                  .permissions = permissions});
}

static void revoke_on(const char *prefix, uint32_t permissions) {
    change((struct access_change){.kind = ACCESS_ROLE_REVOKE,
                                  .role = S("clerk"),
                                  .prefix = S(prefix),
                                  .permissions = permissions});
}

static void start(void) {
    solo_init();
    solo_start();
    policy = access_policy_new();
    change((struct access_change){.kind = ACCESS_USER_ADD, .user = S("ada")});
    change((struct access_change){.kind = ACCESS_ROLE_ADD, .role = S("clerk")});
    change((struct access_change){.kind = ACCESS_USER_GRANT, .user = S("ada"), .role = S("clerk")});
    grant("a", ACCESS_READ | ACCESS_WRITE);
    grant("b", ACCESS_READ);
    grant("c", ACCESS_WRITE);
}

static void stop(void) {
    access_policy_unref(policy);
    solo_done();
}

TestSuite(range_authorize, .init = start, .fini = stop, .timeout = 120);

static const struct range_reply *as(const char *user, struct range_request request) {
    request.user = S(user);
    return solo_ask(request);
}

static struct range_request get(const char *key) {
    return solo_get(key, RANGE_READ_LINEARIZABLE);
}

static struct range_request claim(const char *key, enum range_claim_action action) {
    static struct range_claim claim;
    claim = (struct range_claim){.action = action, .request_id = S("id")};
    struct range_request request = get(key);
    request.claim = &claim;
    return request;
}

static struct range_request operation(enum txn_op_kind kind, const char *key) {
    struct txn_op ops[] = {{.kind = TXN_OP_PUT, .key = S("a0")}, {.kind = kind, .key = S(key)}};
    return solo_command((struct txn_command){.op_count = 2, .ops = ops});
}

static struct range_request guarded(enum txn_guard_kind kind, const char *key, const char *end) {
    struct txn_guard guard = {.kind = kind, .key = S(key), .end = S(end)};
    return solo_command(
        (struct txn_command){.request_id = S("d-id"), .guard_count = 1, .guards = &guard});
}

Test(range_authorize, reads_need_read_on_every_key) {
    struct range_request two = get("a");
    two.key_count = 2;
    two.keys = (struct slice[]){S("a"), S("c")};
    PERMITTED(get("b"));
    DENIED(two);
    DENIED(solo_get("c", RANGE_READ_STALE));
    PERMITTED(solo_scan("a", "c"));
    DENIED(solo_scan("a", "c0"));
    DENIED(solo_scan("a", ""));
    PERMITTED(solo_watch("a", "c", RANGE_WATCH_FROM_NOW));
    DENIED(solo_watch("a", "d", RANGE_WATCH_FROM_NOW));
}

Test(range_authorize, a_scan_before_the_least_key_needs_no_grant) {
    struct range_request request = solo_scan("", "");
    request.end = RANGE_LEAST_KEY;
    PERMITTED(request);
    request.end = SLICE_LITERAL("\0\0");
    DENIED(request);
}

Test(range_authorize, a_sample_needs_read_even_from_an_admin) {
    struct range_request request = solo_scan("c", "d");
    grant("", ACCESS_ADMIN);
    solo.session.user = S("ada");
    request.keys_only = true;
    PERMITTED(request);
    request.sample_bytes = 1;
    DENIED(request);
}

Test(range_authorize, operations_that_tell_of_values_need_read_too) {
    for (enum txn_op_kind kind = TXN_OP_PUT; kind < TXN_OP_KINDS_END; kind++) {
        if (!txn_op_traits(kind)->name || kind == TXN_OP_CLEAR) continue;
        PERMITTED(operation(kind, "a"));
        DENIED(operation(kind, "b"));
        if (kind == TXN_OP_PUT || kind == TXN_OP_DELETE)
            PERMITTED(operation(kind, "c"));
        else
            DENIED(operation(kind, "c"));
    }
    DENIED(solo_put("b", "1"));
    cr_assert_str_empty(solo_value("b"));
}

Test(range_authorize, a_clear_needs_write_on_all_of_its_span) {
    struct txn_op clear = txn_clear_op(S("a"), S("d"));
    DENIED(solo_command((struct txn_command){.op_count = 1, .ops = &clear}));
}

Test(range_authorize, guards_need_read) {
    for (enum txn_guard_kind kind = TXN_GUARD_EXISTS; kind <= TXN_GUARD_ANCHOR; kind++) {
        PERMITTED(guarded(kind, "b", ""));
        DENIED(guarded(kind, "c", ""));
    }
    PERMITTED(guarded(TXN_GUARD_UNCHANGED, "a", "c"));
    DENIED(guarded(TXN_GUARD_UNCHANGED, "a", "d"));
    DENIED(guarded(TXN_GUARD_EXISTS, "d-id", ""));
}

/* Else a scraper could fill the disks with records. */
Test(range_authorize, own_request_records_need_write_on_some_key) {
    struct txn_status_probe probe;
    txn_status_probe_init(&probe, S("id"), S("d"), false);
    const struct range_request requests[] = {solo_command(probe.command),
                                             guarded(TXN_GUARD_ANCHOR, "d-id", ""),
                                             guarded(TXN_GUARD_EXISTS, "b", "")};
    for (size_t i = 0; i < SOLO_COUNT(requests); i++) {
        PERMITTED(requests[i]);
        SOLO_EXPECT(as("removed", requests[i]), RANGE_REPLY_DENIED);
    }
    revoke_on("a", ACCESS_WRITE);
    PERMITTED(requests[0]);
    revoke_on("c", ACCESS_WRITE);
    grant("", ACCESS_READ | ACCESS_MONITOR | ACCESS_BACKUP);
    for (size_t i = 0; i < SOLO_COUNT(requests); i++)
        DENIED(requests[i]);
}

/* It asks for no record, and the guard that fails tells whether the key exists. */
Test(range_authorize, a_probe_without_a_request_id_is_an_ordinary_write) {
    struct txn_status_probe probe;
    txn_status_probe_init(&probe, SLICE_EMPTY, S("d"), false);
    DENIED(solo_command(probe.command));
}

Test(range_authorize, locks_need_write) {
    for (enum range_claim_action each = RANGE_CLAIM_ACQUIRE; each < RANGE_CLAIM_RELEASE; each++) {
        PERMITTED(claim("a", each));
        DENIED(claim("b", each));
    }
    PERMITTED(claim("b", RANGE_CLAIM_RELEASE));
    DENIED(solo_lock("b"));
    PERMITTED(solo_lock("c"));
    DENIED(solo_release("c", 0));
}

Test(range_authorize, a_direct_user_is_checked_as_itself) {
    solo.session.user = S("ada");
    DENIED(get("a"));
    grant("", ACCESS_MONITOR);
    PERMITTED(get("a"));
    SOLO_EXPECT(as("root", get("c")), RANGE_REPLY_DENIED);
    SOLO_EXPECT(solo_ask(get("c")), RANGE_REPLY_DENIED);
    DENIED(solo_put("a", "1"));
    DENIED(claim("a", RANGE_CLAIM_RELEASE));
    DENIED(solo_watch("a", "b", RANGE_WATCH_FROM_NOW));
    grant("", ACCESS_ADMIN);
    PERMITTED(solo_put("a", "1"));
    PERMITTED(claim("a", RANGE_CLAIM_RELEASE));
    PERMITTED(solo_watch("a", "b", RANGE_WATCH_FROM_NOW));
    DENIED(solo_watch("c", "d", RANGE_WATCH_FROM_NOW));
    DENIED(solo_put("b", "1"));
    DENIED(solo_scan("c", "d"));
}

Test(range_authorize, a_direct_reader_is_not_shown_the_lock_that_it_meets) {
    SOLO_EXPECT(solo_ask(solo_lock("a")), RANGE_REPLY_OK);
    grant("", ACCESS_MONITOR);
    solo.session.user = S("ada");
    for (int is_admin = 0; is_admin < 2; is_admin++) {
        const struct range_reply *reply = solo_ask(get("a"));
        solo_run_us(2 * RANGE_LOCK_PATIENCE_US);
        SOLO_EXPECT(reply, RANGE_REPLY_LOCKED);
        cr_assert_eq(reply->text.len > 0, is_admin);
        grant("", ACCESS_ADMIN);
    }
}

Test(range_authorize, a_server_administers_no_range_in_any_name) {
    const enum range_request_kind kinds[] = {RANGE_SPLIT, RANGE_MERGE, RANGE_TRANSFER,
                                             RANGE_CHANGE_REPLICAS};
    solo.session.of_server = true;
    for (size_t i = 0; i < SOLO_COUNT(kinds); i++) {
        const struct range_request request = {
            .kind = kinds[i], .range_id = SOLO_MIDDLE, .split_key = S("h")};
        SOLO_EXPECT(solo_ask(request), RANGE_REPLY_DENIED);
        SOLO_EXPECT(as("root", request), RANGE_REPLY_DENIED);
    }
    PERMITTED(solo_put("a", "1"));
}

Test(range_authorize, a_waiting_watch_is_told_nothing_after_a_revocation) {
    grant("", ACCESS_ADMIN);
    uint64_t before = solo_write(solo_put("a", "1"));
    solo.session.user = S("ada");
    const struct range_reply *kept = solo_ask(solo_watch("a", "b", before));
    const struct range_reply *lost = solo_ask(solo_watch("b", "c", before));
    SOLO_EXPECT(lost, SOLO_WAITS);
    revoke_on("b", ACCESS_READ);
    grant("b", ACCESS_WRITE);
    solo_write(solo_put("b", "secret"));
    SOLO_EXPECT(lost, RANGE_REPLY_DENIED);
    solo_write(solo_put("a", "2"));
    SOLO_EXPECT(kept, RANGE_REPLY_OK);
}

Test(range_authorize, range_commands_need_admin) {
    const enum range_request_kind kinds[] = {RANGE_SPLIT, RANGE_MERGE, RANGE_TRANSFER};
    grant("g", ACCESS_ADMIN); /* the beginning of the range only */
    for (int granted = 0; granted < 2; granted++) {
        for (size_t i = 0; i < SOLO_COUNT(kinds); i++) {
            const struct range_request request = {
                .kind = kinds[i], .range_id = SOLO_MIDDLE, .split_key = S("h")};
            cr_assert_eq(as("ada", request)->code == RANGE_REPLY_DENIED, !granted, "kind %zu", i);
        }
        for (char prefix[] = "h"; !granted && prefix[0] < 'p'; prefix[0]++)
            grant(prefix, ACCESS_ADMIN);
    }
}

Test(range_authorize, changing_replicas_needs_admin_on_the_cluster) {
    const struct range_request request = {.kind = RANGE_CHANGE_REPLICAS, .range_id = SOLO_MIDDLE};
    for (char prefix[] = "g"; prefix[0] < 'p'; prefix[0]++)
        grant(prefix, ACCESS_ADMIN);
    DENIED(request);
    grant("", ACCESS_ADMIN);
    cr_assert_neq(as("ada", request)->code, RANGE_REPLY_DENIED);
}

Test(range_authorize, without_a_policy_only_root_is_served) {
    range_store_set_policy(solo.store, NULL);
    SOLO_EXPECT(as("ada", get("a")), RANGE_REPLY_UNAVAILABLE);
    SOLO_EXPECT(as("root", get("a")), RANGE_REPLY_OK);
}

Test(range_authorize, reserved_keys_need_no_grant_but_those_beside_them_do) {
    struct slice keys[] = {txn_reserved_key(&solo.arena, S("lease")), S("q")};
    struct txn_op ops[] = {{.kind = TXN_OP_PUT, .key = keys[0]},
                           {.kind = TXN_OP_PUT, .key = keys[1]}};
    struct range_request read = get("q"), scan = solo_scan("q", "");
    read.reserved = scan.reserved = true;
    read.keys = keys;
    PERMITTED(read);
    read.key_count = 2;
    DENIED(read);
    DENIED(scan);
    scan.start = keys[0];
    PERMITTED(scan);
    PERMITTED(solo_command((struct txn_command){.reserved = true, .op_count = 1, .ops = ops}));
    DENIED(solo_command((struct txn_command){.reserved = true, .op_count = 2, .ops = ops}));
    grant("", ACCESS_READ | ACCESS_MONITOR);
    solo.session.user = S("ada"); /* no router stands in between */
    PERMITTED(get("q"));
    DENIED(read);
    DENIED(scan);
}

/* ---- the keys of a user who may only append ---- */

static void store(struct slice key, const char *value) {
    struct txn_op op = {.kind = value ? TXN_OP_PUT : TXN_OP_DELETE, .key = key};
    if (value) op.value = S(value);
    SOLO_EXPECT(solo_ask(solo_command((struct txn_command){.op_count = 1, .ops = &op})),
                RANGE_REPLY_OK);
}

static struct range_request inserts(struct arena *arena, uint32_t count, struct slice padding) {
    struct txn_op *ops = ARENA_NEW_ARRAY(arena, struct txn_op, count);
    for (uint32_t i = 0; i < count; i++) {
        uint8_t *key = arena_alloc(arena, 2 + padding.len);
        key[0] = 'b';
        key[1] = (uint8_t)('0' + i);
        memcpy(key + 2, padding.data, padding.len);
        ops[i] = (struct txn_op){.kind = TXN_OP_INSERT, .key = {key, 2 + padding.len}};
    }
    return solo_command((struct txn_command){.op_count = count, .ops = ops});
}

Test(range_authorize, append_allows_no_insert_that_expires) {
    struct txn_op op = {.kind = TXN_OP_INSERT, .key = S("b"), .tracked = true, .lease = 7};
    const struct txn_command command = {.op_count = 1, .ops = &op};
    grant("b", ACCESS_APPEND);
    DENIED(solo_command(command));
    op = (struct txn_op){.kind = TXN_OP_INSERT, .key = S("b"), .ttl_ms = 1000};
    struct range_permission_check check = {.policy = policy, .user = S("ada")};
    cr_assert(!range_permits_command(&check, &command)); /* as a router sees it */
    op.ttl_ms = 0;
    PERMITTED(solo_command(command));
}

Test(range_authorize, zero_bytes_cost_no_reads) {
    static const uint8_t key[4000] = "b";
    struct range_journal_check check = {.engine = solo.store->engine};
    store(slice_make(key, 2000), "text");
    cr_assert_eq(range_journal_check_key(&check, slice_make(key, sizeof(key))),
                 RANGE_JOURNAL_OUTSIDE);
    cr_assert_lt(check.steps, 20);
    struct arena arena = {0};
    grant("b", ACCESS_APPEND);
    PERMITTED(inserts(&arena, 50, slice_make(key + 1, sizeof(key) - 1)));
    arena_done(&arena);
}

/* Each of these marks needs a read of its own. */
Test(range_authorize, the_reads_for_append_count_against_the_limit_of_work) {
    uint8_t marks[3999];
    for (size_t i = 0; i < sizeof(marks); i++)
        marks[i] = (uint8_t) "\0j0"[i % 3];
    struct arena arena = {0};
    grant("b", ACCESS_APPEND);
    PERMITTED(inserts(&arena, 1, slice_make(marks, sizeof(marks))));
    const struct range_reply *reply =
        as("ada", inserts(&arena, 50, slice_make(marks, sizeof(marks))));
    SOLO_EXPECT(reply, RANGE_REPLY_DENIED);
    cr_assert(strstr(arena_copy_text(&arena, reply->text), "limit of work"));
    arena_done(&arena);
}

static struct slice draw_key(struct prng *prng, struct arena *arena) {
    static const char *const pieces[] = {
        "", "", "", "a", "j", "jff", "jg", "k", "jffffffffffffffffffff"};
    struct buf key = buf_from_slice(S("b"));
    for (uint64_t count = prng_below(prng, 5); count > 0; count--) {
        if (prng_below(prng, 4) > 0) buf_append_byte(&key, 0);
        buf_append(&key, S(pieces[prng_below(prng, SOLO_COUNT(pieces))]));
    }
    struct slice kept = arena_copy(arena, slice_from_buf(&key));
    buf_done(&key);
    return kept;
}

static bool note_entry(void *ctx, struct slice key, const struct mvcc_version *newest) {
    *(bool *)ctx = txn_journal_counter_of(key).len < key.len;
    return false;
}

/* By reading every prefix. */
static bool lies_in_journal(struct slice key, struct arena *arena) {
    const struct mvcc_reader reader = {.engine = solo.store->engine};
    struct buf value = {0};
    bool found = false;
    for (struct slice counter = {0}; !found && txn_journal_next_counter(key, 0, &counter);) {
        const struct txn_journal_head head = txn_journal_head(arena, counter, 0);
        struct mvcc_version version;
        if (slice_has_prefix(key, head.names))
            cr_assert_eq(mvcc_each_newest(&reader, head.names, head.end, note_entry, &found),
                         STATUS_OK);
        if (mvcc_get(&reader, counter, UINT64_MAX, &value, &version) == STATUS_OK)
            found |= version.kind == MVCC_PUT && slice_equal(version.value, S("1"));
    }
    buf_done(&value);
    return found;
}

Test(range_authorize, no_journal_is_skipped_with_the_prefixes_that_are_not_read) {
    static const char *const values[] = {"1", "text", "text", "text", NULL};
    struct prng prng;
    struct arena arena = {0};
    uint32_t inside = 0;
    prng_init(&prng, 1);
    for (uint32_t round = 0; round < 100; round++) {
        store(draw_key(&prng, &arena), values[prng_below(&prng, SOLO_COUNT(values))]);
        struct range_journal_check check = {.engine = solo.store->engine};
        for (uint32_t i = 0; i < 200; i++) {
            struct slice key = draw_key(&prng, &arena);
            bool expected = lies_in_journal(key, &arena);
            cr_assert_eq(range_journal_check_key(&check, key),
                         expected ? RANGE_JOURNAL_INSIDE : RANGE_JOURNAL_OUTSIDE);
            inside += expected;
        }
    }
    cr_assert(inside > 1000 && inside < 19000, "%u", inside);
    arena_done(&arena);
}
