#ifndef FLOTILLA_ETCD_JSON_LIMITS_H
#define FLOTILLA_ETCD_JSON_LIMITS_H

enum {
    ETCD_JSON_CONNECTIONS_MAX = 128, /* each has a thread */
    /* A connection takes up to eight, so strangers leave half of all descriptors. */
    ETCD_JSON_DESCRIPTORS_PER_STRANGER = 16,
    ETCD_JSON_BODY_BYTES_MAX = 3 << 20,          /* etcd's largest request is 2 MiB in base64 */
    ETCD_JSON_STRANGER_BODY_BYTES_MAX = 8 << 10, /* before its credentials are checked */
    ETCD_JSON_VALUES_MAX = 16384,                /* in one request */
    ETCD_JSON_DEPTH_MAX = 64,
    ETCD_JSON_IDLE_S = 60,   /* a connection that waits so long for its client is closed */
    ETCD_JSON_POLL_MS = 200, /* how soon a thread notices that its connection has ended */
};

#endif
