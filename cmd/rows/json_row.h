/* A key and its value as one line of JSON, which `flotilla export` writes and `import` reads:
 *
 *   {"key":"greeting","value":"hello, world"}
 *   {"key":"picture","value_hex":"ffd8ffe0"}
 *
 * Bytes that are no UTF-8, or have a zero, stand in hexadecimal under <name>_hex. A whole
 * number may stand for the text of its digits. Entries of journals and rows of ledgers also have
 * their "version" (layers/ledger/rows/copy.h). A key that expires has "expires_at_ms", in
 * milliseconds since 1970. Release 0.7.0 refuses such a row, and so cannot make it permanent. */
#ifndef FLOTILLA_CMD_JSON_ROW_H
#define FLOTILLA_CMD_JSON_ROW_H

#include "base/json.h"
#include "base/slice.h"
#include "base/status.h"
#include "txn/limits.h"

/* A byte takes up to six characters: \u0001. */
#define JSON_ROW_LINE_BYTES_MAX (6u * (TXN_KEY_BYTES_MAX + TXN_VALUE_BYTES_MAX) + 1024u)

/* Of a member, and of a table's column. */
#define JSON_ROW_DEADLINE_NAME "expires_at_ms"

/* How the input gave a key. An integer and a UUID are held as their text. */
enum json_key_type { JSON_KEY_TEXT, JSON_KEY_BYTES, JSON_KEY_INTEGER, JSON_KEY_UUID };

#define JSON_KEY_PARTS_MAX 8U
#define JSON_KEY_SEPARATOR '/'

struct json_key_part {
    uint32_t end; /* in the key */
    enum json_key_type type;
};

struct json_row {
    struct buf key, value;
    /* A key of several columns has their texts, with a separator behind each but the last. */
    uint32_t leading_count;
    struct json_key_part leading[JSON_KEY_PARTS_MAX - 1];
    enum json_key_type key_type; /* of the last or only part */
    uint64_t version;            /* 0: the line states none */
    uint64_t deadline_ms;        /* 0: the key is permanent */
    bool names_deadline; /* after json_row_parse: the line has that member, if only as null */
};

struct json_row_view {
    struct slice key, value;
    uint64_t version, deadline_ms; /* 0: it is left out */
};

/* With the line's end. `hex`: text is written in hexadecimal, too. */
void json_row_append(struct buf *out, const struct json_row_view *row, bool hex);
/* The same for a permanent key. */
void json_row_append_with_version(struct buf *out, struct slice key, struct slice value,
                                  uint64_t version, bool hex);
/* Replaces what `row` holds. It takes nothing that it would have to guess at, and nothing beyond
 * the limits of a key and a value; a "version" that is none is ignored. NOT_FOUND:
 * the line is blank. INVALID with a sentence. */
enum status json_row_parse(struct slice line, struct json_row *row, struct buf *error) MUST_CHECK;
/* Top-level members of a document. NULL: the key is "key", and the value is the whole document.
 * `key` may list up to JSON_KEY_PARTS_MAX names with commas, unless a member has all that as its
 * name. */
struct json_fields {
    const char *key, *value;
};
/* The same for any JSON object. A string gives its text, and all else is kept as it is written. The
 * key must be a string, a whole number, or an id of MongoDB (mongo_id.h). */
enum status json_row_parse_document(struct slice line, struct json_fields fields,
                                    struct json_row *row, struct buf *error) MUST_CHECK;
/* For other kinds of line. The caller frees the object. Errors as json_row_parse. */
enum status json_row_parse_object(struct slice line, struct buf *error,
                                  cJSON **ret_object) MUST_CHECK;
/* Appends part number `index` to the key. The first replaces it. */
void json_row_set_key_part(struct json_row *row, uint32_t index, struct slice bytes,
                           enum json_key_type type);
/* Sets the deadline from its digits. Empty and 0 are none. INVALID with a sentence. */
enum status json_row_set_deadline(struct json_row *row, struct slice text,
                                  struct buf *error) MUST_CHECK;
/* INVALID with a sentence: the key or the value is beyond its limits. */
enum status json_row_check(const struct json_row *row, struct buf *error) MUST_CHECK;
void json_row_done(struct json_row *row);

#endif
