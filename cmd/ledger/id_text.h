/* Ids of accounts, transfers and changes as text that the commands read back. An id appears as it
 * is. If a terminal would show it with escapes, it gets the quotes $'...' in which a shell undoes
 * them. */
#ifndef FLOTILLA_CMD_LEDGER_ID_TEXT_H
#define FLOTILLA_CMD_LEDGER_ID_TEXT_H

#include "base/slice.h"

/* For standard output. Bytes that are no id, as in a damaged row, are escaped like a key. */
void ledger_append_id(struct buf *out, struct slice id);
/* For a cell of base/table.h, which escapes more characters. */
void ledger_append_id_for_table(struct buf *out, struct slice id);

#endif
