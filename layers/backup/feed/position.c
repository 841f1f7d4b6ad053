#include "layers/backup/feed/position.h"

#include "base/table.h"
#include "layers/backup/feed/owner.h"

#define COPIES_POLL_US 100000U

_Static_assert(BACKUP_FEED_PARTITIONED > BACKUP_SINK_LOST, "the flag is no part of an offset");

/* What a note says of this run's sink. */
struct sink_progress {
    bool is_known; /* otherwise the rest is zero */
    uint64_t offset;
    uint32_t partitions;
    struct slice scan_key;
};

void backup_position_init(struct backup_position *position,
                          const struct backup_feed_config *config) {
    *position = (struct backup_position){.config = config, .op = CONTROL_LIST};
    buf_printf(&position->name, BACKUP_FEED_HOLD_PREFIX "%s", config->name);
}

void backup_position_done(struct backup_position *position) {
    position->config->control->cancel(position->config->control, position);
    buf_done(&position->name);
    buf_done(&position->note);
    buf_done(&position->scan_key);
    buf_done(&position->text);
}

void backup_position_scan_to(struct backup_position *position, struct slice key) {
    buf_assign(&position->scan_key, key);
    position->scan_steps++;
}

bool backup_position_tell_break(struct backup_position *position) {
    if (position->break_note == BACKUP_UNBROKEN) position->break_note = BACKUP_BREAK_DUE;
    return position->break_note == BACKUP_BREAK_SENT && !position->calling;
}

bool backup_position_is_stored(const struct backup_position *position) {
    return position->stored_ts >= position->delivered_ts &&
           position->stored_steps == position->scan_steps;
}

static bool continues_in_sink(const struct backup_feed_config *config,
                              const struct backup_feed_definition *stored) {
    return !config->new_sink && slice_equal(stored->sink, config->definition.sink);
}

static struct sink_progress read_progress(const struct backup_feed_config *config,
                                          const struct backup_feed_definition *stored) {
    const uint64_t sum = stored->scan_sink - checksum64(config->sink_id);
    const uint64_t offset = sum & ~BACKUP_FEED_PARTITIONED;
    struct decoder in = decoder_make(stored->scan_key);
    const uint32_t partitions = sum & BACKUP_FEED_PARTITIONED ? decode_u32(&in) : 0;
    if (!continues_in_sink(config, stored) || stored->scan_key.len == 0 || in.failed ||
        offset > BACKUP_SINK_LOST)
        return (struct sink_progress){0};
    return (struct sink_progress){true, offset, partitions, slice_make(in.at, decoder_left(&in))};
}

static enum status check_partitions(const struct backup_feed_config *config,
                                    const struct backup_feed_definition *stored, struct buf *text) {
    const uint32_t partitions = read_progress(config, stored).partitions;
    if (partitions == 0 || partitions == config->partitions) return STATUS_OK;
    buf_printf(text, BACKUP_FEED_PARTITIONS_ADVICE, partitions, config->partitions);
    return STATUS_INVALID;
}

static enum status check_definition(const struct backup_feed_config *config,
                                    const struct history_hold *hold, struct buf *text) {
    const struct backup_feed_definition *ours = &config->definition;
    struct backup_feed_definition stored;
    if (!backup_feed_definition_decode(hold->note, &stored)) {
        buf_printf(text, "a later release created this feed; run it with that release");
        return STATUS_UNSUPPORTED;
    }
    if (!slice_equal(stored.prefix, ours->prefix) || stored.ordered != ours->ordered ||
        stored.previous != ours->previous || stored.scan != ours->scan) {
        buf_printf(text, "feed %s was created with --prefix ", config->name);
        table_quote(stored.prefix, text);
        buf_printf(text, "%s%s%s", stored.ordered ? " --ordered" : "",
                   stored.previous ? " --previous" : "", stored.scan ? " --scan" : "");
        if (ours->ordered && !stored.ordered) buf_printf(text, ", without --ordered");
        if (ours->previous && !stored.previous) buf_printf(text, ", without --previous");
        if (ours->scan && !stored.scan) buf_printf(text, ", without --scan");
        buf_printf(text,
                   "; give exactly these options, choose another name, or replace the feed after "
                   "`flotilla feed drop %s --forget`",
                   config->name);
        return STATUS_INVALID;
    }
    const bool same_name = slice_equal(stored.sink, ours->sink);
    if (same_name && !backup_feed_owner_has_other_sink(hold->owner, config->sink_id))
        return check_partitions(config, &stored, text);
    if (hold->progress_ts == 0 || config->new_sink) return STATUS_OK;
    buf_printf(text, "feed %s delivers to ", config->name);
    table_quote(stored.sink, text);
    buf_printf(text, "%s, which would miss what goes to ", same_name ? " in another cluster" : "");
    table_quote(same_name ? config->sink_id : ours->sink, text);
    buf_printf(text, "; add --new-sink to move the feed, or choose another name");
    return STATUS_INVALID;
}

static void explain_dropped(struct backup_position *position) {
    buf_printf(
        &position->text,
        "feed %s was dropped, or ended by a restore, a promotion or an unsafe recovery, and a new "
        "one would skip changes" BACKUP_FEED_REPLACE_ADVICE,
        position->config->name, position->config->name);
}

static enum status take_list(struct backup_position *position, const struct control_reply *reply) {
    position->op = CONTROL_ACQUIRE;
    position->owner = backup_feed_owner_next(position->config, 0);
    for (uint32_t i = 0; i < reply->hold_count; i++) {
        if (!slice_equal(reply->holds[i].name, slice_from_buf(&position->name))) continue;
        position->existed = true;
        position->owner = backup_feed_owner_next(position->config, reply->holds[i].owner);
        if (history_hold_is_dropped_feed(&reply->holds[i])) {
            explain_dropped(position);
            return STATUS_COMPACTED;
        }
        return check_definition(position->config, &reply->holds[i], &position->text);
    }
    if (position->config->after_ts <= reply->facts.now_ts) return STATUS_OK;
    buf_printf(&position->text, "--after lies in the future; leave it out to begin now");
    return STATUS_INVALID;
}

static uint64_t feed_id(const struct backup_position *position, uint64_t cluster_id) {
    return checksum64_seeded(position->config->definition.prefix,
                             checksum64_seeded(slice_from_buf(&position->name), cluster_id));
}

/* Another sink begins at no offset, and gets an unfinished scan from its beginning. */
static void take_sink_progress(struct backup_position *position, const struct history_hold *hold) {
    const struct backup_feed_config *config = position->config;
    struct backup_feed_definition stored;
    if (!backup_feed_definition_decode(hold->note, &stored)) return;
    const struct sink_progress progress = read_progress(config, &stored);
    if (progress.is_known) position->sink_offset = progress.offset;
    if (hold->progress_ts > 0) {
        if (continues_in_sink(config, &stored) && !progress.is_known)
            position->sink_offset = 1; /* it has taken a mark */
        return;
    }
    const bool resumes =
        progress.is_known && !slice_equal(progress.scan_key, SLICE_LITERAL(BACKUP_FEED_OFFSET_KEY));
    if (resumes) buf_assign(&position->scan_key, progress.scan_key);
    position->has_stale_scan = !resumes && stored.scan_key.len > 0;
}

static enum status take_hold(struct backup_position *position, const struct control_reply *reply) {
    const struct history_hold *hold = &reply->holds[0];
    position->op = CONTROL_MOVE;
    position->generation = hold->generation;
    position->feed_id =
        feed_id(position, reply->origin_id ? reply->origin_id : reply->facts.cluster_id);
    position->local_id = feed_id(position, reply->facts.cluster_id);
    position->start_ts = hold->ts;
    position->acquired_ts = reply->facts.now_ts;
    position->stored_ts = hold->progress_ts;
    position->awaits_copies = hold->progress_ts == 0;
    take_sink_progress(position, hold);
    /* Another process may have created it since the list. */
    return check_definition(position->config, hold, &position->text);
}

static void explain(struct backup_position *position, const struct control_reply *reply) {
    const char *name = position->config->name;
    const bool held = position->op == CONTROL_MOVE;
    if (held && reply->status == STATUS_MISMATCH)
        buf_printf(&position->text,
                   "another process has taken over feed %s, or placement was restored", name);
    else if (held && reply->status == STATUS_NOT_FOUND)
        buf_printf(&position->text, "feed %s was dropped", name);
    else if (held && reply->status == STATUS_COMPACTED)
        buf_printf(&position->text,
                   "feed %s was dropped or has expired, or an unsafe recovery has ended it; if it "
                   "has expired, run it again with a longer --expire-after",
                   name);
    else if (reply->status == STATUS_COMPACTED && position->existed)
        buf_printf(&position->text,
                   "feed %s stood still for too long, and its changes are no longer "
                   "retained" BACKUP_FEED_REPLACE_ADVICE,
                   name, name);
    else if (reply->status == STATUS_COMPACTED && position->config->after_ts == 0)
        explain_dropped(position); /* a restore has finished since the list */
    else if (reply->status == STATUS_COMPACTED)
        buf_printf(&position->text,
                   "the changes since --after are no longer retained; begin now, with --scan; "
                   "the sink and the consumer's copy must start empty");
    else
        buf_append(&position->text,
                   reply->text.len > 0 ? reply->text : slice_from_text(status_text(reply->status)));
}

static void on_reply(void *ctx, const struct control_reply *reply) {
    struct backup_position *position = ctx;
    position->calling = false;
    buf_clear(&position->text);
    /* Only a feed that this run has created is known to have delivered nothing. */
    if (position->awaits_copies && !position->existed &&
        control_has_forgotten(reply, position->acquired_ts)) {
        position->op = CONTROL_LIST;
        position->awaits_copies = false;
        position->generation = 0;
    } else if (reply->status != STATUS_OK) {
        explain(position, reply);
        position->due_us = position->now_us + position->config->retry_us;
        if (!control_may_pass(reply->status)) position->status = reply->status;
    } else if (position->op == CONTROL_LIST) {
        position->status = take_list(position, reply);
    } else if (position->op == CONTROL_ACQUIRE) {
        position->status = take_hold(position, reply);
    } else {
        position->stored_ts = reply->holds[0].progress_ts;
        position->stored_steps = position->sent_steps;
        position->has_stale_scan = false;
        if (!reply->awaits_copies) position->awaits_copies = false;
        position->due_us = position->now_us +
                           (position->awaits_copies ? COPIES_POLL_US : position->config->mark_us);
    }
}

static struct control_request next_request(struct backup_position *position) {
    if (position->op == CONTROL_LIST) return (struct control_request){.op = CONTROL_LIST};
    struct history_hold hold = {.name = slice_from_buf(&position->name),
                                .kind = HISTORY_HOLD_FEED,
                                .owner = position->owner,
                                .lifetime_ms = position->config->lifetime_ms,
                                .generation = position->generation,
                                .ts = position->delivered_ts,
                                .progress_ts = position->delivered_ts};
    const bool acquires = position->op == CONTROL_ACQUIRE;
    if (acquires && !position->existed) hold.ts = position->config->after_ts;
    const bool scans = position->delivered_ts + position->stored_ts == 0;
    struct backup_feed_definition definition = position->config->definition;
    if (scans)
        definition.scan_key = slice_from_buf(&position->scan_key);
    else if (position->sink_offset > 0)
        definition.scan_key = SLICE_LITERAL(BACKUP_FEED_OFFSET_KEY);
    definition.scan_sink = checksum64(position->config->sink_id) + position->sink_offset;
    struct buf key = {0};
    if (position->config->partitions > 0 && definition.scan_key.len > 0) {
        encode_u32(&key, position->config->partitions);
        buf_append(&key, definition.scan_key);
        definition.scan_key = slice_from_buf(&key);
        definition.scan_sink += BACKUP_FEED_PARTITIONED;
    }
    const bool breaks = position->break_note != BACKUP_UNBROKEN;
    if (breaks && position->sink_offset != BACKUP_SINK_LOST)
        backup_feed_definition_break(&definition);
    buf_clear(&position->note);
    /* A new sink counts only once it has taken a mark. */
    if (acquires || scans || breaks || position->delivered_ts > 0)
        backup_feed_definition_encode(&position->note, &definition);
    buf_done(&key);
    hold.note = slice_from_buf(&position->note);
    return (struct control_request){.op = position->op, .hold = hold};
}

/* It also calls when there is no new mark, to learn of a takeover or a drop. */
uint64_t backup_position_tick(struct backup_position *position, uint64_t now_us, bool hurry) {
    position->now_us = now_us;
    if (position->calling) return UINT64_MAX;
    const bool urgent = hurry && !backup_position_is_stored(position) && position->text.len == 0;
    if (position->break_note == BACKUP_BREAK_DUE)
        position->break_note = BACKUP_BREAK_SENT;
    else if (!urgent && now_us < position->due_us)
        return position->due_us;
    const struct control_request request = next_request(position);
    position->sent_steps = position->scan_steps;
    position->calling = true;
    position->config->control->call(position->config->control, &request, on_reply, position);
    return UINT64_MAX;
}
