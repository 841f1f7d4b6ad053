/* The pure planners, by tables: changes of replicas, the steps of a move, unsafe recovery. */
#include "base/assert.h"
#include "base/memory.h"
#include "range/admin/internal.h"
#include "range/replica_goal.h"
#include "range/unsafe_plan.h"
#include "tests/range/harness/descriptor_equal.h"
#include "tests/range/harness/script.h"

#define FIFTEEN "vvvvvvvvvvvvvvv"

static bool has_roles(struct range_descriptor descriptor, const char *roles,
                      uint64_t conf_version) {
    struct range_descriptor expected = script_range(2, "", "", roles);
    expected.epoch.conf_version = conf_version;
    return range_descriptor_equal(&descriptor, &expected);
}

Test(range_plan_rules, what_a_request_makes_of_the_replicas) {
    const struct {
        const char *before;
        struct range_replica_change changes[2];
        const char *after, *left;
    } rows[] = {{"vvv", {{RANGE_DEMOTE, 2}}, "vlv"},
                {"vvl", {{RANGE_DEMOTE, 3}}},
                {"vvl", {{RANGE_PROMOTE, 2}}},
                {"vvl", {{RANGE_PROMOTE, 3}, {RANGE_REMOVE, 4}}},
                {"vvl", {{RANGE_PROMOTE, 3}, {RANGE_REMOVE, 3}}},
                {"vvl", {{RANGE_PROMOTE, 3}, {RANGE_DEMOTE, 1}}, "dvi", "lvv"},
                {"vvl", {{RANGE_REMOVE, 3}, {RANGE_REMOVE, 1}}, "ov-", "-v-"},
                {"vl", {{RANGE_DEMOTE, 1}}},
                {FIFTEEN, {{RANGE_ADD_LEARNER, 16}}, FIFTEEN "l"},
                {FIFTEEN "v", {{RANGE_ADD_LEARNER, 17}}}};
    for (size_t i = 0; i < COUNT(rows); i++) {
        struct range_descriptor descriptor = script_range(2, "", "", rows[i].before);
        struct raft_conf_change change;
        struct range_membership membership;
        struct buf text = {0};
        enum status status =
            range_membership_plan(&descriptor, rows[i].changes, rows[i].changes[1].kind ? 2 : 1,
                                  &text, &change, &membership);
        cr_assert_eq(status, rows[i].after ? STATUS_OK : STATUS_INVALID, "row %zu", i);
        buf_done(&text);
        if (!rows[i].after) continue;
        cr_assert(range_membership_advance(&descriptor, &change, &membership));
        cr_assert(has_roles(descriptor, rows[i].after, CONF + 1), "row %zu", i);
        cr_assert_eq(range_membership_advance(&descriptor, &(struct raft_conf_change){0}, NULL),
                     rows[i].left != NULL);
        if (rows[i].left) cr_assert(has_roles(descriptor, rows[i].left, CONF + 2), "row %zu", i);
    }
}

Test(range_plan_rules, an_entry_that_does_not_follow_from_the_descriptor_changes_nothing) {
    for (int flaw = 0; flaw < 10; flaw++) {
        const char *roles = flaw == 9 ? FIFTEEN : "v-v";
        struct range_descriptor descriptor = script_range(2, "", "", roles);
        uint64_t next = descriptor.next_replica_id;
        struct raft_conf_change change = {
            .count = 2,
            .changes = {{RAFT_CONF_ADD_LEARNER, next}, {RAFT_CONF_ADD_LEARNER, next + 1}}};
        struct range_membership membership = {CONF, 2, {{next, 20}, {next + 1, 21}}};
        if (flaw == 1) membership.conf_version++;
        if (flaw == 2) membership.joining[1].replica_id++;
        if (flaw == 3) membership.joining[1].node_id = 0;
        if (flaw == 4) membership.joining[1].node_id = 3;
        if (flaw == 5) membership.joining[1].node_id = 20;
        if (flaw == 6) change.changes[1].id = next + 2;
        if (flaw == 7) change.changes[1].id = REPLICA(2);
        if (flaw == 8) change.transition = RAFT_TRANSITION_EXPLICIT;
        if (flaw == 9) change.count = 1;
        cr_assert_eq(range_membership_advance(&descriptor, &change, &membership), flaw == 0,
                     "flaw %d", flaw);
        cr_assert(flaw ? has_roles(descriptor, roles, CONF)
                       : descriptor.next_replica_id == next + 2);
    }
}

/* A letter for each node: '.' has all, 'a' is ahead of the commit index, 'n' near enough, 'b'
 * behind, 'x' does not answer, 's' gets a snapshot, '0' has nothing, '?' is not known. */
static struct range_replica_step next_step(const char *roles, const char *states,
                                           struct range_replica_goal goal) {
    struct range_descriptor descriptor = script_range(2, "", "", roles);
    struct range_replica_progress progress[RANGE_REPLICAS_MAX];
    struct range_replicas now = {&descriptor, 1,       TERM, strchr(states, '0') ? 20 : 1000,
                                 0,           progress};
    for (uint64_t node = 1; node <= strlen(states); node++) {
        char state = states[node - 1];
        uint64_t match = now.commit_index + (state == 'a');
        if (state == 'n' || state == 'b') match -= RANGE_PROMOTE_LAG_MAX + (state == 'b');
        if (state == '?') continue;
        progress[now.progress_count++] = (struct range_replica_progress){
            REPLICA(node), state == '0' ? 0 : match, state != 'x', state == 's'};
    }
    struct range_replica_step step;
    memset(&step, 1, sizeof(step));
    range_replica_goal_next(&goal, &now, &step);
    return step;
}

Test(range_plan_rules, the_next_step_of_a_move) {
    /* Done, Refused, Unsafe, Wait, Transfer to a node, Change: add, promote, remove a node. */
    const struct {
        const char *roles, *states;
        struct range_replica_goal goal;
        const char *step;
    } rows[] = {{"vvv", "...", {3, 4}, "D"},       {"vvv", "...", {0, 4}, "D"},
                {"vvo", "...", {2, 0}, "W"},       {"vvv", "...", {4, 5}, "R"},
                {"vvl", "...", {4, 3}, "R"},       {"vvv", "...", {2, 3}, "R"},
                {"vvl", "...", {1, 2}, "Cr2"},     {"vvvl", ".xx.", {2, 4}, "Cr4"},
                {"vl", "..", {0, 2}, "Cr2"},       {"vvv", "...", {4, 0}, "Ca4"},
                {"vvv", "...", {4, 3}, "Ca4"},     {FIFTEEN "v", "", {17, 0}, "R"},
                {"vvvl", "...x", {4, 3}, "W"},     {"vvvl", "...?", {4, 3}, "W"},
                {"vvvl", "...s", {4, 3}, "W"},     {"vvvl", "...0", {4, 3}, "W"},
                {"vvvl", "...b", {4, 3}, "W"},     {"vvvl", "...n", {4, 3}, "Cp4r3"},
                {"vvvl", ".x.a", {4, 3}, "Cp4r3"}, {"vvvl", ".xx.", {4, 0}, "Cp4"},
                {"vvvl", "....", {4, 5}, "Cp4"},   {"vvvl", ".x..", {0, 3, true}, "U"},
                {"vvv", ".?.", {0, 3, true}, "U"}, {"vl", "..", {0, 1, true}, "R"},
                {"vvv", "...", {0, 3}, "R"},       {"vvv", "...", {0, 3, true}, "Cr3"},
                {"vvvv", "....", {0, 3}, "Cr3"},   {"vvvv", ".x..", {0, 3}, "R"},
                {"vvvv", "ab.n", {0, 1}, "T3"},    {"vvvl", ".xn.", {4, 1}, "T3"},
                {"vl", "..", {2, 1}, "Cp2"},       {"vv", ".0", {2, 1}, "T2"}};
    for (size_t i = 0; i < COUNT(rows); i++) {
        struct range_replica_step step = next_step(rows[i].roles, rows[i].states, rows[i].goal);
        char said[8] = {"DRUWTC"[step.kind], step.transfer_to ? (char)('0' + step.transfer_to) : 0};
        for (uint32_t at = 0; at < step.change_count && at < 2; at++) {
            said[1 + 2 * at] = "?apr"[step.changes[at].kind];
            said[2 + 2 * at] = (char)('0' + step.changes[at].node_id);
        }
        cr_assert_str_eq(said, rows[i].step, "row %zu: %s", i, said);
        cr_assert_neq(step.text[0], 0);
    }
}

/* ---- unsafe recovery; nodes 3 to 5 are lost ---- */

static struct range_survivor on(uint64_t node, uint64_t range_id, const char *start,
                                const char *end, const char *roles, uint64_t span_version) {
    struct range_survivor survivor = {node, REPLICA(node), .last = {TERM, 20},
                                      .descriptor = script_range(range_id, start, end, roles)};
    survivor.descriptor.epoch.span_version = span_version;
    return survivor;
}

/* Intact, Shrink, Force or Gap; the node; the keys to be ceded or filled; 't' for a thaw, 'w' if it
 * waits. In whichever order the survivors come. */
static void expect_plan(const char *expected, const struct range_survivor *given, size_t count) {
    const struct range_unsafe_loss loss = {(const uint64_t[]){3, 4, 5}, 3, 100};
    for (int reversed = 0; reversed < 2; reversed++) {
        struct range_survivor items[4];
        for (size_t i = 0; i < count; i++)
            items[i] = given[reversed ? count - 1 - i : i];
        size_t step_count;
        struct range_unsafe_step *steps =
            range_unsafe_plan(&(struct range_survivors){count, count, items}, &loss, &step_count);
        struct buf said = {0};
        for (const struct range_unsafe_step *step = steps; step < steps + step_count; step++) {
            cr_assert(step == steps || !step->waits || slice_equal(step->start, step[-1].end));
            char verdict = "ISFG"[step->verdict];
            buf_append_byte(&said, (uint8_t)verdict);
            if (step->chosen) buf_printf(&said, "%u", (unsigned)step->chosen->node_id);
            buf_append(&said, step->request.start);
            buf_append(&said, step->request.end);
            buf_printf(&said, "%s%s ", step->request.thaw ? "t" : "", step->waits ? "w" : "");
            cr_assert_eq(step->request.floor, strchr("FG", verdict) ? 100 : 0);
        }
        ASSERT(said.data);
        said.data[said.len - 1] = 0;
        cr_assert_str_eq((const char *)said.data, expected);
        buf_done(&said);
        memory_free(steps);
    }
}

#define EXPECT_PLAN(expected, ...)                                \
    expect_plan(expected, (struct range_survivor[]){__VA_ARGS__}, \
                COUNT(((struct range_survivor[]){__VA_ARGS__})))

Test(range_plan_rules, a_range_is_forced_when_either_half_has_lost_its_majority) {
    const char *rows[][2] = {{"vv", "I1"},   {"vvv", "S1"},  {"v-l", "S1"},  {"v-v--v", "S1"},
                             {"vlv", "F1t"}, {"viv", "F1t"}, {"vov", "F1t"}, {"v-i", "F1t"},
                             {"v-o", "F1t"}, {"vvio", "S1"}, {"oov", "F1t"}, {"d-v", "F1t"}};
    for (size_t i = 0; i < COUNT(rows); i++) {
        const char *roles = rows[i][0];
        const struct range_survivor all[] = {on(1, 2, "", "", roles, 1),
                                             on(roles[1] == '-' ? 6 : 2, 2, "", "", roles, 1)};
        expect_plan(rows[i][1], all, roles[1] != '-' || strlen(roles) == 6 ? 2 : 1);
    }
}

Test(range_plan_rules, a_voter_that_its_node_does_not_report_is_no_part_of_a_majority) {
    EXPECT_PLAN("F1t", on(1, 2, "", "", "vvv", 1));
    EXPECT_PLAN("I1", on(1, 2, "", "", "vv", 1));
    EXPECT_PLAN("S1", on(1, 2, "", "", "vvl", 1));
}

Test(range_plan_rules, the_member_with_the_most_recent_log_is_chosen) {
    struct range_survivor one = on(1, 2, "", "", "vvvvv", 1), two = on(2, 2, "", "", "vvvvv", 1);
    EXPECT_PLAN("F1t", one, two);
    two.last.index++;
    EXPECT_PLAN("F2t", one, two);
    one.leads = true;
    EXPECT_PLAN("F1t", one, two);
    two.last = (struct raft_log_id){TERM + 1, 5};
    EXPECT_PLAN("F2t", one, two);
    EXPECT_PLAN("F1t", on(1, 9, "", "", "vvvvv", 2), two);
    two = on(2, 2, "", "", "-vvvv", 1);
    two.descriptor.epoch.conf_version++;
    EXPECT_PLAN("F2t", one, two);
}

Test(range_plan_rules, every_key_gets_one_owner) {
    expect_plan("G", NULL, 0);
    EXPECT_PLAN("Gc I1 Gfm F1t Gs", on(1, 2, "c", "f", "v", 1), on(1, 3, "m", "s", "v-v", 1));
    EXPECT_PLAN("S1 F1", on(1, 2, "", "m", "v-l", 1), on(1, 3, "m", "", "v-v", 1));
    EXPECT_PLAN("F1t", on(1, 2, "", "", "v-v", 3), on(2, 3, "m", "", "-vv", 2));
    EXPECT_PLAN("F1mt F2", on(1, 2, "", "", "v-v", 1), on(2, 3, "m", "", "-vv", 2));
    EXPECT_PLAN("S1 F2", on(1, 2, "", "", "v-l", 1), on(2, 3, "m", "", "-vv", 2));
}

Test(range_plan_rules, a_gap_waits_for_a_member_that_is_yet_to_split) {
    const struct range_survivor behind = on(1, 2, "c", "s", "vv", 1);
    EXPECT_PLAN("Gc I2 Gfmw I2 Gs", behind, on(2, 2, "c", "f", "vv", 2),
                on(2, 3, "m", "s", "-v", 3));
    EXPECT_PLAN("Gc I2 Gf", behind, on(2, 2, "c", "f", "-v", 2));
    EXPECT_PLAN("Gc I2 Gf", behind, on(2, 9, "c", "f", "vv", 2));
    EXPECT_PLAN("I2 Gf", behind, on(2, 9, "", "f", "vv", 2));
}

Test(range_plan_rules, a_range_that_missed_splits_keeps_what_no_newer_one_has) {
    const struct range_survivor stale = on(1, 2, "", "s", "v-v", 2),
                                newer = on(2, 3, "c", "f", "-v", 3);
    EXPECT_PLAN("F1cft I2 F1cftw Gs", stale, newer);
    EXPECT_PLAN("F1cft I2 F1cftw Gs", stale, newer, on(2, 4, "k", "m", "-v", 1));
    EXPECT_PLAN("F1cft I2 F1cftw F2 F1cftw Gs", stale, newer, on(2, 4, "k", "m", "-vv", 3));
    EXPECT_PLAN("F1cft I2 F1cftw Gsx I2", stale, newer, on(2, 4, "x", "", "-v", 1));
}

Test(range_plan_rules, an_obsolete_replica_waits_for_its_own_nodes_neighbour_alone) {
    const struct range_unsafe_loss loss = {(const uint64_t[]){3}, 1, 100};
    for (uint64_t row = 0; row < 4; row++) {
        struct range_survivor items[] = {on(1, 2, "c", "", "vv", 5), on(2, 2, "c", "m", "vv", 1),
                                         on(row == 1 ? 2 : 1, 3, "m", "",
                                            row == 2   ? "vvv"
                                            : row == 1 ? "-vv"
                                                       : "v-v",
                                            row == 3 ? 9 : 2)};
        struct range_survivors survivors = {3, 3, items};
        size_t count;
        struct range_unsafe_step *steps = range_unsafe_plan(&survivors, &loss, &count);
        bool waits = row != 1;
        cr_assert_eq(range_unsafe_is_obsolete(&survivors, 2, steps, count, &loss, &waits), row < 2);
        if (row < 2) cr_assert_eq(waits, row == 1);
        memory_free(steps);
    }
}
