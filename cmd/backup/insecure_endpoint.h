/* The consent to plaintext between a command and a server that is not the cluster's. --insecure
 * does not give it: a cluster without TLS has that option in every file and environment. */
#ifndef FLOTILLA_CMD_BACKUP_INSECURE_ENDPOINT_H
#define FLOTILLA_CMD_BACKUP_INSECURE_ENDPOINT_H

#include "program/common.h"

#define INSECURE_ENDPOINT_OPTION(type, field)                                   \
    OPTION_OF(type, "insecure-endpoint", CONFIG_BOOL, field, "false", "", 0, 0, \
              "allow plaintext to an S3 server, Kafka or etcd beyond loopback", .flag_only = true)

#endif
