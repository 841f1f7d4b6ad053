/* The notation of `flotilla write`: guards and operations as texts of the command line.
 *
 *   guard   exists KEY | absent KEY | equals KEY VALUE | version KEY N
 *           unchanged KEY N | unchanged START END N
 *
 * The number of an add, a max or a min may be followed by `ttl DURATION` and `keep-ttl`.
 *
 * Words are separated by blanks. A VALUE is all that follows the one blank behind the key. A KEY
 * (or START, END) with blanks in it stands in double quotes; there, and only there, \" \\ and \xHH
 * mean a quote, a backslash and a byte. Other keys are read by program/key_form.h. With --hex,
 * values are hexadecimal. A VALUE of - is standard input. */
#ifndef FLOTILLA_CMD_WRITE_PARTS_H
#define FLOTILLA_CMD_WRITE_PARTS_H

#include "base/config/config.h"
#include "program/key_form.h"
#include "router/router.h"
#include "txn/command.h"

#define WRITE_PARTS_ADD                                                                       \
    "KEY DELTA [min N] [max N] [escrow] [wide] [must-exist] [give-back-if-exists] [journal] " \
    "[note TEXT]"

/* The flags of the operations, which are named as in txn_op_traits. */
#define WRITE_PARTS_FLAGS(FLAG)                                                                    \
    FLAG("put", "'KEY VALUE': set the value"),                                                     \
        FLAG("insert", "'KEY VALUE': set the value; refused if the key exists"),                   \
        FLAG("delete", "'KEY': delete the key"),                                                   \
        FLAG("clear", "'START END', or 'START --to-last-key': delete all keys of that span"),      \
        FLAG("clear-prefix", "'PREFIX': delete all keys that begin with it"),                      \
        FLAG("add",                                                                                \
             "'" WRITE_PARTS_ADD "': add to a number, within bounds; `wide` allows 128 bits, and " \
             "`journal` or a note leaves an entry for `flotilla ledger counter-statement`"),       \
        FLAG("max", "'KEY N': keep the greater of the key's number and N"),                        \
        FLAG("min", "'KEY N': keep the smaller of the key's number and N")

struct write_parts {
    struct arena arena; /* of everything below */
    struct txn_command command;
    struct router_hold_ends ends; /* its count may be 0 */
    /* Whose value is standard input; NULL: none is. It is the caller's to fill in. */
    struct slice *input;
};

enum txn_op_kind write_parts_kind(struct slice name); /* 0: no operation has the name */
bool write_parts_ends_hold(const char *name);
/* `list`: items named guard, confirm, release, or after an operation. INVALID: `error` quotes the
 * part and says what is wrong and what is right. To be freed in either case. */
enum status write_parts_parse(const struct config_list *list, struct key_form form,
                              struct write_parts *ret, struct buf *error) MUST_CHECK;
/* The same for one operation or end of a hold that is a statement of `flotilla txn`: errors show no
 * dashes. */
enum status write_parts_parse_statement(const struct config_list_item *item, struct key_form form,
                                        struct write_parts *ret, struct buf *error) MUST_CHECK;
/* The same for any number of KEYs: they become operations that have nothing but a key. */
enum status write_parts_parse_keys(const struct config_list_item *item, struct key_form form,
                                   struct write_parts *ret, struct buf *error) MUST_CHECK;
/* A time to live, such as 30s. False, with a sentence in `error`. */
bool write_parts_parse_ttl(const char *text, uint64_t *ret_ms, struct buf *error);
/* For --keep-ttl. False: the operation can have no ttl, and stays as it is. */
bool write_parts_keep_ttl(struct txn_op *op);
void write_parts_done(struct write_parts *parts);

#endif
