#ifndef FLOTILLA_ETCD_JSON_LIMITS_H
#define FLOTILLA_ETCD_JSON_LIMITS_H

#include "layers/etcd/server/gateway.h"

enum {
    ETCD_JSON_BODY_BYTES_MAX = 3 << 20, /* etcd's largest request is 2 MiB in base64 */
    ETCD_JSON_ANSWER_BYTES_MAX = GATEWAY_LOCAL_ANSWER_BYTES_MAX, /* before it becomes JSON */
    ETCD_JSON_VALUES_MAX = 16384,                                /* in one request */
    ETCD_JSON_DEPTH_MAX = 64,
    ETCD_JSON_HEALTH_READ_US = 3000000, /* longer than an election takes */
};

#endif
