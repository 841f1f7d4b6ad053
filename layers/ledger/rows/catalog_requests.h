/* Catalog entries (catalog.h) are the only reserved rows that a client may name, since the commands
 * that change whole ledgers are clients. A server asks for the permission that the same step would
 * need on the ledger's marker.
 *
 * Threads: the router's. */
#ifndef FLOTILLA_LEDGER_ROWS_CATALOG_REQUESTS_H
#define FLOTILLA_LEDGER_ROWS_CATALOG_REQUESTS_H

#include "router/open_rows.h"

/* Admits a plain GET or WRITE that names an entry, and no other reserved row. A write may only
 * guard an entry's version, and put a valid value. One that says `reserved` is no client's. */
extern const struct router_open_rows ledger_catalog_rows;

#endif
