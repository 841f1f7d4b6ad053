/* Loads librdkafka, and sets the producer's properties. */
#ifndef FLOTILLA_BACKUP_IO_SINK_KAFKA_LIBRARY_H
#define FLOTILLA_BACKUP_IO_SINK_KAFKA_LIBRARY_H

#include <librdkafka/rdkafka.h>

#include "layers/backup/io/library.h"

#define BACKUP_KAFKA_FUNCTIONS(X)       \
    X(rd_kafka_conf_new)                \
    X(rd_kafka_conf_dup)                \
    X(rd_kafka_conf_get)                \
    X(rd_kafka_conf_destroy)            \
    X(rd_kafka_conf_set)                \
    X(rd_kafka_conf_set_opaque)         \
    X(rd_kafka_conf_set_dr_msg_cb)      \
    X(rd_kafka_conf_set_error_cb)       \
    X(rd_kafka_conf_set_log_cb)         \
    X(rd_kafka_conf_set_connect_cb)     \
    X(rd_kafka_new)                     \
    X(rd_kafka_destroy)                 \
    X(rd_kafka_topic_new)               \
    X(rd_kafka_topic_destroy)           \
    X(rd_kafka_metadata)                \
    X(rd_kafka_metadata_destroy)        \
    X(rd_kafka_clusterid)               \
    X(rd_kafka_mem_free)                \
    X(rd_kafka_version)                 \
    X(rd_kafka_msg_partitioner_murmur2) \
    X(rd_kafka_produce)                 \
    X(rd_kafka_poll)                    \
    X(rd_kafka_last_error)              \
    X(rd_kafka_fatal_error)             \
    X(rd_kafka_err2str)

struct backup_kafka_api {
    BACKUP_KAFKA_FUNCTIONS(BACKUP_LIBRARY_FIELD)
};

enum status backup_kafka_load(struct buf *error, struct backup_kafka_api *ret_api) MUST_CHECK;
/* INVALID with a sentence, which quotes no value from the file. */
enum status backup_kafka_configure(const struct backup_kafka_api *api, rd_kafka_conf_t *conf,
                                   struct slice brokers, const char *properties_file,
                                   struct buf *error) MUST_CHECK;
void backup_kafka_limit_batches(const struct backup_kafka_api *api, rd_kafka_conf_t *conf,
                                size_t bytes);
bool backup_kafka_has_tls(const struct backup_kafka_api *api, const rd_kafka_conf_t *conf);
/* Whether `conf` logs in with SCRAM, and the library does so in a way that Kafka 4 refuses. */
bool backup_kafka_has_faulty_scram(const struct backup_kafka_api *api, const rd_kafka_conf_t *conf);

#endif
