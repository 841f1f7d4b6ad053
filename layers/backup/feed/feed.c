/* Decides when the source's events go to the sink, and hands acknowledged marks to the position. */
#include "layers/backup/feed/feed.h"

#include "base/memory.h"
#include "base/numbers.h"
#include "layers/backup/feed/ledger_review.h"
#include "layers/backup/feed/position.h"
#include "layers/backup/feed/source.h"

/* The phase only advances. FINISHING: the last batch has gone to the sink. BREAKING: the changes
 * that it needs are gone, from the cluster or from the sink, and it tells placement. */
enum phase { ACQUIRING, DELIVERING, FINISHING, BREAKING, ENDED };

struct backup_feed {
    struct backup_feed_config config;
    enum phase phase;
    bool stop_wanted;
    struct backup_position position;
    struct backup_source source;

    bool writing;
    struct backup_feed_batch batch; /* the one that the sink has, or had last */
    struct backup_events events;    /* of that batch */
    struct backup_review *review;   /* likewise; NULL: it needs none */
    struct buf scan_key; /* where the scan goes on behind that batch, without the prefix */
    uint32_t ranges_left, batch_ranges_left; /* to scan: behind what the sink has, and that batch */
    uint64_t mark_due_us;
    uint64_t timed_mark_ts; /* the last mark that the clock asked for */
    uint64_t event_count, event_bytes;

    enum status status;
    struct buf error;
};

struct backup_feed *backup_feed_new(const struct backup_feed_config *config) {
    struct backup_feed *feed = MEMORY_NEW(struct backup_feed);
    feed->config = *config;
    backup_position_init(&feed->position, &feed->config);
    return feed;
}

/* The batch counts as being written, but the sink has yet to get it. */
static bool is_reviewing(const struct backup_feed *feed) {
    return feed->review && !feed->batch.verdicts;
}

void backup_feed_free(struct backup_feed *feed) {
    if (!feed) return;
    if (feed->writing && !is_reviewing(feed)) feed->config.sink->cancel(feed->config.sink);
    backup_review_free(feed->review);
    backup_source_done(&feed->source);
    backup_position_done(&feed->position);
    backup_events_done(&feed->events);
    buf_done(&feed->scan_key);
    buf_done(&feed->error);
    memory_free(feed);
}

static void end_on_failure(struct backup_feed *feed, enum status status, struct slice why) {
    if (status == STATUS_OK || feed->phase == ENDED) return;
    feed->phase = ENDED;
    feed->status = status;
    buf_assign(&feed->error, why);
}

static void on_written(void *ctx, enum status status, const char *error) {
    struct backup_feed *feed = ctx;
    feed->writing = false;
    backup_review_free(feed->review);
    feed->review = NULL;
    feed->event_bytes += feed->events.bytes - feed->events.count * sizeof(struct range_event);
    backup_events_done(&feed->events);
    if (status == STATUS_COMPACTED && feed->phase != ENDED) {
        feed->phase = BREAKING;
        feed->position.sink_offset = BACKUP_SINK_LOST; /* each restart would raise the real one */
        feed->status = STATUS_IO;
        buf_assign(&feed->error, slice_from_text(error));
        return;
    }
    if (status != STATUS_OK) {
        end_on_failure(feed, STATUS_IO, slice_from_text(error));
        return;
    }
    feed->position.sink_offset = feed->config.sink->offset;
    feed->event_count += feed->batch.count;
    feed->ranges_left = feed->batch_ranges_left;
    if (feed->source.scanning)
        backup_position_scan_to(&feed->position, slice_from_buf(&feed->scan_key));
    if (feed->batch.resolved_ts > 0) feed->position.delivered_ts = feed->batch.resolved_ts;
}

static void write_batch(struct backup_feed *feed, bool with_mark) {
    feed->events = feed->source.events;
    feed->source.events = (struct backup_events){0};
    feed->batch_ranges_left = feed->source.ranges_left;
    const struct buf *key = &feed->source.cursor.start;
    const size_t prefix_len = feed->config.definition.prefix.len;
    if (key->len > prefix_len)
        buf_assign(&feed->scan_key, slice_make(key->data + prefix_len, key->len - prefix_len));
    const bool has_written = feed->position.stored_ts > 0 || feed->position.scan_key.len > 0;
    feed->batch = (struct backup_feed_batch){
        .feed_id = feed->position.feed_id,
        .local_id = feed->position.local_id,
        .after_ts = max_u64(feed->position.start_ts, feed->position.delivered_ts),
        .continues = has_written && !feed->config.new_sink,
        .sink_offset = feed->position.sink_offset,
        .events = feed->events.items,
        .count = feed->events.count,
        .resolved_ts = with_mark ? feed->source.resolved_ts : 0};
    feed->writing = true;
    if (feed->config.is_of_ledger && feed->batch.count > 0)
        feed->review = backup_review_new(&feed->config, &feed->batch, feed->source.start_ts);
    else
        feed->config.sink->write(feed->config.sink, &feed->batch, on_written, feed);
}

static uint64_t review_batch(struct backup_feed *feed, uint64_t now_us) {
    const uint64_t due_us = backup_review_tick(feed->review, now_us);
    const struct backup_review_report *report = backup_review_report(feed->review);
    end_on_failure(feed, report->status, slice_from_buf(&report->text));
    feed->source.denied |= report->denied;
    feed->batch.verdicts = report->verdicts;
    if (report->verdicts)
        feed->config.sink->write(feed->config.sink, &feed->batch, on_written, feed);
    return due_us;
}

static uint64_t deliver(struct backup_feed *feed, uint64_t now_us) {
    const struct backup_feed_config *config = &feed->config;
    const struct backup_source *source = &feed->source;
    if (feed->writing || source->inside_transaction) return UINT64_MAX;
    const bool is_whole = source->resolved_ts >= source->parted_ts;
    const bool is_current = source->resolved_ts >= feed->position.acquired_ts;
    if (is_whole && (feed->stop_wanted || (config->once && is_current))) feed->phase = FINISHING;
    const bool has_mark = is_whole && source->resolved_ts > feed->position.delivered_ts;
    const bool has_events = source->events.count > 0;
    if (!has_mark && !has_events) return UINT64_MAX;
    if (feed->phase == FINISHING || now_us >= feed->mark_due_us) {
        if (is_whole) feed->mark_due_us = now_us + config->mark_us;
        feed->timed_mark_ts = source->resolved_ts;
        write_batch(feed, has_mark);
    } else if (has_events && (config->eager || backup_source_is_full(source))) {
        write_batch(feed, has_mark && config->definition.ordered);
    } else {
        return feed->mark_due_us;
    }
    return now_us; /* the source has room again */
}

static void advance_phase(struct backup_feed *feed) {
    struct backup_position *position = &feed->position;
    if (feed->phase != BREAKING)
        end_on_failure(feed, position->status, slice_from_buf(&position->text));
    if (feed->phase != ENDED && feed->source.status == STATUS_COMPACTED) feed->phase = BREAKING;
    if (feed->phase == BREAKING && !backup_position_tell_break(position)) return;
    end_on_failure(feed, feed->source.status, slice_from_buf(&feed->source.text));
    if (feed->phase == BREAKING) feed->phase = ENDED; /* for the sink's reason */
    const bool settled = !feed->writing && backup_position_is_stored(position);
    if ((feed->phase == ACQUIRING && feed->stop_wanted) || (feed->phase == FINISHING && settled))
        feed->phase = ENDED;
    if (feed->phase != ACQUIRING || position->op != CONTROL_MOVE || position->has_stale_scan ||
        position->awaits_copies)
        return;
    backup_source_init(&feed->source, &feed->config, position->start_ts,
                       feed->config.definition.scan && position->stored_ts == 0);
    buf_append(&feed->source.cursor.start, slice_from_buf(&position->scan_key));
    feed->phase = DELIVERING;
}

uint64_t backup_feed_tick(struct backup_feed *feed, uint64_t now_us) {
    struct backup_position *position = &feed->position;
    uint64_t due_us = UINT64_MAX;
    advance_phase(feed);
    if (feed->phase == DELIVERING) {
        due_us = backup_source_tick(&feed->source, now_us);
        due_us = min_u64(due_us, deliver(feed, now_us));
        advance_phase(feed);
    }
    if (feed->phase < BREAKING && is_reviewing(feed))
        due_us = min_u64(due_us, review_batch(feed, now_us));
    if (feed->phase == ENDED) return UINT64_MAX;
    /* An ordered feed has a mark in every batch, which is too many for placement's log. */
    const bool hurry = feed->phase == FINISHING || position->stored_ts < feed->timed_mark_ts;
    return min_u64(due_us, backup_position_tick(position, now_us, hurry));
}

void backup_feed_stop(struct backup_feed *feed) {
    feed->stop_wanted = true;
}

struct backup_feed_report backup_feed_report(struct backup_feed *feed) {
    struct buf *text = feed->position.text.len > 0 ? &feed->position.text : &feed->source.text;
    if (text->len == 0 && feed->review) text = &backup_review_report(feed->review)->text;
    if (feed->phase == ENDED) text = &feed->error;
    return (struct backup_feed_report){.started = feed->source.config != NULL,
                                       .resumed = feed->position.existed,
                                       .ended = feed->phase == ENDED,
                                       .start_ts = feed->position.start_ts,
                                       .resolved_ts = feed->position.delivered_ts,
                                       .event_count = feed->event_count,
                                       .event_bytes = feed->event_bytes,
                                       .scanning = feed->source.scanning,
                                       .ranges_left = feed->ranges_left,
                                       .status = feed->status,
                                       .denied = feed->source.denied,
                                       .broken = feed->source.broken,
                                       .text = text->len > 0 ? buf_text(text) : NULL};
}
