/* The replicated state at its limits and with unusual commands. After each command the records
 * must give the state back. */
#include "placement/state/birth.h"
#include "placement/state/settings.h"
#include "tests/placement/harness/group.h"
#include "tests/placement/harness/same_state.h"
#include "tests/placement/harness/tables.h"

#define APPLY(kind_, ...) apply((struct placement_command){.kind = PLACEMENT_##kind_, __VA_ARGS__})
#define MEMBER(change_, ...) \
    APPLY(MEMBER, .member = {.change = PLACEMENT_MEMBER_##change_, __VA_ARGS__})
#define FORGET(id) APPLY(NODE_SET, .node = {id, PLACEMENT_NODE_STATE, .state = PLACEMENT_NODE_GONE})

static struct storage_engine *engine;
static struct placement_state state;
static struct buf text, key;

static enum status apply(struct placement_command command) {
    struct storage_batch *batch = storage_batch_new(engine);
    struct placement_outcome outcome = {.status = STATUS_IO};
    placement_state_apply(&state, &command, batch, &outcome);
    cr_assert_eq(storage_write(engine, batch, STORAGE_BUFFERED), STATUS_OK);
    storage_batch_free(batch);
    placement_state_check(&state);
    assert_state_is_stored(&state, engine);
    return outcome.status;
}

static void setup(void) {
    engine = memory_engine_new();
    placement_state_init(&state);
    cr_assert_eq(APPLY(BIRTH, .birth = {0}), STATUS_UNAVAILABLE);
    cr_assert_eq(APPLY(FORM, .form = {7, 1, 1}), STATUS_OK);
    cr_assert_eq(APPLY(REGISTER, .registration = group_node(1)), STATUS_OK);
}

static void teardown(void) {
    placement_state_done(&state);
    storage_close(engine);
    buf_done(&text);
    buf_done(&key);
}

TestSuite(placement_state_limits, .init = setup, .fini = teardown);

static enum status check_node(uint64_t number) {
    const struct placement_register_request request = group_node(number);
    return placement_state_check_registration(&state, &request, 0, &text);
}

Test(placement_state_limits, a_full_cluster_takes_back_its_own_nodes_only) {
    const struct placement_uuid uuid = {{9}};
    while (state.node_count < PLACEMENT_NODES_MAX)
        placement_state_add_node(&state, 0, &uuid);
    cr_assert(check_node(2) == STATUS_TOO_LARGE && check_node(1) == STATUS_OK);
    state.nodes[5].state = PLACEMENT_NODE_GONE;
    cr_assert_eq(check_node(2), STATUS_OK);
    while (state.node_count < PLACEMENT_NODE_RECORDS_MAX)
        placement_state_add_node(&state, 0, &uuid)->state = PLACEMENT_NODE_GONE;
    cr_assert_eq(check_node(2), STATUS_TOO_LARGE);
}

Test(placement_state_limits, nodes_with_skipped_ids_come_in_any_order) {
    state.next_node_id = 40;
    for (uint64_t id = 39; id > 2; id--) {
        struct placement_register_request request = group_node(id);
        request.node_id = id;
        request.name = letters(id);
        cr_assert_eq(APPLY(REGISTER, .registration = request), STATUS_OK);
        cr_assert_eq(placement_state_find_node(&state, request.name)->node_id, id);
        request.node_id = 2;
        cr_assert_eq(APPLY(REGISTER, .registration = request), STATUS_MISMATCH);
    }
    cr_assert_eq(APPLY(NODE_SET, .node = {2, PLACEMENT_NODE_NAME, TEXT("n")}), STATUS_MISMATCH);
    cr_assert_eq(FORGET(40), STATUS_MISMATCH);
    cr_assert_eq(state.next_node_id, 40);
}

Test(placement_state_limits, unknown_ids_and_older_sequences_change_nothing) {
    cr_assert_eq(APPLY(BIRTH, .birth = {1, TEXT("\2")}), STATUS_UNAVAILABLE);
    cr_assert_eq(APPLY(BIRTH, .birth = {2, TEXT("\1\1")}), STATUS_UNAVAILABLE);
    cr_assert_eq(APPLY(BIRTH, .birth = {1, TEXT("\1")}), STATUS_OK);
    cr_assert_eq(APPLY(CONFIRM, .confirm = {1, 2, TEXT("\2\xff\xff\xff\xff\x7f")}), STATUS_OK);
    cr_assert_eq(APPLY(SYNCED, .synced = {2, TEXT("\1\7\2\x09")}), STATUS_OK);
    cr_assert_eq(APPLY(SYNCED, .synced = {1, TEXT("\1\6")}), STATUS_OK);
    cr_assert_eq(APPLY(REGISTER, .registration = group_node(1)), STATUS_OK);
    cr_assert(state.unconfirmed == 1 && state.nodes[0].synced_sequence == 7);
    cr_assert(reads(slice_from_buf(&state.nodes[0].version), "0.7.0/cluster-10"));
}

Test(placement_state_limits, the_range_version_stays_when_the_last_node_goes) {
    struct placement_register_request newer = group_node(2);
    struct placement_register_request oldest = group_node(1);
    oldest.range_version = 1;
    newer.range_version = 3;
    cr_assert_eq(APPLY(REGISTER, .registration = oldest), STATUS_OK);
    cr_assert_eq(APPLY(BIRTH, .birth = {0}), STATUS_OK);
    cr_assert(!APPLY(REGISTER, .registration = newer) && state.range_version == 1);
    cr_assert(!FORGET(1) && state.range_version == 3);
    cr_assert(!FORGET(2) && state.range_version == 3);
}

Test(placement_state_limits, a_restart_does_not_undo_what_a_person_has_cleared) {
    struct placement_register_request named = group_node(2), labelled = group_node(3);
    named.name = TEXT("two");
    labelled.labels = TEXT("zone=a");
    cr_assert(!APPLY(REGISTER, .registration = named) &&
              !APPLY(REGISTER, .registration = labelled));
    cr_assert(!APPLY(REGISTER, .registration = group_node(2)) && state.nodes[1].name.len);
    cr_assert_eq(APPLY(NODE_SET, .node = {1, PLACEMENT_NODE_LABELS, TEXT("zone=b")}), STATUS_OK);
    cr_assert_eq(APPLY(NODE_SET, .node = {1, PLACEMENT_NODE_NAME, named.name}), STATUS_EXISTS);
    cr_assert_eq(APPLY(NODE_SET, .node = {2, PLACEMENT_NODE_NAME}), STATUS_OK);
    cr_assert_eq(APPLY(NODE_SET, .node = {3, PLACEMENT_NODE_LABELS}), STATUS_OK);
    for (int i = 0; i < 2; i++)
        cr_assert_eq(APPLY(NODE_SET, .node = {1, PLACEMENT_NODE_NAME, named.name}), STATUS_OK);
    cr_assert(!APPLY(REGISTER, .registration = named) &&
              !APPLY(REGISTER, .registration = labelled));
    cr_assert(!state.nodes[1].name.len && !state.nodes[2].labels.len);
}

Test(placement_state_limits, names_and_labels_at_their_edges) {
    static const char *const bad[] = {"=a", "a=", "a b=c", "a=b c", "a=b=c", "a,b=c", "a=b,a=b"};
    for (size_t i = 0; i < COUNT(bad); i++)
        cr_assert_eq(placement_check_labels(slice_from_text(bad[i]), &text), STATUS_INVALID);
    cr_assert_eq(placement_check_name(TEXT("a,b"), &text), STATUS_INVALID);
    cr_assert_eq(placement_check_name(letters(PLACEMENT_NAME_BYTES_MAX), &text), STATUS_OK);
    buf_printf(&key, "a=%0*d", PLACEMENT_LABELS_BYTES_MAX - 2, 0);
    cr_assert_eq(placement_check_labels(slice_from_buf(&key), &text), STATUS_OK);
    encode_u8(&key, '0');
    cr_assert_eq(placement_check_labels(slice_from_buf(&key), &text), STATUS_INVALID);
    cr_assert_null(placement_state_find_node(&state, SLICE_EMPTY));
    cr_assert_null(placement_state_find_node(&state, TEXT("18446744073709551617")));
}

Test(placement_state_limits, the_fate_of_a_member_never_goes_back) {
    for (uint8_t id = 1; id <= 3; id++)
        cr_assert_eq(MEMBER(SET, .uuid = {{id}}, .address = letters(id), .name = TEXT("long")),
                     STATUS_OK);
    cr_assert_eq(MEMBER(ERASE, .member_id = 1), STATUS_NOT_FOUND);
    cr_assert_eq(MEMBER(LEAVE, .member_id = 1, .fate = PLACEMENT_MEMBER_FORCED), STATUS_OK);
    cr_assert_eq(MEMBER(LEAVE, .member_id = 1, .fate = PLACEMENT_MEMBER_REMOVED), STATUS_OK);
    cr_assert_eq(MEMBER(SET, .uuid = {{1}}), STATUS_OK);
    cr_assert_eq(MEMBER(SET, .uuid = {{3}}, .address = letters(1), .name = TEXT("s")), STATUS_OK);
    cr_assert_eq(state.members.items[0].fate, PLACEMENT_MEMBER_FORCED);
    cr_assert_eq(MEMBER(ERASE, .member_id = 1), STATUS_OK);
    cr_assert_str_eq(state.members.items[1].name, "s");
    cr_assert_eq(MEMBER(ERASE, .member_id = 1), STATUS_NOT_FOUND);
    cr_assert_eq(MEMBER(LEAVE, .member_id = 1), STATUS_NOT_FOUND);
    cr_assert_eq(MEMBER(SET, .member_id = 1, .uuid = {{1}}), STATUS_MISMATCH);
    cr_assert_eq(MEMBER(SET, .uuid = {{1}}, .id_floor = 4), STATUS_OK);
    cr_assert_eq(state.members.items[2].member_id, 5);
}

Test(placement_state_limits, settings_and_rules_are_bounded_and_kept_in_order) {
    for (uint32_t i = 0; i < PLACEMENT_RULES_MAX; i++) {
        buf_clear(&key);
        buf_printf(&key, "%uz", 999 - i);
        const struct placement_rule rule = {slice_make(key.data, 3), slice_from_buf(&key), 1};
        cr_assert_eq(placement_options_set_rule(&state.options, &rule), STATUS_OK);
        cr_assert_eq(placement_options_set(&state.options, rule.start, rule.end),
                     i < PLACEMENT_SETTINGS_MAX ? STATUS_OK : STATUS_TOO_LARGE);
    }
    cr_assert_eq(APPLY(SETTING_SET, .setting = {TEXT("1")}), STATUS_OK);
    cr_assert_eq(APPLY(SETTING_SET, .setting = {TEXT("1"), TEXT("v")}), STATUS_TOO_LARGE);
    cr_assert_eq(APPLY(SETTING_SET, .setting = {TEXT("900"), TEXT("v")}), STATUS_OK);
    cr_assert_eq(APPLY(SETTING_SET, .setting = {TEXT("900")}), STATUS_OK);
    cr_assert(reads(placement_options_get(&state.options, TEXT("999")), "999z"));
    cr_assert_eq(APPLY(RULE_SET, .rule = {TEXT("1"), TEXT("2"), 1}), STATUS_TOO_LARGE);
    cr_assert_eq(APPLY(RULE_SET, .rule = {TEXT("900"), TEXT("901"), 3}), STATUS_OK);
    cr_assert_eq(APPLY(RULE_SET, .rule = {TEXT("900"), TEXT("902"), 3}), STATUS_MISMATCH);
    cr_assert_eq(APPLY(RULE_SET, .rule = {TEXT("999")}), STATUS_OK);
    cr_assert_eq(APPLY(RULE_SET, .rule = {TEXT("999")}), STATUS_MISMATCH);
    cr_assert_eq(APPLY(RULE_SET, .rule = {TEXT("900")}), STATUS_OK);
    cr_assert_not_null(placement_options_rule(&state.options, TEXT("998")));
}

Test(placement_state_limits, a_border_is_strictly_inside_the_range) {
    static const char *const cases[][3] = {{"", "", "c"},  {"a", "c", ""},  {"a", "d", "c"},
                                           {"c", "f", ""}, {"c", "g", "f"}, {"d", "", "f"},
                                           {"f", "", ""}};
    cr_assert_eq(APPLY(RULE_SET, .rule = {TEXT("c"), TEXT("f"), 1}), STATUS_OK);
    for (size_t i = 0; i < COUNT(cases); i++)
        cr_assert(reads(placement_options_border(&state.options, slice_from_text(cases[i][0]),
                                                 slice_from_text(cases[i][1])),
                        cases[i][2]),
                  "case %zu", i);
}

Test(placement_state_limits, each_setting_reaches_its_own_field) {
    static const char *const values[][2] = {{"levels", "a,b"},          {"merge-after", "1s"},
                                            {"merge-below", "1024GiB"}, {"moves", "4096"},
                                            {"node-moves", "1"},        {"operator-timeout", "2h"},
                                            {"paused", "hot"},          {"replace-after", "3m"},
                                            {"transfers", "9"},         {"leaders-after", "2s"}};
    const struct cluster_settings built_in = settings_defaults();
    struct cluster_settings defaults = built_in;
    defaults.replace_after_ms = 5;
    defaults.merge_after_ms = 6;
    defaults.paused = 2;
    struct placement_settings settings;
    const struct cluster_settings *plan = &settings.values;
    cr_assert_eq(APPLY(SETTING_SET, .setting = {TEXT("moves"), TEXT("99999")}), STATUS_OK);
    placement_settings_read(&state.options, &defaults, &settings);
    cr_assert(plan->moves_max == 64 && plan->replace_after_ms == 5 && plan->merge_after_ms == 6 &&
              plan->paused == 2);
    placement_settings_read(&state.options, &built_in, &settings);
    cr_assert_eq(plan->merge_after_ms, 600000);
    cr_assert_eq(plan->leaders_after_ms, 30000);
    for (size_t i = 0; i < COUNT(values); i++)
        cr_assert_not(APPLY(SETTING_SET, .setting = {slice_from_text(values[i][0]),
                                                     slice_from_text(values[i][1])}));
    placement_settings_read(&state.options, &defaults, &settings);
    cr_assert(plan->levels == 2 && plan->merge_after_ms == 1000 && plan->merge_bytes >> 40 == 1);
    cr_assert(plan->moves_max == 4096 && plan->node_moves_max == 1 && plan->transfers_max == 9);
    cr_assert(plan->operator_ms == 7200000 && plan->replace_after_ms == 180000 &&
              plan->paused == 1u << PLAN_HOT);
    cr_assert_eq(plan->leaders_after_ms, 2000);
}

Test(placement_state_limits, the_settings_ascend_and_each_default_is_a_value) {
    for (size_t i = 0; setting_row(i); i++) {
        const struct setting_row *row = setting_row(i);
        cr_assert_eq(placement_settings_check(slice_from_text(row->name),
                                              slice_from_text(row->fallback), &text),
                     STATUS_OK, "%s", row->name);
        cr_assert(i == 0 || strcmp(setting_row(i - 1)->name, row->name) < 0, "%s", row->name);
    }
}

Test(placement_state_limits, safeguards_that_an_older_release_has_turned_off_count_as_not_set) {
    const struct slice name = TEXT(SETTING_SAFEGUARDS);
    cr_assert_eq(placement_options_set(&state.options, name, TEXT("off")), STATUS_OK);
    cr_assert_eq(placement_settings_stored(&state.options, name).len, 0);
    cr_assert_eq(placement_options_set(&state.options, name, TEXT("on")), STATUS_OK);
    cr_assert(slice_equal(placement_settings_stored(&state.options, name), TEXT("on")));
}

Test(placement_state_limits, a_list_of_settings_may_have_what_this_program_does_not_know) {
    struct cluster_settings settings = settings_defaults();
    struct buf list = {0};
    settings_list_add(&list, TEXT("of-a-newer-program"), TEXT("1"));
    settings_list_add(&list, TEXT("request-window"), TEXT("a fortnight"));
    settings_list_add(&list, TEXT("retention"), TEXT("2h"));
    settings_list_add(&list, TEXT("spread-leases"), TEXT("on"));
    settings_set_list(&settings, slice_make(list.data, list.len - 1));
    cr_assert(settings.retention_ms == 7200000 && !settings.spread_leases);
    settings_set_list(&settings, slice_from_buf(&list));
    cr_assert(settings.spread_leases && settings.request_window_ms == 86400000);
    buf_done(&list);
}

Test(placement_state_limits, amounts_do_not_wrap_around) {
    const struct setting_row *duration = setting_named(TEXT("replace-after"));
    uint64_t ms = 0;
    cr_assert_eq(placement_settings_check(TEXT("moves"), TEXT("18446744073709551617"), &text),
                 STATUS_INVALID);
    cr_assert_eq(placement_settings_check(TEXT("merge-below"), TEXT("17179869184GiB"), &text),
                 STATUS_INVALID);
    cr_assert_eq(placement_settings_check(TEXT("levels"), TEXT("a,,b"), &text), STATUS_INVALID);
    cr_assert(!setting_parse(duration, TEXT("8761h"), &ms) &&
              !setting_parse(duration, TEXT("h"), &ms));
    cr_assert(setting_parse(duration, TEXT("8760h"), &ms) && ms == UINT64_C(8760) * 3600000);
}

Test(placement_state_limits, split_keys_take_hexadecimal_digits_and_nothing_else) {
    static const char *const bad[] = {"\\y00", "\\x/0", "\\x:0", "\\x@0",
                                      "\\xG0", "\\x`0", "\\x0g"};
    uint32_t count;
    for (size_t i = 0; i < COUNT(bad); i++)
        cr_assert_eq(placement_parse_split_keys(bad[i], &key, &count, &text), STATUS_INVALID);
    cr_assert_eq(placement_parse_split_keys("\\x09\\xaf\\xAF", &key, &count, &text), STATUS_OK);
    cr_assert(reads(slice_from_buf(&key), "\3\x09\xaf\xaf"));
}

Test(placement_state_limits, a_known_node_cannot_start_with_the_name_of_another) {
    struct placement_register_request first = group_node(1), second = group_node(2);
    first.name = second.name = TEXT("twin");
    cr_assert_eq(APPLY(REGISTER, .registration = second), STATUS_OK);
    cr_assert_eq(APPLY(REGISTER, .registration = first), STATUS_EXISTS);
}

Test(placement_state_limits, the_birth_takes_the_range_version_of_its_nodes) {
    struct placement_register_request request = group_node(1);
    request.range_version = 3;
    cr_assert(!APPLY(REGISTER, .registration = request) && state.range_version == 1);
    cr_assert(!APPLY(BIRTH, .birth = {0}) && state.range_version == 3);
}
