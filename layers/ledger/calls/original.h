/* The transfer that an adjustment, a posting or a reversal names: which rows to read, and what they
 * mean for the call. Folder-private. */
#ifndef FLOTILLA_LEDGER_CALLS_ORIGINAL_H
#define FLOTILLA_LEDGER_CALLS_ORIGINAL_H

#include "layers/ledger/calls/authorization.h"
#include "layers/ledger/calls/call.h"

/* A pending transfer, as a call has read it. */
struct ledger_pending {
    struct slice hash;
    struct ledger_record record;
    struct ledger_authorization now;
    uint64_t record_version; /* of that row, which a repair or a redaction rewrites */
    uint64_t end_version;    /* of its end row; 0: it has none */
};

struct ledger_original {
    struct slice id, hash; /* of `of`, or of the posting that it stands for */
    bool is_known;         /* its record has been read */
    uint64_t version;      /* of the row of `record` */
    struct ledger_record record;
    struct ledger_pending named; /* `of` itself, of whatever kind */
};

struct ledger_verdict {
    enum {
        LEDGER_VERDICT_PASSES,
        LEDGER_VERDICT_READ_MORE,
        LEDGER_VERDICT_DECLINED,
        LEDGER_VERDICT_INVALID,  /* and no attempt of this request can commit any more */
        LEDGER_VERDICT_ANSWERED, /* a row is damaged, and the call is gone */
    } kind;
    struct ledger_decline decline;
    const char *text; /* INVALID */
};

/* For one that has its record. The row may be absent. False: the call is answered. */
bool ledger_pending_take_end(struct ledger_call *call, const struct range_row *row,
                             struct ledger_pending *pending);

/* Of the call's transfer, before anything is read. It lies in the call's arena. */
struct ledger_original *ledger_original_new(struct ledger_call *call);
/* Returns how many it has written: at most LEDGER_ORIGINAL_KEYS, and one for each known leg. */
#define LEDGER_ORIGINAL_KEYS 2U
uint32_t ledger_original_keys(struct ledger_call *call, const struct ledger_original *original,
                              struct slice *ret_keys);
/* Takes the rows of those keys. If the transfer passes, `record` has got its legs. */
struct ledger_verdict ledger_original_judge(struct ledger_call *call,
                                            struct ledger_original *original,
                                            const struct range_row *rows,
                                            struct ledger_record *record);

#endif
