#include "rpc/backup/sink/kafka.h"

#include "base/clock.h"
#include "base/memory.h"
#include "base/table.h"
#include "rpc/backup/sink/kafka_library.h"

#define METADATA_WAIT_MS 2000
#define FIRST_WARNING_US 5000000u
#define WARN_EVERY_US 30000000u

struct kafka {
    struct backup_writer writer;
    struct backup_kafka_config config;
    struct backup_kafka_api api;
    rd_kafka_t *producer;
    rd_kafka_topic_t *topic;

    size_t unacknowledged;
    struct buf line;
    struct buf trouble; /* the library's last complaint */
    uint64_t warn_at_us;
    /* The first failure, and the largest message that it has hit. */
    rd_kafka_resp_err_t failure;
    struct buf failed_key;
    size_t failed_bytes;
};

static uint64_t now_us(void) {
    return clock_monotonic_us(clock_system());
}

/* One refusal makes the library give up all other messages, with these codes. */
static bool is_consequence(rd_kafka_resp_err_t failure) {
    return failure == RD_KAFKA_RESP_ERR__PURGE_QUEUE ||
           failure == RD_KAFKA_RESP_ERR__PURGE_INFLIGHT || failure == RD_KAFKA_RESP_ERR__FATAL;
}

static void note_failure(struct kafka *kafka, rd_kafka_resp_err_t failure, struct slice key,
                         size_t bytes) {
    if (!kafka->failure || is_consequence(kafka->failure)) kafka->failure = failure;
    if (is_consequence(failure) || failure != kafka->failure || bytes <= kafka->failed_bytes)
        return;
    buf_assign(&kafka->failed_key, key);
    kafka->failed_bytes = bytes;
}

static void on_delivery(rd_kafka_t *producer, const rd_kafka_message_t *message, void *ctx) {
    struct kafka *kafka = ctx;
    kafka->unacknowledged--;
    if (message->err)
        note_failure(kafka, message->err, slice_make(message->key, message->key_len), message->len);
}

static void on_error(rd_kafka_t *producer, int code, const char *reason, void *ctx) {
    struct kafka *kafka = ctx;
    if (code == RD_KAFKA_RESP_ERR__FATAL) note_failure(kafka, code, SLICE_EMPTY, 0);
    /* That summary follows the complaint that has the cause. */
    if (code != RD_KAFKA_RESP_ERR__ALL_BROKERS_DOWN || kafka->trouble.len == 0)
        buf_assign(&kafka->trouble, slice_from_text(reason));
}

/* Runs the callbacks above. Returns how many. */
static int serve(struct kafka *kafka) {
    if (now_us() >= kafka->warn_at_us) {
        kafka->warn_at_us = now_us() + WARN_EVERY_US;
        kafka->config.warn(kafka->trouble.len > 0 ? buf_text(&kafka->trouble)
                                                  : "the brokers have not acknowledged a write");
    }
    return kafka->api.rd_kafka_poll(kafka->producer, BACKUP_WRITER_POLL_MS);
}

/* Sends `line`, and empties it. */
static void produce(struct kafka *kafka, int32_t partition, struct slice key,
                    const _Atomic bool *cancelled) {
    while (!kafka->failure && !*cancelled) {
        if (kafka->api.rd_kafka_produce(kafka->topic, partition, RD_KAFKA_MSG_F_COPY,
                                        kafka->line.data, kafka->line.len, key.data, key.len,
                                        NULL) == 0) {
            kafka->unacknowledged++;
            break;
        }
        const rd_kafka_resp_err_t failure = kafka->api.rd_kafka_last_error();
        if (failure == RD_KAFKA_RESP_ERR__QUEUE_FULL && kafka->unacknowledged > 0)
            serve(kafka);
        else
            note_failure(kafka, failure, key, kafka->line.len);
    }
    buf_clear(&kafka->line);
}

/* After a failure it reads on while reports come, because a later one may name the cause. */
static void await_acknowledgements(struct kafka *kafka, const _Atomic bool *cancelled) {
    while (kafka->unacknowledged > 0 && !*cancelled)
        if (serve(kafka) == 0 && kafka->failure) return;
}

/* 0: unknown, for the reason in `trouble`. */
static int32_t count_partitions(struct kafka *kafka) {
    const struct rd_kafka_metadata *metadata = NULL;
    rd_kafka_resp_err_t failure =
        kafka->api.rd_kafka_metadata(kafka->producer, 0, kafka->topic, &metadata, METADATA_WAIT_MS);
    const bool answered = !failure;
    if (answered)
        failure =
            metadata->topic_cnt == 1 ? metadata->topics[0].err : RD_KAFKA_RESP_ERR__UNKNOWN_TOPIC;
    const int32_t count = failure ? 0 : metadata->topics[0].partition_cnt;
    if (answered) kafka->api.rd_kafka_metadata_destroy(metadata);
    if (failure && (answered || kafka->trouble.len == 0))
        buf_assign(&kafka->trouble, slice_from_text(kafka->api.rd_kafka_err2str(failure)));
    if (count == 0) serve(kafka);
    return count;
}

static void write_mark(struct kafka *kafka, uint64_t resolved_ts, const _Atomic bool *cancelled) {
    int32_t count = 0; /* asked for each mark, since a topic can grow */
    while (count == 0 && !kafka->failure && !*cancelled)
        count = count_partitions(kafka);
    for (int32_t partition = 0; partition < count; partition++) {
        backup_line_of_mark(&kafka->line, resolved_ts);
        /* A compacted topic refuses a null key, and no user's key is empty. */
        produce(kafka, partition, SLICE_LITERAL(""), cancelled);
    }
    await_acknowledgements(kafka, cancelled);
}

static void explain(struct kafka *kafka, struct buf *error) {
    char fatal[512] = "";
    if (is_consequence(kafka->failure) &&
        kafka->api.rd_kafka_fatal_error(kafka->producer, fatal, sizeof(fatal))) {
        buf_printf(error, "Kafka's producer has failed: %s", fatal);
    } else {
        buf_printf(error, "Kafka refused a message of %zu bytes with the key ",
                   kafka->failed_bytes);
        table_quote(slice_from_buf(&kafka->failed_key), error);
        buf_printf(error, ": %s", kafka->api.rd_kafka_err2str(kafka->failure));
    }
    if (kafka->failure == RD_KAFKA_RESP_ERR_MSG_SIZE_TOO_LARGE)
        buf_printf(error, "; raise the topic's max.message.bytes");
    buf_printf(error, "; the next run repeats what is missing");
}

static enum status write_batch(struct backup_writer *self, const struct backup_feed_batch *batch,
                               const _Atomic bool *cancelled, struct buf *error) {
    struct kafka *kafka = CONTAINER_OF(self, struct kafka, writer);
    buf_clear(&kafka->trouble);
    kafka->warn_at_us = now_us() + FIRST_WARNING_US;
    for (size_t i = 0; i < batch->count; i++) {
        backup_line_of_event(&kafka->line, &batch->events[i], kafka->config.style);
        produce(kafka, kafka->config.ordered ? 0 : RD_KAFKA_PARTITION_UA, batch->events[i].key,
                cancelled);
    }
    await_acknowledgements(kafka, cancelled);
    if (batch->resolved_ts > 0) write_mark(kafka, batch->resolved_ts, cancelled);
    if (!kafka->failure) return *cancelled ? STATUS_SHUTDOWN : STATUS_OK;
    explain(kafka, error);
    return STATUS_IO;
}

static void close_kafka(struct backup_writer *self) {
    struct kafka *kafka = CONTAINER_OF(self, struct kafka, writer);
    if (kafka->topic) kafka->api.rd_kafka_topic_destroy(kafka->topic);
    if (kafka->producer) kafka->api.rd_kafka_destroy(kafka->producer);
    buf_done(&kafka->line);
    buf_done(&kafka->trouble);
    buf_done(&kafka->failed_key);
    memory_free(kafka);
}

static enum status make_producer(struct kafka *kafka, struct buf *error) {
    const struct backup_kafka_api *api = &kafka->api;
    rd_kafka_conf_t *conf = api->rd_kafka_conf_new();
    api->rd_kafka_conf_set_opaque(conf, kafka);
    api->rd_kafka_conf_set_dr_msg_cb(conf, on_delivery);
    api->rd_kafka_conf_set_error_cb(conf, on_error);
    api->rd_kafka_conf_set_log_cb(conf, NULL);
    if (backup_kafka_configure(api, conf, kafka->config.url.host, kafka->config.properties_file,
                               error) == STATUS_OK) {
        char why[512];
        kafka->producer = api->rd_kafka_new(RD_KAFKA_PRODUCER, conf, why, sizeof(why));
        if (kafka->producer) return STATUS_OK;
        buf_printf(error, "librdkafka: %s; correct --kafka-config-file", why);
    }
    api->rd_kafka_conf_destroy(conf);
    return STATUS_INVALID;
}

static enum status find_topic(struct kafka *kafka, struct buf *error) {
    const struct slice topic = kafka->config.url.path;
    const uint64_t deadline_us = now_us() + kafka->config.timeout_ms * 1000;
    struct buf name = buf_from_slice(topic);
    kafka->topic = kafka->api.rd_kafka_topic_new(kafka->producer, buf_text(&name), NULL);
    buf_done(&name);
    if (!kafka->topic)
        buf_printf(&kafka->trouble, "%s",
                   kafka->api.rd_kafka_err2str(kafka->api.rd_kafka_last_error()));
    while (kafka->topic && now_us() < deadline_us)
        if (count_partitions(kafka) > 0) return STATUS_OK;
    buf_printf(error,
               "cannot find the topic %.*s: %s; check the brokers, the topic and "
               "--kafka-config-file",
               (int)topic.len, topic.data, buf_text(&kafka->trouble));
    return STATUS_UNAVAILABLE;
}

enum status backup_kafka_open(const struct backup_kafka_config *config, struct buf *error,
                              struct backup_writer **ret_writer) {
    struct kafka *kafka = MEMORY_NEW(struct kafka);
    *kafka = (struct kafka){
        .writer = {write_batch, close_kafka}, .config = *config, .warn_at_us = UINT64_MAX};
    enum status status = backup_kafka_load(error, &kafka->api);
    if (status == STATUS_OK) status = make_producer(kafka, error);
    if (status == STATUS_OK) status = find_topic(kafka, error);
    if (status == STATUS_OK)
        *ret_writer = &kafka->writer;
    else
        close_kafka(&kafka->writer);
    return status;
}
