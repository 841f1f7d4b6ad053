#include "cmd/kv/write_parts.h"

#include "base/config/quantity.h"
#include "base/hex.h"
#include "clients/c/flotilla.h"
#include "cmd/kv/kv.h"
#include "txn/reserved.h"

#define TEXT_SHOWN_BYTES 200
#define CLEAR_PREFIX "clear-prefix"
#define WRONG_TTL "a time to live needs a unit and is at least 1s, such as 30s or 10m"

static const char *const notations[] = {[TXN_OPERAND_NONE] = "KEY",
                                        [TXN_OPERAND_VALUE] = "KEY VALUE",
                                        [TXN_OPERAND_DELTA] = (WRITE_PARTS_ADD),
                                        [TXN_OPERAND_NUMBER] = "KEY N",
                                        [TXN_OPERAND_END] = "START END"};

struct reader {
    struct write_parts *parts;
    const char *option, *text; /* of the part that is read */
    const char *at;            /* the rest of it */
    struct key_form form;
    bool is_statement; /* else a flag */
    struct buf *error;
};

enum txn_op_kind write_parts_kind(struct slice name) {
    if (slice_equal(name, SLICE_LITERAL(CLEAR_PREFIX))) return TXN_OP_CLEAR;
    for (enum txn_op_kind kind = TXN_OP_PUT; kind < TXN_OP_KINDS_END; kind++) {
        const char *known = txn_op_traits(kind)->name;
        if (known && slice_equal(name, slice_from_text(known))) return kind;
    }
    return 0;
}

bool write_parts_ends_hold(const char *name) {
    return strcmp(name, "confirm") == 0 || strcmp(name, "release") == 0;
}

static bool refuse(const struct reader *in, const char *problem) {
    enum txn_op_kind kind = write_parts_kind(slice_from_text(in->option));
    const char *notation = kind ? notations[txn_op_traits(kind)->operand] : "KEY ...";
    if (strcmp(in->option, "guard") == 0)
        notation =
            "exists KEY | absent KEY | equals KEY VALUE | version KEY N | unchanged KEY [END] N";
    if (strcmp(in->option, CLEAR_PREFIX) == 0) notation = "PREFIX";
    if (write_parts_ends_hold(in->option))
        notation = strcmp(in->option, "confirm") == 0 ? "ID [AMOUNT]" : "ID";
    if (in->is_statement)
        buf_printf(in->error, "%s %.*s: %s; write %s %s", in->option, TEXT_SHOWN_BYTES, in->text,
                   problem, in->option, notation);
    else
        buf_printf(in->error, "--%s '%s': %s; write --%s '%s'", in->option, in->text, problem,
                   in->option, notation);
    return false;
}

static struct slice keep(const struct reader *in, struct slice bytes) {
    return slice_make(arena_copy_text(&in->parts->arena, bytes), bytes.len); /* never NULL */
}

/* ---- words ---- */

static void skip_blanks(struct reader *in) {
    while (*in->at == ' ' || *in->at == '\t')
        in->at++;
}

static bool at_end(struct reader *in) {
    skip_blanks(in);
    return *in->at == 0;
}

/* Up to the next blank. Empty: there is none. */
static struct slice take_word(struct reader *in) {
    skip_blanks(in);
    const char *start = in->at;
    in->at += strcspn(start, " \t");
    return slice_make(start, (size_t)(in->at - start));
}

static bool word_is(struct slice word, const char *text) {
    return slice_equal(word, slice_from_text(text));
}

/* The byte that an escape stands for, behind its backslash; advances over it. */
static bool take_escape(struct reader *in, struct buf *out) {
    char c = *in->at;
    if (c == '"' || c == '\\') {
        buf_append_byte(out, (uint8_t)c);
        in->at++;
        return true;
    }
    if (c != 'x' || strnlen(in->at, 3) < 3 || !hex_parse(slice_make(in->at + 1, 2), out))
        return refuse(in, "inside quotes, a backslash must begin \\\", \\\\ or \\xHH");
    in->at += 3;
    return true;
}

static bool take_quoted(struct reader *in, struct slice *ret_key) {
    struct buf key = {0};
    bool right = true;
    in->at++;
    while (right && *in->at != '"') {
        if (!*in->at) {
            right = refuse(in, "a quote is not closed");
        } else if (*in->at == '\\') {
            in->at++;
            right = take_escape(in, &key);
        } else {
            buf_append_byte(&key, (uint8_t)*in->at++);
        }
    }
    if (right) {
        in->at++;
        right = strchr(" \t", *in->at) || refuse(in, "a space is missing after the closing quote");
    }
    if (right) *ret_key = keep(in, slice_from_buf(&key));
    buf_done(&key);
    return right;
}

static bool convert(struct reader *in, struct slice text, struct slice *ret_bytes) {
    struct buf bytes = {0};
    bool right = true;
    if (in->form.hex)
        right = hex_parse(text, &bytes) || refuse(in, "not hexadecimal, which --hex requires");
    else
        buf_append(&bytes, text);
    if (right) *ret_bytes = keep(in, slice_from_buf(&bytes));
    buf_done(&bytes);
    return right;
}

static bool take_key(struct reader *in, struct slice *ret_key) {
    const bool is_hex = in->form.hex && !in->form.tuple && !in->form.escaped;
    skip_blanks(in);
    if (*in->at == '"' && !is_hex) return take_quoted(in, ret_key);
    const struct slice rest = slice_from_text(in->at);
    const struct slice word = slice_make(rest.data, key_form_word_len(in->form, rest));
    if (word.len == 0) return refuse(in, "the key is missing");
    const char *doubt = key_form_doubt(in->form, rest, word.len);
    in->at += word.len;
    struct buf key = {0};
    struct buf problem = buf_from_slice(SLICE_LITERAL("the key "));
    if (doubt) buf_printf(&problem, "%s", doubt);
    const bool right = (!doubt && key_form_parse(in->form, word, &key, &problem)) ||
                       refuse(in, buf_text(&problem));
    if (right) *ret_key = keep(in, slice_from_buf(&key));
    buf_done(&key);
    buf_done(&problem);
    return right;
}

/* All that follows one blank: it may be empty, and begin and end with blanks. */
static bool take_value(struct reader *in, struct slice *value) {
    if (!*in->at) return refuse(in, "the value is missing");
    const char *text = in->at + 1;
    in->at += strlen(in->at);
    if (strcmp(text, "-") != 0) return convert(in, slice_from_text(text), value);
    if (in->parts->input) return refuse(in, "only one value can come from standard input");
    in->parts->input = value;
    return true;
}

/* Decimal with an optional sign, in 128 bits. */
static bool parse_amount(struct slice word, txn_amount *ret_number) {
    bool negative = word.len > 0 && word.data[0] == '-';
    size_t at = word.len > 0 && (negative || word.data[0] == '+') ? 1 : 0;
    txn_amount number = 0;
    if (at == word.len) return false;
    for (; at < word.len; at++) {
        int digit = word.data[at] - '0';
        if (digit < 0 || digit > 9 || number > TXN_AMOUNT_MAX / 10 ||
            number < TXN_AMOUNT_MIN / 10 ||
            __builtin_add_overflow(number * 10, negative ? -digit : digit, &number))
            return false;
    }
    *ret_number = number;
    return true;
}

static bool take_i64(struct reader *in, int64_t *ret_number) {
    txn_amount amount = 0;
    if (!parse_amount(take_word(in), &amount) || txn_amount_is_wide(amount))
        return refuse(in, "not a whole number that fits in 64 bits");
    *ret_number = (int64_t)amount;
    return true;
}

static bool take_version(struct reader *in, uint64_t *ret_version) {
    int64_t number = 0;
    if (!take_i64(in, &number)) return false;
    if (number < 0) return refuse(in, "a version cannot be negative");
    *ret_version = (uint64_t)number;
    return true;
}

/* ---- parts ---- */

static uint32_t words_left(const struct reader *in) {
    struct reader ahead = *in;
    uint32_t count = 0;
    while (take_word(&ahead).len > 0)
        count++;
    return count;
}

static struct slice end_of_tuple(const struct reader *in, struct slice tuple) {
    struct buf end = {0};
    key_form_prefix_end(in->form, tuple, &end);
    const struct slice kept = keep(in, slice_from_buf(&end));
    buf_done(&end);
    return kept;
}

/* "unchanged KEY N" or "unchanged START END N": whether an END stands there is told by the count
 * of words behind the first key. A tuple alone stands for its prefix. */
static bool read_unchanged(struct reader *in, struct txn_guard *guard) {
    guard->kind = TXN_GUARD_UNCHANGED;
    skip_blanks(in);
    const struct slice rest = slice_from_text(in->at);
    if (!take_key(in, &guard->key)) return false;
    if (words_left(in) >= 2) {
        if (!take_key(in, &guard->end)) return false;
        if (guard->end.len == 0) return refuse(in, "an empty END would guard only START");
    } else if (*rest.data != '"' && key_form_is_tuple(in->form, guard->key)) {
        guard->end = end_of_tuple(in, guard->key);
    }
    return take_version(in, &guard->version);
}

static bool read_guard(struct reader *in, struct txn_guard *guard) {
    struct slice kind = take_word(in);
    if (word_is(kind, "unchanged")) return read_unchanged(in, guard);
    if (word_is(kind, "exists"))
        guard->kind = TXN_GUARD_EXISTS;
    else if (word_is(kind, "absent"))
        guard->kind = TXN_GUARD_ABSENT;
    else if (word_is(kind, "equals"))
        guard->kind = TXN_GUARD_EQUALS;
    else if (word_is(kind, "version"))
        guard->kind = TXN_GUARD_VERSION;
    else
        return refuse(in, "no such guard");
    if (!take_key(in, &guard->key)) return false;
    if (guard->kind == TXN_GUARD_EQUALS) return take_value(in, &guard->value);
    return guard->kind != TXN_GUARD_VERSION || take_version(in, &guard->version);
}

static bool take_amount(struct reader *in, txn_amount *ret_amount) {
    return parse_amount(take_word(in), ret_amount) ||
           refuse(in, "not a whole number that fits in 64 bits, or with `wide` in 128; count in "
                      "the smallest unit, such as cents");
}

/* As a part of a note, these would protect nothing. */
static bool note_has_condition(const struct reader *in) {
    struct reader ahead = *in;
    for (struct slice word = take_word(&ahead); word.len > 0;) {
        struct slice next = take_word(&ahead);
        txn_amount bound;
        if (word_is(word, "must-exist") || word_is(word, "give-back-if-exists") ||
            ((word_is(word, "min") || word_is(word, "max")) && parse_amount(next, &bound)))
            return true;
        word = next;
    }
    return false;
}

static bool is_of_expiry(struct slice word) {
    return word_is(word, "ttl") || word_is(word, "keep-ttl");
}

static bool parse_ttl(struct slice text, uint64_t *ret_ms) {
    return !quantity_parse_ms(text, ret_ms) && *ret_ms >= TXN_TTL_MS_MIN;
}

static bool read_expiry(struct reader *in, struct slice word, struct txn_op *op) {
    if (word_is(word, "ttl")) return parse_ttl(take_word(in), &op->ttl_ms) || refuse(in, WRONG_TTL);
    op->keeps_ttl = true;
    return true;
}

static bool read_number(struct reader *in, struct txn_op *op) {
    bool right = take_i64(in, &op->number);
    while (right && !at_end(in)) {
        const struct slice word = take_word(in);
        right = is_of_expiry(word) ? read_expiry(in, word, op)
                                   : refuse(in, "unexpected text at the end");
    }
    return right;
}

static bool read_add_option(struct reader *in, struct slice word, struct txn_op *op) {
    if (word_is(word, "min")) return take_amount(in, &op->minimum);
    if (word_is(word, "max")) return take_amount(in, &op->maximum);
    if (is_of_expiry(word)) return read_expiry(in, word, op);
    if (word_is(word, "escrow"))
        op->escrow = true;
    else if (word_is(word, "wide"))
        op->wide = true;
    else if (word_is(word, "must-exist"))
        op->must_exist = true;
    else if (word_is(word, "give-back-if-exists"))
        op->give_back_if_exists = true;
    else if (word_is(word, "journal") || word_is(word, "note"))
        op->journal = true;
    else
        return refuse(in, "expected min, max, escrow, wide, must-exist, give-back-if-exists, ttl, "
                          "keep-ttl, journal or note");
    if (!word_is(word, "note")) return true;
    if (!note_has_condition(in)) return take_value(in, &op->value);
    return refuse(in, "a note takes the rest, so put min, max and must-exist before it; if they "
                      "are its text, give it with --hex");
}

static bool read_delta(struct reader *in, struct txn_op *op) {
    bool has_minimum = false;
    bool has_maximum = false;
    if (!take_amount(in, &op->delta)) return false;
    while (!at_end(in)) {
        struct slice word = take_word(in);
        has_minimum |= word_is(word, "min");
        has_maximum |= word_is(word, "max");
        if (!read_add_option(in, word, op)) return false;
    }
    if (!has_minimum) op->minimum = txn_add_least(op);
    if (!has_maximum) op->maximum = txn_add_most(op);
    return (txn_add_takes(op, op->delta) && txn_add_takes(op, op->minimum) &&
            txn_add_takes(op, op->maximum)) ||
           refuse(in, "not a whole number that fits in 64 bits; add `wide` for 128");
}

static bool read_hold_end(struct reader *in) {
    struct router_hold_ends *ends = &in->parts->ends;
    if (ends->count == ROUTER_HOLD_ENDS_MAX) return refuse(in, "a write can end at most 16 holds");
    struct router_hold_end *end = &ends->items[ends->count++];
    if (!flotilla_hold_id_parse(arena_copy_text(&in->parts->arena, take_word(in)), &end->id))
        return refuse(in, "the id of a hold is 16 hexadecimal digits");
    end->release = strcmp(in->option, "release") == 0;
    end->keeps_amount = !end->release && !at_end(in);
    return !end->keeps_amount || take_amount(in, &end->keep_amount);
}

/* An unset variable in a script must not widen the span. */
static bool read_clear(struct reader *in, struct txn_op *op) {
    struct slice end = SLICE_EMPTY;
    const char *before = in->at;
    if (slice_has_prefix(op->key, SLICE_LITERAL("--prefix")))
        return refuse(in, "the keys with a prefix are deleted by " CLEAR_PREFIX);
    if (strcmp(in->option, CLEAR_PREFIX) == 0) {
        struct buf behind = {0};
        key_form_prefix_end(in->form, op->key, &behind);
        end = keep(in, slice_from_buf(&behind));
        buf_done(&behind);
        if (op->key.len == 0) return refuse(in, "the prefix is empty");
    } else if (!word_is(take_word(in), "--to-last-key")) {
        in->at = before;
        if (!at_end(in) && !take_key(in, &end)) return false;
        if (end.len == 0) return refuse(in, "the end is missing; --to-last-key may stand for it");
    }
    *op = txn_clear_op(op->key, end);
    return true;
}

static bool read_op(struct reader *in, struct txn_op *op) {
    op->kind = write_parts_kind(slice_from_text(in->option));
    enum txn_operand operand = txn_op_traits(op->kind)->operand;
    if (!take_key(in, &op->key)) return false;
    if (operand == TXN_OPERAND_VALUE) return take_value(in, &op->value);
    if (operand == TXN_OPERAND_END) return read_clear(in, op);
    if (operand == TXN_OPERAND_NUMBER) return read_number(in, op);
    return operand == TXN_OPERAND_NONE || read_delta(in, op);
}

enum status write_parts_parse(const struct config_list *list, struct key_form form,
                              struct write_parts *ret, struct buf *error) {
    *ret = (struct write_parts){0};
    arena_init(&ret->arena, 0);
    struct reader in = {.parts = ret, .form = form, .error = error};
    struct txn_command *command = &ret->command;
    if (list->count == 0 || list->count > TXN_COMMAND_PARTS_MAX) {
        buf_printf(error, "%zu guards and operations were given; a write takes 1 to %u",
                   list->count, TXN_COMMAND_PARTS_MAX);
        return STATUS_INVALID;
    }
    command->guards = arena_alloc(&ret->arena, list->count * sizeof(struct txn_guard));
    command->ops = arena_alloc(&ret->arena, list->count * sizeof(struct txn_op));
    memset(command->guards, 0, list->count * sizeof(struct txn_guard));
    memset(command->ops, 0, list->count * sizeof(struct txn_op));
    for (size_t i = 0; i < list->count; i++) {
        in.option = list->items[i].option;
        in.text = in.at = list->items[i].text;
        bool right = false;
        if (strcmp(in.option, "guard") == 0)
            right = read_guard(&in, &command->guards[command->guard_count++]);
        else if (write_parts_ends_hold(in.option))
            right = read_hold_end(&in);
        else
            right = read_op(&in, &command->ops[command->op_count++]);
        if (right && !at_end(&in)) right = refuse(&in, "unexpected text at the end");
        if (!right) return STATUS_INVALID;
    }
    return STATUS_OK;
}

static struct reader statement_reader(const struct config_list_item *item, struct key_form form,
                                      struct write_parts *parts, struct buf *error) {
    *parts = (struct write_parts){0};
    return (struct reader){.parts = parts,
                           .option = item->option,
                           .text = item->text,
                           .at = item->text,
                           .form = form,
                           .is_statement = true,
                           .error = error};
}

enum status write_parts_parse_statement(const struct config_list_item *item, struct key_form form,
                                        struct write_parts *ret, struct buf *error) {
    struct reader in = statement_reader(item, form, ret, error);
    struct txn_op *op = ARENA_NEW_ARRAY(&ret->arena, struct txn_op, 1);
    *op = (struct txn_op){0};
    ret->command = (struct txn_command){.op_count = 1, .ops = op};
    bool right = write_parts_ends_hold(item->option) ? read_hold_end(&in) : read_op(&in, op);
    if (right && !at_end(&in)) right = refuse(&in, "unexpected text at the end");
    return right ? STATUS_OK : STATUS_INVALID;
}

enum status write_parts_parse_keys(const struct config_list_item *item, struct key_form form,
                                   struct write_parts *ret, struct buf *error) {
    struct reader in = statement_reader(item, form, ret, error);
    struct txn_command *command = &ret->command;
    command->ops = ARENA_NEW_ARRAY(&ret->arena, struct txn_op, words_left(&in) + 1);
    while (!at_end(&in)) {
        struct txn_op *op = &command->ops[command->op_count++];
        *op = (struct txn_op){0};
        if (!take_key(&in, &op->key)) return STATUS_INVALID;
    }
    return STATUS_OK;
}

bool write_parts_parse_ttl(const char *text, uint64_t *ret_ms, struct buf *error) {
    if (parse_ttl(slice_from_text(text), ret_ms)) return true;
    buf_printf(error, WRONG_TTL);
    return false;
}

bool write_parts_keep_ttl(struct txn_op *op) {
    const struct txn_op_traits *traits = txn_op_traits(op->kind);
    if (op->journal || (traits->operand != TXN_OPERAND_VALUE && !traits->computes)) return false;
    op->keeps_ttl = true;
    return true;
}

void write_parts_done(struct write_parts *parts) {
    arena_done(&parts->arena);
}
