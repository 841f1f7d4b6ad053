/* What people set, as the replicated state keeps it. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "placement/state/birth.h"
#include "placement/state/certificates.h"
#include "placement/state/state.h"
#include "tests/memory_engine/memory_engine.h"

static struct storage_engine *engine;
static struct storage_batch *batch;
static struct placement_state state;
static struct buf said; /* by the last refusal, NUL at its end */

static struct placement_outcome apply(const struct placement_command *command) {
    struct placement_outcome outcome = {.text = &said};
    buf_clear(&said);
    placement_state_apply(&state, command, batch, &outcome);
    placement_state_check(&state);
    buf_append_byte(&said, 0);
    return outcome;
}

static bool says(const char *text) {
    return strstr((const char *)said.data, text) != NULL;
}

static struct placement_command registration(uint8_t uuid, const char *name, const char *labels) {
    static char addresses[8][16];
    static uint32_t starts;
    (void)snprintf(addresses[uuid], sizeof(addresses[uuid]), "10.0.0.%u:1", uuid);
    struct placement_command command = {.kind = PLACEMENT_REGISTER};
    command.registration = (struct placement_register_request){
        .incarnation = placement_incarnation(++starts, 1),
        .address = slice_from_text(addresses[uuid]),
        .version = slice_from_text("1"),
        .range_version = 1,
        .name = slice_from_text(name),
        .labels = slice_from_text(labels),
    };
    memset(command.registration.uuid.bytes, uuid, 16);
    return command;
}

static enum status start_node(uint8_t uuid, const char *name, const char *labels) {
    struct placement_command command = registration(uuid, name, labels);
    return apply(&command).status;
}

static void set_up(void) {
    engine = memory_engine_new();
    batch = storage_batch_new(engine);
    placement_state_init(&state);
    struct placement_command form = {.kind = PLACEMENT_FORM};
    form.form = (struct placement_form){77, 1, 1, 0, SLICE_EMPTY};
    cr_assert_eq(apply(&form).status, STATUS_OK);
    for (uint8_t i = 1; i <= 3; i++)
        cr_assert_eq(start_node(i, "", ""), STATUS_OK);
}

static void tear_down(void) {
    placement_state_done(&state);
    storage_batch_free(batch);
    storage_close(engine);
    buf_done(&said);
}

TestSuite(placement_people, .init = set_up, .fini = tear_down);

static enum status set_text(uint64_t node_id, enum placement_node_field field, const char *text) {
    struct placement_command command = {.kind = PLACEMENT_NODE_SET};
    command.node = (struct placement_node_change){
        .node_id = node_id, .field = field, .text = slice_from_text(text)};
    return apply(&command).status;
}

static enum status set_state(uint64_t node_id, enum placement_node_state wanted) {
    struct placement_command command = {.kind = PLACEMENT_NODE_SET};
    command.node = (struct placement_node_change){
        .node_id = node_id, .field = PLACEMENT_NODE_STATE, .state = wanted};
    return apply(&command).status;
}

static enum status set(const char *key, const char *value) {
    struct placement_command command = {.kind = PLACEMENT_SETTING_SET};
    command.setting.key = slice_from_text(key);
    command.setting.value = slice_from_text(value);
    return apply(&command).status;
}

static enum status set_rule(const char *start, const char *end, uint32_t replicas) {
    struct placement_command command = {.kind = PLACEMENT_RULE_SET};
    command.rule = (struct placement_rule){.start = slice_from_text(start),
                                           .end = slice_from_text(end),
                                           .replicas = replicas,
                                           .replicas_in = slice_from_text("zone=a")};
    return apply(&command).status;
}

static uint64_t found(const char *text) {
    const struct placement_node *node = placement_state_find_node(&state, slice_from_text(text));
    return node ? node->node_id : 0;
}

/* A command that takes a name must never mean another node than the person does. */
Test(placement_people, a_name_means_one_node) {
    cr_expect_eq(found("10.0.0.2:1"), 2, "until it has a name, its address is one");
    cr_assert_eq(set_text(2, PLACEMENT_NODE_NAME, "left"), STATUS_OK);
    cr_expect_eq(found("left"), 2);
    cr_expect_eq(found("2"), 2);
    cr_expect_eq(set_text(3, PLACEMENT_NODE_NAME, "left"), STATUS_EXISTS);
    cr_expect(says("node 2"), "%s", (char *)said.data);
    cr_expect_eq(set_text(3, PLACEMENT_NODE_NAME, "10.0.0.1:1"), STATUS_EXISTS);
    cr_expect_eq(start_node(4, "left", ""), STATUS_EXISTS);
    cr_expect_eq(state.node_count, 3);
    cr_expect_eq(found("nobody"), 0);
    cr_expect_eq(found(""), 0);
}

/* A restart must not undo what a person has set since; a changed option must count. */
Test(placement_people, only_what_is_new_at_a_start_counts) {
    cr_assert_eq(start_node(1, "one", "zone=a"), STATUS_OK);
    cr_assert_eq(set_text(1, PLACEMENT_NODE_NAME, "first"), STATUS_OK);
    cr_assert_eq(set_text(1, PLACEMENT_NODE_LABELS, "zone=b"), STATUS_OK);
    cr_assert_eq(start_node(1, "one", "zone=a"), STATUS_OK);
    cr_expect_eq(found("first"), 1);
    cr_expect(slice_equal(slice_from_buf(&state.nodes[0].labels), slice_from_text("zone=b")));
    cr_assert_eq(start_node(1, "uno", "zone=c"), STATUS_OK);
    cr_expect_eq(found("uno"), 1);
    cr_expect(slice_equal(slice_from_buf(&state.nodes[0].labels), slice_from_text("zone=c")));
}

/* What is gone holds nothing back, and never returns: its replicas could vote twice. */
Test(placement_people, a_node_that_is_gone_stays_gone) {
    struct placement_command birth = {.kind = PLACEMENT_BIRTH};
    struct placement_command newer = registration(1, "", "");
    cr_assert_eq(apply(&birth).status, STATUS_OK);
    for (uint8_t i = 1; i <= 2; i++) {
        newer = registration(i, "", "");
        newer.registration.range_version = 2;
        cr_assert_eq(apply(&newer).status, STATUS_OK);
    }
    uint64_t book_version = state.book_version;
    cr_assert_eq(set_text(3, PLACEMENT_NODE_NAME, "third"), STATUS_OK);
    cr_assert_eq(state.range_version, 1);
    cr_assert_eq(set_state(3, PLACEMENT_NODE_GONE), STATUS_OK);
    cr_expect_eq(state.range_version, 2, "its program was the oldest");
    cr_expect_gt(state.book_version, book_version);
    cr_expect_eq(start_node(3, "", ""), STATUS_MISMATCH);
    cr_expect(says("empty --data-dir"), "%s", (char *)said.data);
    cr_expect_eq(set_state(3, PLACEMENT_NODE_UP), STATUS_MISMATCH);
    cr_expect_eq(set_text(2, PLACEMENT_NODE_NAME, "third"), STATUS_OK, "its name is free");
    newer = registration(4, "", "");
    newer.registration.range_version = 2;
    cr_expect_eq(apply(&newer).node_id, 4, "its id is not");
    cr_expect_eq(placement_state_present(&state), 3);
}

static struct buf snapshot_of(const struct placement_state *from) {
    struct buf bytes = {0};
    placement_state_snapshot(from, &bytes);
    return bytes;
}

/* Everything that was set is there after a restart, and on a member that was far behind. */
Test(placement_people, what_was_set_survives) {
    cr_assert_eq(set_text(1, PLACEMENT_NODE_NAME, "one"), STATUS_OK);
    cr_assert_eq(set_text(1, PLACEMENT_NODE_LABELS, "region=eu,zone=a"), STATUS_OK);
    cr_assert_eq(set_state(2, PLACEMENT_NODE_REMOVING), STATUS_OK);
    cr_assert_eq(set_state(3, PLACEMENT_NODE_GONE), STATUS_OK);
    cr_assert_eq(set("moves", "9"), STATUS_OK);
    cr_assert_eq(set("levels", "zone"), STATUS_OK);
    cr_assert_eq(set_rule("b", "c", 3), STATUS_OK);
    cr_assert_eq(set_rule("x", "", 5), STATUS_OK);
    const struct placement_command weight = {
        .kind = PLACEMENT_NODE_SET, .node = {1, PLACEMENT_NODE_WEIGHT, .weight_millis = 500}};
    const struct placement_command isolation = {.kind = PLACEMENT_ISOLATE,
                                                .isolation = {SLICE_LITERAL("bb/"), true}};
    cr_assert_eq(apply(&weight).status, STATUS_OK);
    cr_assert_eq(apply(&isolation).status, STATUS_OK);
    cr_assert_eq(placement_command_version(&weight), PLACEMENT_COMMAND_VERSION_OF(10));
    cr_assert_eq(placement_command_version(&isolation), PLACEMENT_COMMAND_VERSION_OF(10));
    cr_assert_eq(storage_write(engine, batch, STORAGE_SYNCED), STATUS_OK);
    struct buf expected = snapshot_of(&state);
    struct placement_state loaded, restored;
    placement_state_init(&loaded);
    placement_state_init(&restored);
    cr_assert_eq(placement_state_load(&loaded, engine), STATUS_OK);
    cr_assert_eq(placement_state_restore(&restored, slice_from_buf(&expected)), STATUS_OK);
    struct buf from_records = snapshot_of(&loaded), from_snapshot = snapshot_of(&restored);
    cr_expect(slice_equal(slice_from_buf(&from_records), slice_from_buf(&expected)));
    cr_expect(slice_equal(slice_from_buf(&from_snapshot), slice_from_buf(&expected)));
    cr_expect_eq(loaded.nodes[1].state, PLACEMENT_NODE_REMOVING);
    cr_expect_eq(loaded.nodes[0].weight_millis, 500);
    cr_expect_eq(loaded.options.isolations.count, 1);
    for (size_t i = 0; i < expected.len; i++) { /* a damaged one is refused or consistent */
        struct placement_state damaged;
        placement_state_init(&damaged);
        expected.data[i] ^= 1;
        if (!placement_state_restore(&damaged, slice_from_buf(&expected)))
            placement_state_check(&damaged);
        expected.data[i] ^= 1;
        placement_state_done(&damaged);
    }
    placement_state_done(&loaded);
    placement_state_done(&restored);
    buf_done(&from_records);
    buf_done(&from_snapshot);
    buf_done(&expected);
}

/* Of two rules for one key nobody could say which one counts. */
Test(placement_people, rules_do_not_overlap) {
    cr_assert_eq(set_rule("b", "d", 3), STATUS_OK);
    cr_expect_eq(set_rule("a", "c", 3), STATUS_MISMATCH);
    cr_expect_eq(set_rule("c", "e", 3), STATUS_MISMATCH);
    cr_expect_eq(set_rule("a", "", 3), STATUS_MISMATCH);
    cr_expect_eq(set_rule("a", "b", 5), STATUS_OK);
    cr_expect_eq(set_rule("d", "", 5), STATUS_OK);
    cr_expect_eq(set_rule("b", "c", 5), STATUS_OK, "in the place of its own");
    cr_expect_eq(state.options.rule_count, 3);
    cr_expect_eq(placement_options_rule(&state.options, slice_from_text("bb"))->replicas, 5);
    cr_expect_null(placement_options_rule(&state.options, slice_from_text("c")));
    cr_expect_null(placement_options_rule(&state.options, SLICE_EMPTY));
    cr_expect_eq(set_rule("c", "", 0), STATUS_MISMATCH, "there is none to end");
    cr_expect_eq(set_rule("b", "", 0), STATUS_OK);
    cr_expect_null(placement_options_rule(&state.options, slice_from_text("bb")));
}

static enum status set_rule_within(const char *start, const char *end, uint32_t replicas) {
    const struct placement_command command = {
        .kind = PLACEMENT_RULE_WITHIN,
        .rule = {slice_from_text(start), slice_from_text(end), replicas}};
    return apply(&command).status;
}

Test(placement_people, a_rule_within_another_leaves_the_other_keys_their_rule) {
    cr_assert_eq(set_rule("b", "y", 5), STATUS_OK);
    cr_expect_eq(set_rule_within("a", "c", 3), STATUS_MISMATCH);
    cr_expect_eq(set_rule_within("c", "z", 3), STATUS_MISMATCH);
    cr_expect_eq(set_rule_within("c", "", 3), STATUS_MISMATCH);
    cr_expect_eq(set_rule_within("d", "e", 3), STATUS_OK);
    cr_expect_eq(set_rule_within("b", "c", 7), STATUS_OK);
    cr_expect_eq(set_rule_within("f", "y", 9), STATUS_OK);
    for (const char *key = "b7c5d3e5f9x9"; *key; key += 2)
        cr_expect_eq(placement_options_rule(&state.options, slice_make(key, 1))->replicas,
                     (uint32_t)(key[1] - '0'));
    cr_expect_eq(state.options.rule_count, 5);
}

/* An empty value is no value: the setting is as if nobody had ever touched it. */
Test(placement_people, a_setting_can_be_taken_back) {
    cr_assert_eq(set("moves", "9"), STATUS_OK);
    cr_assert_eq(set("levels", "zone"), STATUS_OK);
    cr_assert_eq(set("moves", ""), STATUS_OK);
    cr_expect_eq(placement_options_get(&state.options, slice_from_text("moves")).len, 0);
    cr_expect_eq(placement_options_get(&state.options, slice_from_text("levels")).len, 4);
    char key[16];
    for (uint32_t i = 1; i < PLACEMENT_SETTINGS_MAX; i++) {
        (void)snprintf(key, sizeof(key), "key-%u", i);
        cr_assert_eq(set(key, "1"), STATUS_OK);
    }
    cr_expect_eq(set("one-more", "1"), STATUS_TOO_LARGE);
    cr_expect_eq(set("levels", "rack"), STATUS_OK);
}

Test(placement_people, names_and_labels_have_a_form) {
    static const char *const good[] = {"", "a=b", "region=eu,zone=a,rack=7"};
    static const char *const bad[] = {"a", "=b", "a=", "a=b,a=c", "a=b=c", "a b=c", "a=b,,c=d"};
    struct buf text = {0};
    for (size_t i = 0; i < sizeof(good) / sizeof(*good); i++)
        cr_expect_eq(placement_check_labels(slice_from_text(good[i]), &text), STATUS_OK, "%s",
                     good[i]);
    for (size_t i = 0; i < sizeof(bad) / sizeof(*bad); i++)
        cr_expect_eq(placement_check_labels(slice_from_text(bad[i]), &text), STATUS_INVALID, "%s",
                     bad[i]);
    cr_expect_eq(placement_check_name(slice_from_text("db-1"), &text), STATUS_OK);
    cr_expect_eq(placement_check_name(slice_from_text("17"), &text), STATUS_INVALID);
    cr_expect_eq(placement_check_name(slice_from_text("a b"), &text), STATUS_INVALID);
    buf_done(&text);
}

/* ---- older programs ---- */

static struct buf bytes_of(const char *hex) {
    struct buf bytes = {0};
    for (; *hex; hex += 2) {
        unsigned byte;
        cr_assert_eq(sscanf(hex, "%2x", &byte), 1);
        buf_append_byte(&bytes, (uint8_t)byte);
    }
    return bytes;
}

/* A born cluster of three nodes and two ranges, as the program wrote it that knew neither names nor
 * settings. */
static const char before[] =
    "010300707319024d00000000000000030300010403000000400000000003020b00706e000000000000000130"
    "03010101010101010101010101010101010101004000000000000d31302e302e302e313a3731303105302e31"
    "2e3064020b00706e00000000000000023103020202020202020202020202020202020202004000000000000d"
    "31302e302e302e323a3731303105302e312e30c801020b00706e000000000000000331030303030303030303"
    "03030303030303030303004000000000000d31302e302e302e333a3731303105302e312e30ac02020b007072"
    "000000000000000113010001000180010104030101010202010303010b007072000000000000000213010002"
    "01800001010403010201020301030101";

/* What an older program has written is read; and as long as nobody uses what it lacks, it is
 * written in its words, so that a member that is not upgraded yet can follow. */
Test(placement_people, an_older_program_understands_what_it_knows) {
    struct buf bytes = bytes_of(before);
    struct placement_state old;
    placement_state_init(&old);
    cr_assert_eq(placement_state_restore(&old, slice_from_buf(&bytes)), STATUS_OK);
    placement_state_check(&old);
    cr_expect_eq(old.node_count, 3);
    cr_expect_eq(old.nodes[2].state, PLACEMENT_NODE_UP);
    cr_expect_eq(old.range_count, 2);
    struct buf again = snapshot_of(&old);
    cr_expect(slice_equal(slice_from_buf(&bytes), slice_from_buf(&again)));
    placement_state_done(&old);
    buf_done(&bytes);
    buf_done(&again);
}

/* ---- certificates ---- */

static void present(uint8_t uuid, uint64_t issued_s) {
    struct placement_command command = {.kind = PLACEMENT_CERTIFICATE,
                                        .certificate.issued_s = issued_s};
    memset(command.certificate.uuid.bytes, uuid, 16);
    cr_assert_eq(placement_command_version(&command), PLACEMENT_COMMAND_VERSION_OF(11));
    cr_assert_eq(apply(&command).status, STATUS_OK);
}

/* At that cluster version, by a member that has got the state in a snapshot. */
static bool is_refused(uint32_t version, const char *name, int64_t issued_s) {
    struct buf snapshot = snapshot_of(&state);
    struct placement_state restored;
    struct retired_nodes retired = {0};
    placement_state_init(&restored);
    cr_assert_eq(placement_state_restore(&restored, slice_from_buf(&snapshot)), STATUS_OK);
    restored.range_version = version;
    placement_state_retired(&restored, &retired);
    const bool refused = retired_nodes_have(&retired, slice_from_text(name), issued_s);
    retired_nodes_done(&retired);
    placement_state_done(&restored);
    buf_done(&snapshot);
    return refused;
}

Test(placement_people, certificates_retire_with_their_node_up_to_its_newest) {
    cr_assert_eq(start_node(1, "oak", ""), STATUS_OK);
    present(1, 200);
    present(1, 100);
    cr_expect(!is_refused(11, "oak", 200) && !is_refused(11, "1", 200));
    cr_assert_eq(set_state(1, PLACEMENT_NODE_GONE), STATUS_OK);
    cr_expect(is_refused(11, "oak", 200) && is_refused(11, "oak", 50) && is_refused(11, "1", 999));
    cr_expect(!is_refused(11, "oak", 201) && !is_refused(11, "elm", 50));
    cr_expect(!is_refused(10, "1", 200));

    cr_assert_eq(start_node(2, "oak", ""), STATUS_OK);
    present(2, 300);
    cr_expect(is_refused(11, "oak", 200) && !is_refused(11, "oak", 300));
    cr_assert_eq(set_state(2, PLACEMENT_NODE_GONE), STATUS_OK);
    cr_expect(is_refused(11, "oak", 300));
}

Test(placement_people, a_certificate_that_a_remaining_node_presents_does_not_retire) {
    cr_assert_eq(start_node(1, "oak", ""), STATUS_OK);
    present(1, 200);
    cr_assert_eq(set_state(1, PLACEMENT_NODE_GONE), STATUS_OK);
    cr_assert_eq(start_node(2, "oak", ""), STATUS_OK);
    present(2, 200);
    cr_expect(!is_refused(11, "oak", 200));
    present(2, 300);
    cr_expect(is_refused(11, "oak", 200));
}
