/* The commands of `flotilla feed`. */
#ifndef FLOTILLA_CMD_BACKUP_FEED_H
#define FLOTILLA_CMD_BACKUP_FEED_H

#include "cmd/backup/job.h"

/* For the table of a struct with the member `name`. */
#define FEED_NAME_OPERAND(type)                                                     \
    .operands = "NAME", .operands_offset = offsetof(type, name), .operands_min = 1, \
    .operands_max = 1

/* A Kafka sink is stored as kafka:TOPIC@CLUSTER_ID. Earlier releases stored kafka:TOPIC. */
#define FEED_KAFKA_PREFIX "kafka:"
#define FEED_KAFKA_SEPARATOR '@'

struct feed_sink_name {
    struct slice place, kafka_cluster_id;
};

struct feed_sink_name feed_split_sink_name(struct slice name);

extern const struct command command_feed_run;

/* False with a sentence. */
bool feed_check_name(const char *name, struct buf *error);

#endif
