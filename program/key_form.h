/* How keys are typed and printed. Every command that takes a key or a prefix reads it here.
 *
 *   no flag     the bytes as they are typed
 *   --hex       pairs of hexadecimal digits
 *   --escaped   as commands print them: \xHH is a byte; \\ and \" are taken too
 *   --tuple     ("issuer", 17), as program/tuple_parse.h says
 *
 * The last two apply only to keys. Beside them, --hex is left to the values. */
#ifndef FLOTILLA_PROGRAM_KEY_FORM_H
#define FLOTILLA_PROGRAM_KEY_FORM_H

#include "base/table.h"
#include "program/common.h"

struct key_form {
    bool hex, tuple, escaped;
};

/* Entries of an option table. `owner` is the member of `type` that has fields of these names. */
#define KEY_FORM_FLAG(type, name, field, help) \
    OPTION_OF(type, name, CONFIG_BOOL, field, "false", "", 0, 0, help, .flag_only = true)
/* NOLINTBEGIN(bugprone-macro-parentheses): a member's name takes none */
#define KEY_FORM_TUPLE(type, owner) \
    KEY_FORM_FLAG(type, "tuple", owner.tuple, "keys are tuples, such as (\"issuer\", 17)")
#define KEY_FORM_OPTIONS(type, owner)                 \
    KEY_FORM_TUPLE(type, owner),                      \
        KEY_FORM_FLAG(type, "escaped", owner.escaped, \
                      "keys are typed as commands print them, with \\xHH for a byte")
#define KEY_FORM_OPTIONS_WITH_HEX(type, owner)                                      \
    KEY_FORM_FLAG(type, "hex", owner.hex, "keys are hexadecimal: 6100 for a\\x00"), \
        KEY_FORM_OPTIONS(type, owner)
/* NOLINTEND(bugprone-macro-parentheses) */

/* ---- reading ---- */

/* Appends the key, prefix or bound of an operand or an option, which `what` names. Only the empty
 * text gives the empty key. One that seems to lack its flag is refused, because a command would
 * miss the keys that were meant, and succeed. It says what is wrong. */
bool key_form_read(struct key_form form, const char *command, const char *what, const char *text,
                   struct buf *key) MUST_CHECK;
/* The same, but what is wrong is appended to `error`. */
bool key_form_take(struct key_form form, const char *what, const char *text, struct buf *key,
                   struct buf *error) MUST_CHECK;
/* Any key, even a doubtful one. False: `problem` continues a sentence that begins
 * with the text. */
bool key_form_parse(struct key_form form, struct slice text, struct buf *key,
                    struct buf *problem) MUST_CHECK;
/* The length of the key with which a line goes on: up to a blank that is not part of a tuple. */
size_t key_form_word_len(struct key_form form, struct slice line);
/* NULL, unless the key with which a line goes on seems to lack its flag. The result continues a
 * sentence that begins with the key. */
const char *key_form_doubt(struct key_form form, struct slice line, size_t word_len);

/* Replaces an option's comma-separated tuples by their keys, with \xHH for each byte. False:
 * `error` says what is wrong. */
bool key_form_escape_tuples(const char *what, char **list, struct buf *error) MUST_CHECK;

/* Whether a prefix means a tuple, rather than its bytes (base/prefix.h). */
bool key_form_is_tuple(struct key_form form, struct slice prefix);
/* Replaces `end` by the first key behind those of a prefix; empty: there is none. */
void key_form_prefix_end(struct key_form form, struct slice prefix, struct buf *end);

/* ---- printing ---- */

/* Appends a key in quotes, as base/table.h does, or with --tuple as that flag reads it. */
void key_form_quote(struct key_form form, struct slice key, struct buf *out);
/* The same for a cell of a table, and the kind of its column. */
void key_form_add_cell(struct key_form form, struct table *table, struct slice key);
enum table_kind key_form_column(struct key_form form);
/* With --tuple, rewrites the tuples among the keys that table_quote has put into these lines. */
void key_form_show_tuples(struct key_form form, struct buf *lines);

#endif
