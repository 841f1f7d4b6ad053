/* Why a server cannot be reached, for people: the address, the cause, and what to look at. The core
 * tells the cause in words only; this is who reads them. Any thread. */
#ifndef FLOTILLA_RPC_UNREACHABLE_H
#define FLOTILLA_RPC_UNREACHABLE_H

#include "base/slice.h"

#define RPC_NO_ANSWER "Deadline Exceeded" /* as the core says it */

/* A client with two clusters dials this while it may use neither (rpc/kv/client/standby.h). Its
 * calls then fail at once as unreachable, and nothing is sent. */
#define RPC_NO_PRIMARY_ADDRESS "either cluster"
#define RPC_NO_PRIMARY_CAUSE "it is not known which of them is the primary"
#define RPC_NO_RANGE_MAP "no range map from placement" /* so begins a router that has none */
#define RPC_PROXY_ANSWERED "a proxy answered with HTTP status " /* see rpc_trailers_settle */

struct rpc_dialled {
    const char *address;
    const char *server;  /* who is expected there: "placement" */
    bool took_plaintext; /* it has before, so hanging up means that it has stopped */
};

/* The text of a status is the core's, and says that no connection came about, or no answer. */
bool rpc_is_unreachable(struct slice status_text);
/* That is no refusal: the attempt has run out of time, and a machine may be busy. */
bool rpc_connect_was_too_slow(struct slice status_text);
bool rpc_connect_was_refused(struct slice status_text); /* also once it is explained */
/* The question that its cause suggests, a static text. NULL: nobody may be there. */
const char *rpc_unreachable_hint(struct slice status_text);
/* Appends "no connection to ADDRESS: CAUSE; QUESTION?", or "no answer from ...". */
void rpc_explain_unreachable(struct buf *out, struct rpc_dialled dialled, struct slice status_text);

#endif
