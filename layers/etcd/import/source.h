/* A running etcd, read at one revision. Calls block. After a failure, `error` has a sentence. */
#ifndef FLOTILLA_ETCD_IMPORT_SOURCE_H
#define FLOTILLA_ETCD_IMPORT_SOURCE_H

#include "base/status.h"
#include "layers/etcd/import/answers.h"

/* Empty texts: not given. They must outlive the source. */
struct etcd_source_config {
    const char *endpoint; /* [http[s]://]HOST:PORT; without a scheme, the files imply https */
    const char *ca_file, *cert_file, *key_file;
    uint64_t timeout_ms; /* of each request */
    bool insecure;       /* it may have plaintext beyond loopback */
};

struct etcd_source;

/* INVALID: the endpoint is refused. `error` serves all later calls too. */
enum status etcd_source_new(const struct etcd_source_config *config, struct buf *error,
                            struct etcd_source **ret_source) MUST_CHECK;
void etcd_source_free(struct etcd_source *source);

/* UNAVAILABLE: no answer. IO: etcd has refused. CORRUPTION: the answer is not etcd's. */
enum status etcd_source_login(struct etcd_source *source, const char *user,
                              struct slice password) MUST_CHECK;
/* The next keys, as of the first page's revision. */
enum status etcd_source_next(struct etcd_source *source, struct arena *arena,
                             struct etcd_source_page *page) MUST_CHECK;
/* Leases have no history: these two tell of the present. A lease that has ended has 0 seconds. */
enum status etcd_source_list_leases(struct etcd_source *source, struct arena *arena,
                                    struct etcd_source_leases *leases) MUST_CHECK;
enum status etcd_source_granted_s(struct etcd_source *source, int64_t lease,
                                  int64_t *ret_seconds) MUST_CHECK;

#endif
