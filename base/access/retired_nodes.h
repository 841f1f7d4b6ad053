/* The certificates of nodes that were removed from the cluster, which every server refuses.
 *
 * A later node may take a removed one's name. So an entry covers only the certificates for that
 * name that became valid no later than the newest one that the removed node has presented.
 *
 * Threads: plain values. */
#ifndef FLOTILLA_BASE_ACCESS_RETIRED_NODES_H
#define FLOTILLA_BASE_ACCESS_RETIRED_NODES_H

#include "base/slice.h"

#define RETIRED_FOR_EVER UINT64_MAX

struct retired_node {
    uint64_t name_hash; /* checksum64 of what follows `node:` */
    uint64_t issued_s;  /* Unix time; RETIRED_FOR_EVER covers all certificates */
};

/* Zeroed, it is empty. */
struct retired_nodes {
    struct retired_node *items; /* owned; ascending by hash, each hash once */
    uint32_t count, cap;
};

/* Of two entries for one name, the one that covers more stays. */
void retired_nodes_add(struct retired_nodes *retired, struct retired_node node);
/* `issued_s`: when the certificate for node:`name` became valid. */
bool retired_nodes_have(const struct retired_nodes *retired, struct slice name, int64_t issued_s);
/* 0 if it is empty. */
uint64_t retired_nodes_checksum(const struct retired_nodes *retired);
void retired_nodes_assign(struct retired_nodes *to, const struct retired_nodes *from);
void retired_nodes_done(struct retired_nodes *retired);

#endif
