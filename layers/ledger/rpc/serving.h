/* One call of flotilla.v1.Ledger, from its arrival to its answer. Folder-private. */
#ifndef FLOTILLA_LEDGER_RPC_SERVING_H
#define FLOTILLA_LEDGER_RPC_SERVING_H

#include "layers/ledger/rpc/messages.h"
#include "rpc/kv/service_internal.h"

struct ledger_serving {
    struct ledger_service *service;
    struct kv_caller caller; /* with a reference to its policy */
    struct arena arena;      /* of the request and the response */
    size_t charged_bytes;    /* for the arena */
    struct ledger_env env;
    struct ledger_request request;
    struct ledger_call *paused;        /* NULL: it is not */
    struct rpc_timer timer;            /* ends the pause */
    struct list_node link;             /* in the service's list, during the pause */
    struct ledger_served_batch *batch; /* of batch.c; NULL: it is another call */
    bool has_audit_room;               /* asked once, so that no batch is too large for the log */
};

/* These answer the call, and free it. The second takes FAILED, INVALID, DENIED or DAMAGED. */
void ledger_serving_reply(struct ledger_serving *serving, const ProtobufCMessage *response);
void ledger_serving_fail(struct ledger_serving *serving, const struct ledger_reply *failure);

/* admission.c: checks the caller's permission, and audits a forced transfer. A ledger's name that
 * is not valid is left for the ledger to refuse. */
enum router_code ledger_serving_admit(struct ledger_serving *serving,
                                      const struct ledger_request *request, struct buf *error);
struct ledger_reply ledger_refusal(enum router_code code, struct slice text); /* it borrows */

/* batch.c: makes the transfers, and answers. `serving->request` has all but the transfers. */
void ledger_serve_batch(struct ledger_serving *serving,
                        const Flotilla__V1__TransferBatchRequest *asked);

#endif
