/* The copier's pager, and the report of its answers. Each request is polled with the same arguments
 * until it succeeds, or the report has an error. Private to ledger/copier/. */
#ifndef FLOTILLA_LEDGER_COPIER_LINK_H
#define FLOTILLA_LEDGER_COPIER_LINK_H

#include "layers/ledger/copier/copier.h"
#include "router/pager.h"

/* For "%.*s". */
#define LEDGER_SLICE(slice) (int)(slice).len, (const char *)(slice).data

struct ledger_link {
    struct ledger_copier_config config;
    struct ledger_copier_report report;
    struct buf error, trouble;
    struct router_pager pager;
    bool has_open_write; /* it was sent, so no other write may take its request id */
    uint64_t writes;     /* that were decided; with the entropy, the next one's request id */
};

struct ledger_link *ledger_link_new(const struct ledger_copier_config *config);
void ledger_link_free(struct ledger_link *link);
/* Only the first failure counts. */
void ledger_link_fail(struct ledger_link *link, struct slice sentence);
void ledger_link_note(const struct ledger_link *link, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* NULL: not yet. The row is valid until the next read. */
const struct range_row *ledger_link_get(struct ledger_link *link, struct slice key);
const struct txn_outcome *ledger_link_write(struct ledger_link *link, struct txn_command command);

#endif
