/* Why a request failed, where its code does not tell a program enough. Texts are for people.
 *
 * The numbers travel in replies (range/protocol/request.h, and Reason of kv.proto), and the names
 * in gRPC's trailers, so neither may change. A reason that the reader does not know means OTHER. */
#ifndef FLOTILLA_BASE_REASON_H
#define FLOTILLA_BASE_REASON_H

#include "base/slice.h"

enum reason {
    REASON_NONE = 0,         /* none was stated */
    REASON_OTHER = 1,        /* the code says all that is known */
    REASON_NOT_WRITTEN = 2,  /* this attempt changed nothing */
    REASON_COMPACTED = 3,    /* the history at the timestamp is gone */
    REASON_FUTURE = 4,       /* the timestamp has not been issued yet */
    REASON_WRONG_PORT = 5,   /* another kind of port serves the method */
    REASON_NO_PLACEMENT = 6, /* the refusal ends by itself once placement answers */
    REASON_WRONG_LOGIN = 7,  /* the name or the password is wrong */
    REASON_STANDBY = 8,      /* the cluster is a standby, and this attempt changed nothing */
    REASON_ENDED = 9,        /* an operator has ended it, and this attempt changed nothing */
    REASON_IDLE = 10,        /* likewise: the transaction was idle with locks for too long */
};

const char *reason_name(enum reason reason); /* "NOT_WRITTEN"; "OTHER" for NONE too */
enum reason reason_from_name(struct slice name);

#endif
