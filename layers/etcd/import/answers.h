/* The answers of etcd's JSON gateway. Bytes come in base64 and integers as strings; a field that
 * has its default is left out. Each function returns false if the answer is malformed. */
#ifndef FLOTILLA_ETCD_IMPORT_ANSWERS_H
#define FLOTILLA_ETCD_IMPORT_ANSWERS_H

#include "base/containers/arena.h"
#include "base/json.h"

struct etcd_source_row {
    struct slice key, value;
    int64_t lease; /* 0: none */
};

struct etcd_source_page {
    int64_t revision; /* etcd's present one */
    int64_t left;     /* keys from this page's first to etcd's last */
    uint32_t count;
    struct etcd_source_row *rows; /* in ascending order */
    bool more;                    /* only behind a row */
};

struct etcd_source_leases {
    uint32_t count;
    int64_t *ids;
};

bool etcd_source_decode_number(const cJSON *object, const char *name, int64_t *ret_number);
/* The bytes come from the arena. An item that is NULL has none. */
bool etcd_source_decode_base64(const cJSON *item, struct arena *arena, struct slice *ret_bytes);
/* These fill their last argument from the arena. No key may come before `from`. */
bool etcd_source_decode_page(const cJSON *answer, struct slice from, struct arena *arena,
                             struct etcd_source_page *page);
bool etcd_source_decode_leases(const cJSON *answer, struct arena *arena,
                               struct etcd_source_leases *leases);

#endif
