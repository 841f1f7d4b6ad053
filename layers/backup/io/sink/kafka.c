#include "layers/backup/io/sink/kafka.h"

#include <errno.h>
#include <netdb.h>

#include "base/assert.h"
#include "base/clock.h"
#include "base/memory.h"
#include "base/numbers.h"
#include "base/table.h"
#include "layers/backup/feed/feed.h"
#include "layers/backup/io/sink/kafka_library.h"

#define METADATA_WAIT_MS 2000
#define FIRST_WARNING_US 5000000u
#define WARN_EVERY_US 30000000u
#define CAUSE_POLLS_MAX 50

/* The sink's own failures, under codes that no delivery report has. */
#define UNCONFIRMED RD_KAFKA_RESP_ERR__NO_OFFSET
#define OTHER_CLUSTER RD_KAFKA_RESP_ERR__CONFLICT
#define TRUNCATED RD_KAFKA_RESP_ERR__PARTITION_EOF
#define EXPOSED RD_KAFKA_RESP_ERR__NOT_CONFIGURED
#define REPARTITIONED RD_KAFKA_RESP_ERR__ASSIGN_PARTITIONS

/* What has become of the producer's first message to a partition. */
enum first_message { FIRST_UNSENT, FIRST_SENT, FIRST_STORED };

/* A producer's first failure. */
struct failure {
    rd_kafka_resp_err_t code;
    size_t count, total_bytes; /* of the messages that it has hit */
    struct buf key;            /* of the largest one */
    size_t bytes;              /* likewise */
};

struct kafka {
    struct backup_writer writer;
    struct backup_kafka_config config;
    struct backup_kafka_api api;
    rd_kafka_conf_t *conf;  /* each producer gets a copy */
    size_t batch_bytes_max; /* SIZE_MAX until the topic refuses a batch */
    struct buf cluster_id;
    int32_t partition_count;
    int32_t key_partitions; /* that count at the start; 0 with `ordered` */
    struct buf line;
    struct buf trouble; /* the library's last complaint */
    bool login_refused; /* since `trouble` was last empty */
    uint64_t warn_at_us;
    uint64_t start_offset;           /* the sink's offset before the current batch */
    _Atomic bool has_distant_broker; /* set by the library's threads, which were refused it */

    /* These end with the producer. */
    rd_kafka_t *producer;
    rd_kafka_topic_t *topic;
    struct buf first_messages; /* an enum first_message for each partition, a byte each */
    size_t unacknowledged;
    struct failure failure;
};

static uint64_t now_us(void) {
    return clock_monotonic_us(clock_system());
}

/* One refusal makes the library give up all other messages, with these codes. */
static bool is_consequence(rd_kafka_resp_err_t failure) {
    return failure == RD_KAFKA_RESP_ERR__PURGE_QUEUE ||
           failure == RD_KAFKA_RESP_ERR__PURGE_INFLIGHT || failure == RD_KAFKA_RESP_ERR__FATAL;
}

static void note_failure(struct kafka *kafka, rd_kafka_resp_err_t code, struct slice key,
                         size_t bytes) {
    struct failure *failure = &kafka->failure;
    if (!failure->code || is_consequence(failure->code)) failure->code = code;
    if (is_consequence(code) || code != failure->code) return;
    failure->count++;
    failure->total_bytes += bytes;
    if (bytes <= failure->bytes) return;
    buf_assign(&failure->key, key);
    failure->bytes = bytes;
}

static uint8_t *first_message(struct kafka *kafka, int32_t partition) {
    ASSERT(partition >= 0);
    while (kafka->first_messages.len <= (size_t)partition)
        buf_append_byte(&kafka->first_messages, FIRST_UNSENT);
    return &kafka->first_messages.data[partition];
}

static void note_stored(struct kafka *kafka, const rd_kafka_message_t *message) {
    *first_message(kafka, message->partition) = FIRST_STORED;
    if (message->partition != 0) return;
    if ((uint64_t)message->offset < kafka->start_offset) kafka->failure.code = TRUNCATED;
    kafka->writer.offset = max_u64(kafka->writer.offset, (uint64_t)message->offset + 1);
}

static void on_delivery(rd_kafka_t *producer, const rd_kafka_message_t *message, void *ctx) {
    struct kafka *kafka = ctx;
    kafka->unacknowledged--;
    if (!message->err) kafka->writer.progress++;
    if (message->err || message->offset == RD_KAFKA_OFFSET_INVALID)
        note_failure(kafka, message->err ? message->err : UNCONFIRMED,
                     slice_make(message->key, message->key_len), message->len);
    else
        note_stored(kafka, message);
}

/* On a thread of the library, in place of connect(2). */
static int connect_to_loopback(int fd, const struct sockaddr *address, int len, const char *name,
                               void *ctx) {
    struct kafka *kafka = ctx;
    char host[NI_MAXHOST];
    if (getnameinfo(address, (socklen_t)len, host, sizeof(host), NULL, 0, NI_NUMERICHOST) != 0)
        return EINVAL;
    struct buf text = {0};
    buf_printf(&text, address->sa_family == AF_INET6 ? "[%s]" : "%s", host);
    const bool is_loopback = backup_url_is_loopback(slice_from_buf(&text));
    buf_done(&text);
    if (is_loopback)
        return connect(fd, address, (socklen_t)len) == 0 || errno == EINPROGRESS ? 0 : errno;
    kafka->has_distant_broker = true;
    return EPERM;
}

static void on_error(rd_kafka_t *producer, int code, const char *reason, void *ctx) {
    struct kafka *kafka = ctx;
    if (code == RD_KAFKA_RESP_ERR__FATAL) note_failure(kafka, code, SLICE_EMPTY, 0);
    /* That summary follows the complaint that has the cause. */
    if (code == RD_KAFKA_RESP_ERR__ALL_BROKERS_DOWN && kafka->trouble.len > 0) return;
    buf_assign(&kafka->trouble, slice_from_text(reason));
    if (code == RD_KAFKA_RESP_ERR__AUTHENTICATION) kafka->login_refused = true;
    if (kafka->login_refused && backup_kafka_has_faulty_scram(&kafka->api, kafka->conf))
        buf_printf(&kafka->trouble, "; SCRAM with Kafka 4 needs librdkafka 2.6.1 or later, and the "
                                    "installed one is older");
}

/* Keeps the first id. The library only logs that its brokers now belong to another cluster. */
static void check_cluster_id(struct kafka *kafka) {
    char *id = kafka->api.rd_kafka_clusterid(kafka->producer, 0);
    if (!id) return;
    if (kafka->cluster_id.len == 0) buf_assign(&kafka->cluster_id, slice_from_text(id));
    if (!slice_equal(slice_from_buf(&kafka->cluster_id), slice_from_text(id)))
        kafka->failure.code = OTHER_CLUSTER;
    kafka->api.rd_kafka_mem_free(kafka->producer, id);
}

/* Runs the callbacks above. Returns how many. */
static int serve(struct kafka *kafka) {
    if (now_us() >= kafka->warn_at_us) {
        kafka->warn_at_us = now_us() + WARN_EVERY_US;
        kafka->config.warn(kafka->trouble.len > 0 ? buf_text(&kafka->trouble)
                                                  : "the brokers have not acknowledged a write");
    }
    const int count = kafka->api.rd_kafka_poll(kafka->producer, BACKUP_WRITER_POLL_MS);
    check_cluster_id(kafka);
    if (kafka->has_distant_broker && !kafka->failure.code) kafka->failure.code = EXPOSED;
    return count;
}

/* Sends `line`, and empties it. */
static void produce(struct kafka *kafka, int32_t partition, struct slice key,
                    const _Atomic bool *cancelled) {
    while (!kafka->failure.code && !*cancelled) {
        uint8_t *first = first_message(kafka, partition);
        if (*first == FIRST_SENT) {
            serve(kafka);
            continue;
        }
        if (kafka->api.rd_kafka_produce(kafka->topic, partition, RD_KAFKA_MSG_F_COPY,
                                        kafka->line.data, kafka->line.len, key.data, key.len,
                                        NULL) == 0) {
            if (*first == FIRST_UNSENT) *first = FIRST_SENT;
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
    for (int idle_polls = 0; kafka->unacknowledged > 0 && !*cancelled;) {
        if (serve(kafka) > 0 || !kafka->failure.code) continue;
        if (!is_consequence(kafka->failure.code) || ++idle_polls == CAUSE_POLLS_MAX) return;
    }
}

/* Asks for the partitions and the cluster id. False for the reason in `trouble`. */
static bool read_metadata(struct kafka *kafka) {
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
    if (count == 0) {
        serve(kafka);
        return false;
    }
    kafka->partition_count = count;
    if (kafka->key_partitions > 0 && count != kafka->key_partitions && !kafka->failure.code)
        kafka->failure.code = REPARTITIONED;
    check_cluster_id(kafka);
    return true;
}

static void await_metadata(struct kafka *kafka, const _Atomic bool *cancelled) {
    while (!kafka->failure.code && !*cancelled)
        if (read_metadata(kafka)) return;
}

static void write_mark(struct kafka *kafka, uint64_t resolved_ts, const _Atomic bool *cancelled) {
    await_metadata(kafka, cancelled); /* a topic can grow, and a cluster can be replaced */
    for (int32_t partition = 0; partition < kafka->partition_count; partition++) {
        backup_line_of_mark(&kafka->line, resolved_ts);
        /* A compacted topic refuses a null key, and no user's key is empty. */
        produce(kafka, partition, SLICE_LITERAL(""), cancelled);
        if (partition == 0) await_acknowledgements(kafka, cancelled);
    }
    await_acknowledgements(kafka, cancelled);
}

/* As Java's producer chooses it. */
static int32_t partition_of(const struct kafka *kafka, struct slice key) {
    if (kafka->config.ordered) return 0;
    return kafka->api.rd_kafka_msg_partitioner_murmur2(kafka->topic, key.data, key.len,
                                                       kafka->partition_count, NULL, NULL);
}

static void attempt_write(struct kafka *kafka, const struct backup_feed_batch *batch,
                          const _Atomic bool *cancelled) {
    for (size_t i = 0; i < batch->count; i++) {
        const struct range_event *event = &batch->events[i];
        backup_line_in_batch(&kafka->line, batch, i, kafka->config.style);
        if (kafka->line.len > 0)
            produce(kafka, partition_of(kafka, event->key), event->key, cancelled);
    }
    await_acknowledgements(kafka, cancelled);
    if (batch->resolved_ts > 0) write_mark(kafka, batch->resolved_ts, cancelled);
}

static enum status refuse_plaintext(struct buf *error) {
    buf_printf(error, "a Kafka broker is not on loopback, so the network could read the changes "
                      "and any password; set security.protocol to ssl or sasl_ssl in "
                      "--kafka-config-file" BACKUP_URL_PLAINTEXT_ADVICE);
    return STATUS_INVALID;
}

static enum status explain_truncation(const struct kafka *kafka, struct buf *error) {
    const struct slice topic = kafka->config.url.path;
    buf_printf(error,
               "the topic %.*s has lost messages that the feed had delivered: it was created "
               "again, or truncated. If its consumers have read them all, add --new-sink; "
               "otherwise replace the feed, with `flotilla feed drop --forget` and --scan",
               (int)topic.len, topic.data);
    return STATUS_COMPACTED;
}

static void explain(struct kafka *kafka, struct buf *error) {
    char fatal[512] = "";
    if (kafka->failure.code == OTHER_CLUSTER) {
        buf_printf(error, "the brokers no longer belong to the Kafka cluster ");
        table_quote(slice_from_buf(&kafka->cluster_id), error);
        buf_printf(error, "; check their addresses, or add --new-sink to move the feed");
    } else if (is_consequence(kafka->failure.code) &&
               kafka->api.rd_kafka_fatal_error(kafka->producer, fatal, sizeof(fatal))) {
        buf_printf(error, "Kafka's producer has failed: %s", fatal);
    } else {
        buf_printf(error, "Kafka refused a message of %zu bytes with the key ",
                   kafka->failure.bytes);
        table_quote(slice_from_buf(&kafka->failure.key), error);
        buf_printf(error, ": %s", kafka->api.rd_kafka_err2str(kafka->failure.code));
    }
    if (kafka->failure.code == RD_KAFKA_RESP_ERR_MSG_SIZE_TOO_LARGE)
        buf_printf(error, "; raise the topic's max.message.bytes");
    buf_printf(error, "; the next run repeats what is missing");
}

static enum status start_producer(struct kafka *kafka, struct buf *error) {
    const struct backup_kafka_api *api = &kafka->api;
    char why[512];
    rd_kafka_conf_t *conf = api->rd_kafka_conf_dup(kafka->conf);
    kafka->producer = api->rd_kafka_new(RD_KAFKA_PRODUCER, conf, why, sizeof(why));
    if (!kafka->producer) {
        api->rd_kafka_conf_destroy(conf);
        buf_printf(error, "librdkafka: %s; correct --kafka-config-file", why);
        return STATUS_INVALID;
    }
    struct buf name = buf_from_slice(kafka->config.url.path);
    kafka->topic = api->rd_kafka_topic_new(kafka->producer, buf_text(&name), NULL);
    if (!kafka->topic)
        buf_printf(error, "librdkafka: %s; check the topic %s and --kafka-config-file",
                   api->rd_kafka_err2str(api->rd_kafka_last_error()), buf_text(&name));
    buf_done(&name);
    return kafka->topic ? STATUS_OK : STATUS_INVALID;
}

static void stop_producer(struct kafka *kafka) {
    if (kafka->topic) kafka->api.rd_kafka_topic_destroy(kafka->topic);
    if (kafka->producer) kafka->api.rd_kafka_destroy(kafka->producer);
    kafka->topic = NULL;
    kafka->producer = NULL;
    kafka->unacknowledged = 0;
    buf_done(&kafka->first_messages);
    buf_done(&kafka->failure.key);
    kafka->failure = (struct failure){0};
}

/* A topic's limit applies to batches, and librdkafka does not split one that is refused. False if
 * smaller batches cannot help, as when the refused message had a batch to itself. */
static bool shrink_batches(struct kafka *kafka) {
    const struct failure *failure = &kafka->failure;
    const bool too_large = failure->code == RD_KAFKA_RESP_ERR_MSG_SIZE_TOO_LARGE ||
                           failure->code == RD_KAFKA_RESP_ERR_RECORD_LIST_TOO_LARGE;
    if (!too_large || failure->count == 1 || failure->bytes >= kafka->batch_bytes_max) return false;
    kafka->batch_bytes_max = min_u64(kafka->batch_bytes_max, failure->total_bytes) / 2;
    backup_kafka_limit_batches(&kafka->api, kafka->conf, kafka->batch_bytes_max);
    return true;
}

/* Returns why a new producer should repeat the write, or NULL if the failure is final. */
static const char *prepare_retry(struct kafka *kafka) {
    if (kafka->failure.code == UNCONFIRMED) return "no broker has confirmed a message";
    return shrink_batches(kafka) ? "a batch exceeded the topic's limit, so batch.size is now lower"
                                 : NULL;
}

static enum status write_batch(struct backup_writer *self, const struct backup_feed_batch *batch,
                               const _Atomic bool *cancelled, struct buf *error) {
    struct kafka *kafka = CONTAINER_OF(self, struct kafka, writer);
    if (batch->sink_offset == BACKUP_SINK_LOST) return explain_truncation(kafka, error);
    kafka->start_offset = self->offset = batch->sink_offset;
    for (;;) {
        buf_clear(&kafka->trouble);
        kafka->login_refused = false;
        kafka->warn_at_us = now_us() + FIRST_WARNING_US;
        attempt_write(kafka, batch, cancelled);
        if (*cancelled) return STATUS_SHUTDOWN;
        if (!kafka->failure.code) return STATUS_OK;
        const char *reason = prepare_retry(kafka);
        if (!reason) break;
        kafka->config.warn(reason);
        stop_producer(kafka);
        if (start_producer(kafka, error) != STATUS_OK) return STATUS_IO;
        await_metadata(kafka, cancelled);
    }
    if (kafka->failure.code == TRUNCATED) return explain_truncation(kafka, error);
    if (kafka->failure.code == EXPOSED) return refuse_plaintext(error);
    if (kafka->failure.code == REPARTITIONED)
        buf_printf(error, BACKUP_FEED_PARTITIONS_ADVICE, (uint32_t)kafka->key_partitions,
                   (uint32_t)kafka->partition_count);
    else
        explain(kafka, error);
    return STATUS_IO;
}

static void close_kafka(struct backup_writer *self) {
    struct kafka *kafka = CONTAINER_OF(self, struct kafka, writer);
    stop_producer(kafka);
    if (kafka->conf) kafka->api.rd_kafka_conf_destroy(kafka->conf);
    buf_done(&kafka->cluster_id);
    buf_done(&kafka->line);
    buf_done(&kafka->trouble);
    memory_free(kafka);
}

static enum status configure(struct kafka *kafka, struct buf *error) {
    const struct backup_kafka_api *api = &kafka->api;
    kafka->conf = api->rd_kafka_conf_new();
    api->rd_kafka_conf_set_opaque(kafka->conf, kafka);
    api->rd_kafka_conf_set_dr_msg_cb(kafka->conf, on_delivery);
    api->rd_kafka_conf_set_error_cb(kafka->conf, on_error);
    api->rd_kafka_conf_set_log_cb(kafka->conf, NULL);
    const struct slice brokers = kafka->config.url.host;
    const enum status status =
        backup_kafka_configure(api, kafka->conf, brokers, kafka->config.properties_file, error);
    if (status != STATUS_OK || kafka->config.insecure || backup_kafka_has_tls(api, kafka->conf))
        return status;
    api->rd_kafka_conf_set_connect_cb(kafka->conf, connect_to_loopback);
    return backup_url_is_loopback(brokers) ? STATUS_OK : refuse_plaintext(error);
}

static enum status find_topic(struct kafka *kafka, struct buf *error) {
    const struct slice topic = kafka->config.url.path;
    const uint64_t deadline_us = now_us() + kafka->config.timeout_ms * 1000;
    while (now_us() < deadline_us) {
        if (read_metadata(kafka)) return STATUS_OK;
        if (kafka->has_distant_broker) return refuse_plaintext(error);
    }
    buf_printf(error,
               "cannot find the topic %.*s: %s; create it if it is new, or check the brokers and "
               "--kafka-config-file",
               (int)topic.len, topic.data, buf_text(&kafka->trouble));
    return STATUS_UNAVAILABLE;
}

enum status backup_kafka_open(const struct backup_kafka_config *config, struct buf *error,
                              struct backup_writer **ret_writer) {
    struct kafka *kafka = MEMORY_NEW(struct kafka);
    *kafka = (struct kafka){.writer = {write_batch, close_kafka},
                            .config = *config,
                            .batch_bytes_max = SIZE_MAX,
                            .warn_at_us = UINT64_MAX};
    enum status status = backup_kafka_load(error, &kafka->api);
    if (status == STATUS_OK) status = configure(kafka, error);
    if (status == STATUS_OK) status = start_producer(kafka, error);
    if (status == STATUS_OK) status = find_topic(kafka, error);
    if (!config->ordered) kafka->key_partitions = kafka->partition_count;
    if (status == STATUS_OK)
        *ret_writer = &kafka->writer;
    else
        close_kafka(&kafka->writer);
    return status;
}

struct slice backup_kafka_cluster_id(struct backup_writer *writer) {
    return slice_from_buf(&CONTAINER_OF(writer, struct kafka, writer)->cluster_id);
}

uint32_t backup_kafka_partitions(struct backup_writer *writer) {
    return (uint32_t)CONTAINER_OF(writer, struct kafka, writer)->key_partitions;
}
