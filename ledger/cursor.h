/* A cursor is "c" and some bytes in hexadecimal, so it is never empty. Folder-private. */
#ifndef FLOTILLA_LEDGER_CURSOR_H
#define FLOTILLA_LEDGER_CURSOR_H

#include "base/containers/arena.h"

struct slice ledger_cursor_encode(struct arena *arena, struct slice bytes);
/* Appends its bytes. False: the text is no cursor. */
bool ledger_cursor_decode(struct slice cursor, struct buf *bytes);

#endif
