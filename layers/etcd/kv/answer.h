/* The memory of a call's rows, from their arrival until its answer is handed over (README.md).
 * Threads: that of the router. */
#ifndef FLOTILLA_ETCD_KV_ANSWER_H
#define FLOTILLA_ETCD_KV_ANSWER_H

#include "layers/etcd/kv/kv.h"

struct etcd_job;
struct etcd_read;

struct etcd_answer {
    struct etcd_parts parts;
    size_t part_cap;
    size_t packed_bytes;    /* of the parts */
    size_t held_bytes;      /* what the rows cost, with the copies that packing will make */
    size_t wanted_bytes;    /* while it waits for room */
    struct account *pooled; /* counted, while its pool of answers pays for the rows; or NULL */
    size_t pooled_bytes;
    /* The addresses of the values of unpacked rows that lie in the parts' arena. */
    uintptr_t *values;
    size_t value_count, value_cap;
    void (*again)(struct etcd_job *job);
};

void etcd_answer_done(struct etcd_answer *answer); /* leaves it empty */
/* Before a read begins: decides whether its rows are packed. */
void etcd_answer_plan(const struct etcd_job *job, struct etcd_read *read);
/* Adds the rows to the job's read, and counts them. False: either the job has failed, or the rows
 * were dropped, and `again` is called to ask for them once there is room. */
bool etcd_answer_keep(struct etcd_job *job, const struct router_reply *reply,
                      void (*again)(struct etcd_job *job));
/* Before a write: whether one message holds the previous values that its deletions answer. False:
 * the job has failed. */
bool etcd_answer_admits_write(struct etcd_job *job);
/* Answers the call. False: nothing was sent, and the job has failed. */
bool etcd_answer_send(struct etcd_job *job, const ProtobufCMessage *response);

#endif
