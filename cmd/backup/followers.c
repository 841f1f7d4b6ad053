#include "cmd/backup/followers.h"

#include "layers/backup/agent/hold.h"
#include "layers/backup/feed/definition.h"

static bool may_lose(const struct range_unsafe_step *step, struct slice prefix) {
    return (step->verdict == RANGE_UNSAFE_FORCE || step->verdict == RANGE_UNSAFE_GAP) &&
           (step->end.len == 0 || slice_compare(prefix, step->end) < 0) &&
           (slice_compare(step->start, prefix) <= 0 || slice_has_prefix(step->start, prefix));
}

static bool is_concerned(const struct history_hold *hold, const struct range_unsafe_step *steps,
                         size_t step_count) {
    struct backup_feed_definition feed;
    if (history_hold_is_dropped_feed(hold) || history_hold_is_of_scan(hold)) return false;
    bool has_prefix =
        hold->kind == HISTORY_HOLD_FEED && backup_feed_definition_decode(hold->note, &feed);
    for (size_t i = 0; i < step_count; i++)
        if (may_lose(&steps[i], has_prefix ? feed.prefix : SLICE_EMPTY)) return true;
    return false;
}

/* It would go on without the rows that the recovery loses, and nobody would know. */
static bool check_not_standby(struct maintenance *session) {
    struct history_hold holds[HISTORY_HOLDS_MAX];
    struct control_reply reply;
    if (maintenance_control(session, &(struct control_request){.op = CONTROL_ROLE}) != STATUS_OK)
        return false;
    if (control_reply_decode(slice_from_buf(&session->reply), holds, &reply) == STATUS_OK &&
        reply.role.role != CLUSTER_STANDBY)
        return true;
    return maintenance_fail(session, "the cluster is a standby, and its backup has all that it has "
                                     "lost: follow or restore that with an emptied cluster");
}

bool followers_find(struct followers *followers, struct maintenance *session,
                    const struct range_unsafe_step *steps, size_t step_count) {
    struct control_reply list;
    followers->count = 0;
    if (maintenance_control(session, &(struct control_request){.op = CONTROL_LIST}) != STATUS_OK)
        return false;
    buf_assign(&followers->bytes, slice_from_buf(&session->reply));
    if (control_reply_decode(slice_from_buf(&followers->bytes), followers->holds, &list))
        return maintenance_fail(session, "placement's list of history holds is malformed");
    followers->facts = list.facts;
    for (uint32_t i = 0; i < list.hold_count; i++)
        if (is_concerned(&list.holds[i], steps, step_count))
            followers->holds[followers->count++] = list.holds[i];
    return check_not_standby(session);
}

void followers_print(const struct followers *followers, FILE *text, cJSON *object) {
    cJSON *backups = json_add_array(object, "backups"), *feeds = json_add_array(object, "feeds");
    for (uint32_t i = 0; i < followers->count; i++) {
        struct slice name = followers->holds[i].name;
        bool is_feed = followers->holds[i].kind == HISTORY_HOLD_FEED;
        json_add_escaped(is_feed ? feeds : backups, NULL, name);
        (void)fprintf(
            text, "  %.*s: %s\n", (int)name.len, (const char *)name.data,
            is_feed
                ? "ends; run `flotilla feed drop NAME --forget`, empty its consumer's copy, and "
                  "begin again with --scan"
                : "needs a new full copy, which its agent takes; earlier moments stay restorable");
    }
    (void)fflush(text); /* the recovery does not depend on a reader */
}

/* Only for the lists. A process that has just taken the feed over will mark it itself. */
static bool mark_feed(const struct history_hold *hold, struct maintenance *session) {
    struct backup_feed_definition feed;
    if (!backup_feed_definition_decode(hold->note, &feed)) return true;
    struct buf note = {0};
    backup_feed_definition_break(&feed);
    backup_feed_definition_encode(&note, &feed);
    const struct control_request request = {.op = CONTROL_MOVE,
                                            .hold = {.name = hold->name,
                                                     .kind = HISTORY_HOLD_FEED,
                                                     .generation = hold->generation,
                                                     .note = slice_from_buf(&note)}};
    const enum status status = maintenance_control(session, &request);
    buf_done(&note);
    return status == STATUS_OK || status == STATUS_NOT_FOUND || status == STATUS_MISMATCH ||
           status == STATUS_COMPACTED;
}

/* A feed is left to the ranges, which refuse it and also tell it why. A backup is not: it may have
 * read the lost ranges already, and would go on to read others in which the recovery has rolled
 * back the rest of a transaction. */
bool followers_break(const struct followers *followers, struct maintenance *session) {
    if (followers->facts.restoring) return true; /* the end of the restore ends all holds */
    for (uint32_t i = 0; i < followers->count; i++) {
        const struct history_hold *hold = &followers->holds[i];
        if (hold->kind == HISTORY_HOLD_FEED) {
            if (!history_hold_is_broken_feed(hold) && !mark_feed(hold, session)) return false;
            continue;
        }
        const struct control_request request = backup_hold_break(hold, followers->facts.now_ts);
        enum status status = maintenance_control(session, &request);
        if (status != STATUS_OK && status != STATUS_NOT_FOUND) return false;
    }
    return true;
}

void followers_done(struct followers *followers) {
    buf_done(&followers->bytes);
}
