/* A caller of etcd/kv/ or etcd/lock/ whose requests the test answers, one at a time. The gateway's
 * own requests go to a router that knows no range, and wait there. */
#ifndef FLOTILLA_TESTS_ETCD_KV_MOCK_H
#define FLOTILLA_TESTS_ETCD_KV_MOCK_H

#include "layers/etcd/kv/kv.h"
#include "layers/etcd/revision.h"

struct mock {
    struct etcd_kv_call call;
    struct prng prng;
    uint64_t now_us;
    enum router_code read_permission;
    /* The last request. Its pointers are stale. */
    struct router_request request;
    struct txn_command command;
    struct buf start, end; /* copies of its bounds */
    bool invalid;          /* a router would refuse its command */
    router_done_fn *done;  /* NULL: it is answered */
    void *done_ctx;
    etcd_resume_fn *resume; /* NULL: it does not pause */
    void *resume_ctx;
    /* What the client has heard. */
    uint32_t replies, ends;
    size_t part_count;
    struct buf response, text;
    enum etcd_code code;
    enum router_code failure;
};

void mock_init(struct mock *mock);
void mock_done(struct mock *mock);                                   /* leaves the numbers */
void mock_serve(struct mock *mock, const ProtobufCMessage *request); /* of the KV service */
void mock_answer(struct mock *mock, struct router_reply reply);
void mock_answer_write(struct mock *mock, enum txn_result result, int64_t revision);
/* With one row, which was created at revision `created`; 0: it is absent. */
void mock_answer_read(struct mock *mock, const char *key, int64_t created);

#define MOCK_NOW 1000 /* the revision of reads at now */
#define BYTES(text) etcd_bytes(slice_from_text(text))

#endif
