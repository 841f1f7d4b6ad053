/* Makes the catalog entries (ledger/rows/catalog.h) that older releases have not made. A node's
 * expirer tells it which ledgers have rows. Two that work at once do no harm. Folder-private. */
#ifndef FLOTILLA_LEDGER_JOBS_CATALOGUER_H
#define FLOTILLA_LEDGER_JOBS_CATALOGUER_H

#include "layers/ledger/ledger.h"

struct ledger_cataloguer;

struct ledger_cataloguer *ledger_cataloguer_new(const struct router_port *port);
/* The memory goes with the last reply. */
void ledger_cataloguer_free(struct ledger_cataloguer *cataloguer);
/* It keeps each name once, until it has seen its entry. So the node's ledgers bound its memory. */
void ledger_cataloguer_add(struct ledger_cataloguer *cataloguer, struct slice ledger);
/* Works through the names, until a request fails. Not from a router's callback. */
void ledger_cataloguer_begin(struct ledger_cataloguer *cataloguer);

#endif
