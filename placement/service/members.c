#include <inttypes.h>

#include "base/address.h"
#include "placement/service/service.h"
#include "placement/state/member_plan.h"
#include "raft/membership/configuration.h"
#include "raft/membership/id_set.h"

/* How often the leading member looks whether something is to be done. */
#define LOOK_US 50000u
/* Who was heard within so long votes and takes entries; and is not replaced by who comes to its
 * address, since a sync may hold it up for longer than that. */
#define HEARD_US 300000u
#define PRESENT_US 1000000u
#define RETRY_MS 100u

/* ---- who was heard, and who is known ---- */

void placement_driver_hear_member(struct placement_driver *driver, uint64_t member_id,
                                  uint64_t wall_ms) {
    struct placement_member_clock *clocks = driver->membership.clocks, *oldest = &clocks[0];
    for (uint32_t i = 0; i < RAFT_REPLICAS_MAX; i++) {
        if (clocks[i].member_id == member_id) {
            oldest = &clocks[i];
            break;
        }
        if (clocks[i].heard.heard_us < oldest->heard.heard_us) oldest = &clocks[i];
    }
    *oldest = (struct placement_member_clock){member_id, {wall_ms, driver->now_us}};
}

const struct placement_heard_clock *
placement_driver_member_clock(const struct placement_driver *driver, uint64_t member_id) {
    const struct placement_member_clock *clocks = driver->membership.clocks;
    for (uint32_t i = 0; i < RAFT_REPLICAS_MAX; i++)
        if (clocks[i].member_id == member_id) return &clocks[i].heard;
    return NULL;
}

static bool is_heard(const struct placement_driver *driver, uint64_t member_id,
                     uint64_t within_us) {
    const struct placement_heard_clock *heard = placement_driver_member_clock(driver, member_id);
    return member_id == driver->config.member_id ||
           (heard && driver->now_us - heard->heard_us < within_us);
}

bool placement_driver_hears_member(const struct placement_driver *driver, uint64_t member_id) {
    return is_heard(driver, member_id, HEARD_US);
}

bool placement_driver_misses_member(const struct placement_driver *driver) {
    const struct placement_members *members = &driver->state.members;
    for (uint32_t i = 0; i < members->count; i++)
        if (!is_heard(driver, members->items[i].member_id, HEARD_US)) return true;
    return false;
}

static bool in_configuration(const struct placement_driver *driver, uint64_t member_id) {
    struct raft_id_set members;
    raft_conf_state_members(&driver->conf, &members);
    return raft_id_set_has(&members, member_id);
}

static const struct placement_member *record_of(const struct placement_driver *driver,
                                                uint64_t member_id) {
    const struct placement_members *members = &driver->state.members;
    for (uint32_t i = 0; i < members->count; i++)
        if (members->items[i].member_id == member_id) return &members->items[i];
    return NULL;
}

bool placement_driver_understood(const struct placement_driver *driver, uint32_t version) {
    return version <= driver->state.command_version;
}

/* Ids are given in order: a higher one than this member has heard of is a newcomer's, who may lead
 * by now, unless this one leads itself and knows them all; a lower one that it does not know has
 * been removed. */
bool placement_driver_knows_member(const struct placement_driver *driver, uint64_t member_id) {
    return in_configuration(driver, member_id) || record_of(driver, member_id) ||
           (!driver->serving_term && member_id >= driver->state.members.next_id);
}

/* ---- the version ---- */

void placement_driver_note_members(struct placement_driver *driver) {
    driver->membership.version++;
}

void placement_driver_note_leader(struct placement_driver *driver) {
    uint64_t leader = raft_leader(driver->raft);
    if (leader == driver->membership.leader) return;
    driver->membership.leader = leader;
    driver->membership.leader_us = driver->now_us;
    driver->membership.version++;
    placement_event_leader(driver, leader);
}

uint64_t placement_driver_members_version(const struct placement_driver *driver) {
    return driver->membership.version;
}

/* ---- what is to be done ---- */

static const struct raft_progress_view *progress_of(const struct raft_view *view,
                                                    uint64_t member_id) {
    for (uint32_t i = 0; i < view->progress_count; i++)
        if (view->progress[i].id == member_id) return &view->progress[i];
    return NULL;
}

/* UINT64_MAX: not known. */
static uint64_t entries_behind(const struct raft_view *view, uint64_t member_id) {
    const struct raft_progress_view *progress = progress_of(view, member_id);
    if (member_id == view->id) return 0;
    if (!progress || progress->match == 0) return UINT64_MAX;
    return view->last_index > progress->match ? view->last_index - progress->match : 0;
}

/* Everybody who has a record, or a place in the configuration. */
static uint32_t look_at_all(const struct placement_driver *driver,
                            struct placement_member_look *looks) {
    struct raft_id_set ids;
    struct raft_view view;
    raft_view(driver->raft, &view);
    raft_conf_state_members(&driver->conf, &ids);
    for (uint32_t i = 0; i < driver->state.members.count; i++)
        if (!raft_id_set_add(&ids, driver->state.members.items[i].member_id)) break;
    for (uint32_t i = 0; i < ids.count; i++) {
        uint64_t member_id = ids.ids[i];
        const struct placement_member *record = record_of(driver, member_id);
        looks[i] = (struct placement_member_look){
            .member_id = member_id,
            .recorded = record != NULL,
            .addressed = record && record->address[0],
            .fate = record ? record->fate : PLACEMENT_MEMBER_STAYS,
            .voter = raft_id_set_has(&driver->conf.voters, member_id),
            .learner = raft_id_set_has(&driver->conf.learners, member_id),
            .heard = is_heard(driver, member_id, HEARD_US),
            .caught = entries_behind(&view, member_id) <= PLACEMENT_MEMBER_LAG_MAX,
        };
    }
    return ids.count;
}

bool placement_driver_member_may_lead(const struct placement_driver *driver, uint64_t member_id) {
    struct placement_member_look looks[RAFT_REPLICAS_MAX];
    uint32_t count = look_at_all(driver, looks);
    for (uint32_t i = 0; i < count; i++)
        if (looks[i].member_id == member_id)
            return looks[i].voter && looks[i].heard && looks[i].caught &&
                   looks[i].fate == PLACEMENT_MEMBER_STAYS;
    return false;
}

static enum status propose_member(struct placement_driver *driver,
                                  const struct placement_member_command *member,
                                  struct raft_log_id *ret_id) {
    struct placement_command command = {.kind = PLACEMENT_MEMBER, .member = *member};
    enum status status = placement_driver_propose(driver, &command, ret_id);
    if (status == STATUS_OK) driver->membership.asked_index = ret_id->index;
    return status;
}

static void log_change(const struct placement_driver *driver,
                       const struct raft_conf_change *change) {
    static const char *const names[] = {"vote", "go", "stay", "listen"};
    for (uint32_t i = 0; i < change->count; i++)
        log_info("placement_member_change", "member=%" PRIu64 " to=%s by=%" PRIu64,
                 change->changes[i].id, names[change->changes[i].kind], driver->config.member_id);
}

void placement_driver_follow_members(struct placement_driver *driver) {
    struct placement_membership *membership = &driver->membership;
    struct placement_member_look looks[RAFT_REPLICAS_MAX];
    struct placement_member_next next;
    struct raft_log_id id;
    if (driver->now_us < membership->next_us) return;
    membership->next_us = driver->now_us + LOOK_US;
    if (membership->asked_index > driver->applied.index || raft_conf_state_joint(&driver->conf) ||
        raft_conf_change_pending(driver->raft))
        return;
    uint32_t count = look_at_all(driver, looks);
    placement_member_plan(looks, count, driver->config.member_id, &next);
    /* What is dropped, or comes to nothing, is seen and tried again at the next look. */
    switch (next.step) {
    case PLACEMENT_STEP_NONE:
        return;
    case PLACEMENT_STEP_CHANGE:
        if (raft_propose_conf_change(driver->raft, &next.change, NULL) == STATUS_OK)
            log_change(driver, &next.change);
        return;
    case PLACEMENT_STEP_ERASE:
        (void)propose_member(driver,
                             &(struct placement_member_command){.change = PLACEMENT_MEMBER_ERASE,
                                                                .member_id = next.member_id},
                             &id);
        return;
    case PLACEMENT_STEP_HAND_OVER:
        (void)raft_transfer_leader(driver->raft, next.member_id);
        return;
    }
}

/* ---- joining ---- */

static void refuse_join(struct placement_driver *driver, enum status status,
                        uint32_t retry_after_ms, placement_join_fn *done, void *ctx) {
    if (!driver->text.len) buf_printf(&driver->text, "%s", status_text(status));
    done(ctx, &(struct placement_join_reply){.status = status,
                                             .text = slice_from_buf(&driver->text),
                                             .retry_after_ms = retry_after_ms,
                                             .cluster_id = driver->state.cluster_id});
}

static enum status check_join_form(const struct placement_join_request *request, struct buf *text) {
    static const struct placement_uuid no_uuid;
    const char *problem = NULL;
    if (request->address.len > 0) problem = address_parse(request->address, ADDRESS_TO_DIAL, NULL);
    if (problem)
        buf_printf(text, "the member's advertised address %s: check --advertise", problem);
    else if (request->name.len > PLACEMENT_MEMBER_NAME_BYTES_MAX ||
             !slice_is_printable(request->name))
        buf_printf(text, "a member's name may have at most %u printable bytes, without spaces",
                   PLACEMENT_MEMBER_NAME_BYTES_MAX);
    else if (memcmp(&request->uuid, &no_uuid, sizeof(no_uuid)) == 0)
        buf_printf(text, "a member that joins needs the uuid of its data directory");
    else
        return STATUS_OK;
    return STATUS_INVALID;
}

/* The address is that of a member which is there: two processes would be taken for one. */
static bool address_is_taken(const struct placement_driver *driver,
                             const struct placement_join_request *request, struct buf *text) {
    const struct placement_members *members = &driver->state.members;
    for (uint32_t i = 0; i < members->count && request->address.len > 0; i++) {
        const struct placement_member *member = &members->items[i];
        if (!slice_equal(request->address, slice_from_text(member->address)) ||
            memcmp(&member->uuid, &request->uuid, sizeof(member->uuid)) == 0 ||
            !is_heard(driver, member->member_id, PRESENT_US))
            continue;
        buf_printf(text,
                   "address %s belongs to placement member %" PRIu64
                   ", which is running: give this one another --listen or --advertise",
                   member->address, member->member_id);
        return true;
    }
    return false;
}

/* Ids that founders have without a record are not to be given to others. */
static uint64_t highest_id(const struct placement_driver *driver) {
    struct raft_id_set members;
    raft_conf_state_members(&driver->conf, &members);
    return members.count > 0 ? members.ids[members.count - 1] : 0;
}

void placement_driver_join(struct placement_driver *driver,
                           const struct placement_join_request *request, uint64_t now_us,
                           placement_join_fn *done, void *ctx) {
    struct placement_membership *membership = &driver->membership;
    placement_driver_set_now(driver, now_us);
    buf_clear(&driver->text);
    enum status status = check_join_form(request, &driver->text);
    if (status != STATUS_OK) {
        refuse_join(driver, status, 0, done, ctx);
    } else if (!placement_driver_may_answer(driver)) {
        placement_driver_note_caller(driver, request->address);
        placement_driver_not_leader_text(driver);
        refuse_join(driver, STATUS_NOT_LEADER, RETRY_MS, done, ctx);
    } else if (!driver->state.cluster_id) {
        buf_printf(&driver->text, "the cluster is being formed");
        refuse_join(driver, STATUS_UNAVAILABLE, RETRY_MS, done, ctx);
    } else if (request->cluster_id && request->cluster_id != driver->state.cluster_id) {
        buf_printf(&driver->text,
                   "this member's data directory belongs to cluster %016" PRIx64 ", and --join "
                   "leads to cluster %016" PRIx64,
                   request->cluster_id, driver->state.cluster_id);
        refuse_join(driver, STATUS_MISMATCH, 0, done, ctx);
    } else if (request->command_version < driver->state.command_version) {
        buf_printf(&driver->text,
                   "this member's binary is too old to read placement's log: upgrade it");
        refuse_join(driver, STATUS_MISMATCH, 0, done, ctx);
    } else if (address_is_taken(driver, request, &driver->text)) {
        refuse_join(driver, STATUS_EXISTS, RETRY_MS, done, ctx);
    } else if (membership->join_count == PLACEMENT_JOINS_MAX) {
        refuse_join(driver, STATUS_BUSY, RETRY_MS, done, ctx);
    } else {
        struct placement_member_command member = {
            .change = PLACEMENT_MEMBER_SET,
            .member_id = request->member_id,
            .id_floor = highest_id(driver),
            .founder = request->member_id && in_configuration(driver, request->member_id) &&
                       !record_of(driver, request->member_id),
            .uuid = request->uuid,
            .command_version = request->command_version,
            .address = request->address,
            .name = request->name,
        };
        struct placement_join_wait wait = {.done = done, .ctx = ctx};
        if (propose_member(driver, &member, &wait.id) == STATUS_OK)
            membership->joins[membership->join_count++] = wait;
        else
            refuse_join(driver, STATUS_UNAVAILABLE, RETRY_MS, done, ctx);
    }
}

static struct placement_join_wait take_join(struct placement_membership *membership) {
    struct placement_join_wait wait = membership->joins[0];
    membership->join_count--;
    for (uint32_t i = 0; i < membership->join_count; i++)
        membership->joins[i] = membership->joins[i + 1];
    return wait;
}

void placement_driver_answer_join(struct placement_driver *driver, struct raft_log_id applied,
                                  const struct placement_outcome *outcome) {
    const struct placement_join_wait *first = &driver->membership.joins[0];
    if (driver->membership.join_count == 0 || first->id.index != applied.index ||
        first->id.term != applied.term)
        return;
    struct placement_join_wait wait = take_join(&driver->membership);
    wait.done(wait.ctx, &(struct placement_join_reply){.status = outcome->status,
                                                       .text = slice_from_buf(outcome->text),
                                                       .cluster_id = driver->state.cluster_id,
                                                       .member_id = outcome->member_id});
}

void placement_driver_fail_joins(struct placement_driver *driver, enum status status) {
    const struct placement_join_reply reply = {
        .status = status,
        .text = SLICE_LITERAL("this placement member no longer leads; ask again"),
        .retry_after_ms = RETRY_MS,
    };
    while (driver->membership.join_count > 0) {
        struct placement_join_wait wait = take_join(&driver->membership);
        wait.done(wait.ctx, &reply);
    }
}

/* ---- what an operator asks ---- */

static bool leads(struct placement_driver *driver, uint64_t now_us, struct slice *ret_text) {
    placement_driver_set_now(driver, now_us);
    buf_clear(&driver->text);
    if (placement_driver_may_answer(driver)) return true;
    *ret_text = placement_driver_not_leader_text(driver);
    return false;
}

/* Why it must not go; OK: it may. */
static enum status check_removal(const struct placement_driver *driver, uint64_t member_id,
                                 bool force, struct buf *text) {
    struct placement_member_look looks[RAFT_REPLICAS_MAX];
    uint32_t count = look_at_all(driver, looks), others = 0;
    bool voter = raft_id_set_has(&driver->conf.voters, member_id);
    for (uint32_t i = 0; i < count; i++)
        if (looks[i].member_id != member_id && looks[i].fate == PLACEMENT_MEMBER_STAYS) others++;
    if (voter && others == 0) {
        buf_printf(text,
                   "member %" PRIu64 " is the only one: start another first (flotilla placement "
                   "--join)",
                   member_id);
        return STATUS_INVALID;
    }
    if (!voter || force || placement_member_may_leave(looks, count, member_id)) return STATUS_OK;
    buf_printf(text,
               "without member %" PRIu64
               " fewer than a majority of the others would be up, and placement would be "
               "unavailable: start those that are silent, or a new one (flotilla placement "
               "--join), or override with --force",
               member_id);
    return STATUS_INVALID;
}

enum status placement_driver_remove_member(struct placement_driver *driver, uint64_t member_id,
                                           bool force, uint64_t now_us, struct slice *ret_text) {
    if (!leads(driver, now_us, ret_text)) return STATUS_NOT_LEADER;
    enum status status = STATUS_NOT_FOUND;
    struct raft_log_id id;
    if (!record_of(driver, member_id)) {
        buf_printf(&driver->text, "there is no placement member %" PRIu64 "%s", member_id,
                   in_configuration(driver, member_id) ? " with a known address" : "");
    } else {
        status = check_removal(driver, member_id, force, &driver->text);
    }
    if (status == STATUS_OK &&
        propose_member(driver,
                       &(struct placement_member_command){.change = PLACEMENT_MEMBER_LEAVE,
                                                          .member_id = member_id,
                                                          .fate = force ? PLACEMENT_MEMBER_FORCED
                                                                        : PLACEMENT_MEMBER_REMOVED},
                       &id) != STATUS_OK)
        status = STATUS_UNAVAILABLE;
    *ret_text = slice_from_buf(&driver->text);
    return status;
}

enum status placement_driver_keep_lead(struct placement_driver *driver, uint64_t member_id) {
    struct placement_settings settings;
    placement_settings_read(&driver->state.options, &driver->config.settings, &settings);
    driver->following.member_id = 0;
    if (settings.values.keep_lead == member_id) return STATUS_OK;
    struct buf value = {0};
    buf_printf(&value, "%" PRIu64, member_id);
    enum status status = placement_driver_propose_setting(driver, SLICE_LITERAL(SETTING_KEEP_LEAD),
                                                          slice_from_buf(&value));
    buf_done(&value);
    return status;
}

enum status placement_driver_transfer_lead(struct placement_driver *driver, uint64_t member_id,
                                           uint64_t now_us, struct slice *ret_text) {
    if (!leads(driver, now_us, ret_text)) return STATUS_NOT_LEADER;
    enum status status = STATUS_INVALID;
    if (!raft_id_set_has(&driver->conf.voters, member_id))
        buf_printf(&driver->text, "placement member %" PRIu64 " does not vote, and cannot lead",
                   member_id);
    else if (!is_heard(driver, member_id, HEARD_US))
        buf_printf(&driver->text, "placement member %" PRIu64 " is silent", member_id);
    else if (placement_driver_keep_lead(driver, member_id) == STATUS_OK &&
             (member_id == driver->config.member_id ||
              raft_transfer_leader(driver->raft, member_id) == STATUS_OK))
        status = STATUS_OK;
    else
        status = STATUS_UNAVAILABLE;
    driver->wakened = true;
    *ret_text = slice_from_buf(&driver->text);
    return status;
}

bool placement_driver_hand_over(struct placement_driver *driver, uint64_t now_us) {
    struct placement_member_look looks[RAFT_REPLICAS_MAX];
    placement_driver_set_now(driver, now_us);
    raft_decline_leadership(driver->raft);
    driver->wakened = true;
    if (raft_role(driver->raft) != RAFT_LEADER) return false;
    uint32_t count = look_at_all(driver, looks);
    for (uint32_t i = 0; i < count; i++) {
        if (looks[i].member_id != driver->config.member_id && looks[i].voter && looks[i].heard &&
            looks[i].caught && raft_transfer_leader(driver->raft, looks[i].member_id) == STATUS_OK)
            return true;
    }
    return false;
}

void placement_driver_members(struct placement_driver *driver, uint64_t now_us,
                              struct placement_member_list *ret_list) {
    struct placement_member_look looks[RAFT_REPLICAS_MAX];
    struct raft_view view;
    placement_driver_set_now(driver, now_us);
    arena_reset(&driver->answer);
    raft_view(driver->raft, &view);
    uint32_t count = look_at_all(driver, looks);
    struct placement_member_status *members =
        ARENA_NEW_ARRAY(&driver->answer, struct placement_member_status, count);
    bool serves = placement_driver_may_answer(driver);
    for (uint32_t i = 0; i < count; i++) {
        const struct placement_member *record = record_of(driver, looks[i].member_id);
        const struct raft_progress_view *progress = progress_of(&view, looks[i].member_id);
        members[i] = (struct placement_member_status){
            .member_id = looks[i].member_id,
            .address = placement_driver_member_address(driver, looks[i].member_id),
            .name = record ? slice_from_text(record->name) : SLICE_EMPTY,
            .voter = looks[i].voter,
            .learner = looks[i].learner,
            .leads = looks[i].member_id == view.leader,
            .fate = looks[i].fate,
            .alive = serves && looks[i].heard,
            .behind_entries = serves ? entries_behind(&view, looks[i].member_id) : UINT64_MAX,
            .durable_index = serves && progress ? progress->match : 0,
        };
    }
    *ret_list = (struct placement_member_list){
        .cluster_id = driver->state.cluster_id,
        .self = driver->config.member_id,
        .leader = view.leader,
        .serves = serves,
        .incarnation = placement_driver_incarnation(driver),
        .site = driver->state.site,
        .applied_index = driver->applied.index,
        .moved = placement_driver_has_moved(driver),
        .count = count,
        .members = members,
    };
}
