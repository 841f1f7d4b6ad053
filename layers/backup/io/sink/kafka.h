/* Writes a feed to a Kafka topic: one message for each event, keyed by the event's key, and each
 * mark to every partition. librdkafka repeats for ever what may pass.
 *
 * 1. A producer's first message to a partition goes alone. A broker accepts any sequence number
 *    from a producer that it does not know, so a second batch could overtake a refused first one.
 * 2. A message counts only if a broker has answered for it. librdkafka also infers success from
 *    that of a later batch, which is wrong if the broker has forgotten the producer.
 * 3. A write counts only while the brokers report the cluster id that they had at the start.
 * 4. The sink's offset is the end of partition 0, which gets each mark first. A message that lands
 *    below the offset shows that the topic was replaced or truncated, and no mark follows it.
 * 5. Without TLS or consent, it connects only to loopback, whatever addresses the brokers name.
 * 6. A key stays in its partition: the writer fails once it sees another number of partitions. */
#ifndef FLOTILLA_BACKUP_IO_SINK_KAFKA_H
#define FLOTILLA_BACKUP_IO_SINK_KAFKA_H

#include "layers/backup/io/sink/threaded.h"
#include "layers/backup/io/url.h"

struct backup_kafka_config {
    struct backup_url url;
    const char *properties_file; /* of librdkafka, for TLS and SASL; empty: none */
    bool insecure;               /* brokers beyond loopback need no TLS */
    struct backup_line_style style;
    bool ordered;                     /* all events go to partition 0 */
    uint64_t timeout_ms;              /* for finding the topic at the start */
    void (*warn)(const char *reason); /* a write is held up; called on the writer's thread */
};

/* Blocks until it has found the topic. Fails with a sentence; INVALID: the settings are wrong. */
enum status backup_kafka_open(const struct backup_kafka_config *config, struct buf *error,
                              struct backup_writer **ret_writer) MUST_CHECK;
/* Valid until the writer is closed. Empty if the brokers report none. */
struct slice backup_kafka_cluster_id(struct backup_writer *writer);
/* Over how many partitions it spreads the keys. 0: all go to partition 0. */
uint32_t backup_kafka_partitions(struct backup_writer *writer);

#endif
