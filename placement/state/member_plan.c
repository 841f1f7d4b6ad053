/* From the records to the Raft configuration, one step at a time. */
#include "placement/state/member_plan.h"

struct group {
    const struct placement_member_look *looks;
    uint32_t count;
};

static const struct placement_member_look *find_look(struct group group, uint64_t member_id) {
    for (uint32_t i = 0; i < group.count; i++)
        /* cppcheck-suppress returnDanglingLifetime ; the looks are the caller's */
        if (group.looks[i].member_id == member_id) return &group.looks[i];
    return NULL;
}

static bool stands_by(const struct placement_member_look *look) {
    return look->learner && look->fate == PLACEMENT_MEMBER_STAYS && look->heard && look->caught;
}

static const struct placement_member_look *find_standby(struct group group) {
    for (uint32_t i = 0; i < group.count; i++)
        /* cppcheck-suppress returnDanglingLifetime ; the looks are the caller's */
        if (stands_by(&group.looks[i])) return &group.looks[i];
    return NULL;
}

static void add_change(struct placement_member_next *next, enum raft_conf_change_kind kind,
                       uint64_t member_id) {
    next->step = PLACEMENT_STEP_CHANGE;
    next->change.transition = RAFT_TRANSITION_AUTO;
    next->change.changes[next->change.count].kind = kind;
    next->change.changes[next->change.count++].id = member_id;
}

bool placement_member_may_leave(const struct placement_member_look *looks, uint32_t count,
                                uint64_t leaving) {
    uint32_t voters = 0, heard = 0;
    for (uint32_t i = 0; i < count; i++) {
        if (!looks[i].voter || looks[i].member_id == leaving) continue;
        voters++;
        if (looks[i].heard && looks[i].caught) heard++;
    }
    if (find_standby((struct group){looks, count})) {
        voters++;
        heard++;
    }
    return heard > voters / 2;
}

/* ---- steps, by urgency ---- */

static bool erase_gone(struct group group, struct placement_member_next *next) {
    for (uint32_t i = 0; i < group.count; i++) {
        const struct placement_member_look *look = &group.looks[i];
        if (!look->recorded || look->fate == PLACEMENT_MEMBER_STAYS || look->voter || look->learner)
            continue;
        next->step = PLACEMENT_STEP_ERASE;
        next->member_id = look->member_id;
        return true;
    }
    return false;
}

static bool let_in(struct group group, struct placement_member_next *next) {
    for (uint32_t i = 0; i < group.count; i++) {
        const struct placement_member_look *look = &group.looks[i];
        if (look->voter || look->learner || !look->addressed) continue;
        add_change(next, RAFT_CONF_ADD_LEARNER, look->member_id);
        return true;
    }
    return false;
}

/* The leading member itself is to leave. An only voter needs somebody to hand over to. */
static bool hand_over(struct group group, uint64_t self, struct placement_member_next *next) {
    for (uint32_t i = 0; i < group.count; i++) {
        const struct placement_member_look *look = &group.looks[i];
        if (look->member_id == self || !look->voter || !look->heard || !look->caught ||
            look->fate != PLACEMENT_MEMBER_STAYS)
            continue;
        next->step = PLACEMENT_STEP_HAND_OVER;
        next->member_id = look->member_id;
        return true;
    }
    const struct placement_member_look *standby = find_standby(group);
    if (standby) add_change(next, RAFT_CONF_ADD_VOTER, standby->member_id);
    return standby != NULL;
}

static bool let_go(struct group group, uint64_t self, struct placement_member_next *next) {
    const struct placement_member_look *standby = find_standby(group);
    for (uint32_t i = 0; i < group.count; i++) {
        const struct placement_member_look *look = &group.looks[i];
        if (look->fate == PLACEMENT_MEMBER_STAYS || (!look->voter && !look->learner)) continue;
        if (look->member_id == self) {
            if (hand_over(group, self, next)) return true;
            continue;
        }
        if (look->voter) {
            if (look->fate == PLACEMENT_MEMBER_REPLACED && !standby) continue;
            if (look->fate != PLACEMENT_MEMBER_FORCED &&
                !placement_member_may_leave(group.looks, group.count, look->member_id))
                continue;
            if (standby) add_change(next, RAFT_CONF_ADD_VOTER, standby->member_id);
        }
        add_change(next, RAFT_CONF_REMOVE, look->member_id);
        return true;
    }
    return false;
}

static bool promote(struct group group, struct placement_member_next *next) {
    uint32_t voters = 0, standbys = 0;
    for (uint32_t i = 0; i < group.count; i++) {
        if (group.looks[i].voter) voters++;
        if (stands_by(&group.looks[i])) standbys++;
    }
    uint32_t wanted = voters + standbys;
    if (wanted > PLACEMENT_MEMBERS_MAX) wanted = PLACEMENT_MEMBERS_MAX;
    if (wanted % 2 == 0) wanted--;
    for (uint32_t i = 0; i < group.count && voters < wanted; i++) {
        if (!stands_by(&group.looks[i])) continue;
        add_change(next, RAFT_CONF_ADD_VOTER, group.looks[i].member_id);
        voters++;
    }
    return next->step == PLACEMENT_STEP_CHANGE;
}

void placement_member_plan(const struct placement_member_look *looks, uint32_t count, uint64_t self,
                           struct placement_member_next *ret_next) {
    const struct group group = {looks, count};
    *ret_next = (struct placement_member_next){.step = PLACEMENT_STEP_NONE};
    const struct placement_member_look *own = find_look(group, self);
    if (!own || !own->voter) return;
    (void)(erase_gone(group, ret_next) || let_in(group, ret_next) ||
           let_go(group, self, ret_next) || promote(group, ret_next));
}
