/* The kinds of clients' calls, which label the histogram of their times (timing.h). */
#ifndef FLOTILLA_RPC_GRPC_SERVER_CALL_KIND_H
#define FLOTILLA_RPC_GRPC_SERVER_CALL_KIND_H

enum rpc_call_kind {
    RPC_KIND_UNTIMED, /* of a server or an operator, or it waits by design */
    RPC_KIND_READ,    /* of named keys, or of one lease, hold, account, transfer or outcome */
    RPC_KIND_SCAN,    /* a page of rows, of a list or of a statement */
    RPC_KIND_STEP,    /* of a transaction, if it neither reads nor commits */
    RPC_KIND_LEASE,   /* grants, renews or revokes one */
    RPC_KIND_BULK,    /* its time grows with the data: a span's deletion, an import */
    /* The console and the alerts call the following writes. */
    RPC_KIND_WRITE,
    RPC_KIND_LOCKING_READ,
    RPC_KIND_COMMIT,
    RPC_KIND_HOLD,        /* changes one */
    RPC_KIND_BOOKKEEPING, /* changes an account, or makes or voids transfers */
    RPC_KINDS,
};

#endif
