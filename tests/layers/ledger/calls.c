/* Reads a call from its text. */
#include "tests/layers/ledger/calls.h"

#include <stdarg.h>
#include <stdio.h>
#include <time.h>

#include "storage/mvcc.h"

#define STEPS_MAX 4U

static const struct verb {
    const char *name;
    enum ledger_op op;
    enum ledger_kind kind;
    enum ledger_state state;
} verbs[] = {
    {"open", LEDGER_OPEN_ACCOUNT},
    {"update", LEDGER_UPDATE_ACCOUNT},
    {"freeze", LEDGER_UPDATE_ACCOUNT, .state = LEDGER_FROZEN},
    {"unfreeze", LEDGER_UPDATE_ACCOUNT, .state = LEDGER_OPEN},
    {"close", LEDGER_UPDATE_ACCOUNT, .state = LEDGER_CLOSED},
    {"seal", LEDGER_UPDATE_ACCOUNT},
    {"terms", LEDGER_GET_ACCOUNT},
    {"balance", LEDGER_GET_ACCOUNT},
    {"accounts", LEDGER_LIST_ACCOUNTS},
    {"trial-balance", LEDGER_TRIAL_BALANCE},
    {"transfers", LEDGER_LIST_TRANSFERS},
    {"changes", LEDGER_LIST_CHANGES},
    {"redact", LEDGER_REDACT},
    {"transfer", LEDGER_MAKE_TRANSFER, LEDGER_TRANSFER},
    {"authorize", LEDGER_MAKE_TRANSFER, LEDGER_PENDING},
    {"adjust", LEDGER_MAKE_TRANSFER, LEDGER_PENDING},
    {"post", LEDGER_MAKE_TRANSFER, LEDGER_POSTING},
    {"reverse", LEDGER_MAKE_TRANSFER, LEDGER_REVERSAL},
    {"void", LEDGER_VOID_TRANSFER},
    {"expire", LEDGER_EXPIRE_TRANSFER},
    {"look-up", LEDGER_GET_TRANSFER},
    {"pending", LEDGER_LIST_PENDING},
    {"statement", LEDGER_STATEMENT},
    {"import", LEDGER_IMPORT},
    {"archive", LEDGER_ARCHIVE},
};

struct parser {
    struct call call;
    struct ledger_leg legs[LEDGER_LEGS_MAX + 1];
    struct txn_guard guards[STEPS_MAX];
    struct txn_op ops[STEPS_MAX];
    bool failed;
};

char *calls_take(char **rest, char separator) {
    char *taken = *rest;
    char *end = strchr(taken, separator);
    *rest = end ? end + 1 : taken + strlen(taken);
    if (end) *end = '\0';
    return taken;
}

char *calls_format(const char *format, ...) {
    char text[4096];
    va_list arguments;
    va_start(arguments, format);
    const int len = vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    ASSERT_CMP(len, <, sizeof(text));
    return arena_copy_text(&rig.arena, slice_from_text(text));
}

/* ---- values ---- */

static bool is(const char *word, const char *name) {
    return strcmp(word, name) == 0;
}

static txn_amount amount_of(struct parser *parser, const char *text) {
    const int sign = text[0] == '-' ? -1 : 1;
    const char *magnitude = text + (sign < 0);
    txn_amount amount = 0;
    if (is(magnitude, "MAX")) return sign * LEDGER_AMOUNT_MAX;
    if (is(magnitude, "2^126")) return sign * (LEDGER_AMOUNT_MAX + 1);
    parser->failed |= !txn_amount_parse(slice_from_text(text), &amount);
    return amount;
}

static struct ledger_bound bound_of(struct parser *parser, const char *text) {
    if (is(text, "none")) return (struct ledger_bound){0};
    return (struct ledger_bound){true, amount_of(parser, text)};
}

/* "x*3" is "xxx". */
static struct slice text_of(struct parser *parser, const char *text) {
    if (!text[0] || text[1] != '*') return slice_from_text(text);
    const size_t len = (size_t)amount_of(parser, text + 2);
    return slice_make(memset(arena_alloc(&rig.arena, len), text[0], len), len);
}

static enum ledger_state state_of(struct parser *parser, const char *text) {
    for (enum ledger_state state = LEDGER_OPEN; state <= LEDGER_IMPORTING; state++)
        if (is(text, ledger_account_state_name(state))) return state;
    parser->failed = true;
    return LEDGER_OPEN;
}

static uint64_t midnight_ms_of(struct parser *parser, const char *text) {
    struct tm date = {0};
    const char *end = strptime(text, "%Y-%m-%d", &date);
    parser->failed |= !end || *end;
    return (uint64_t)timegm(&date) * 1000;
}

static uint64_t version_of_transfer(struct parser *parser, const char *id) {
    const struct ledger_key key = {LEDGER_ROW_RECORD, SLICE_LITERAL(RIG_LEDGER),
                                   .hash = ledger_hash(&rig.arena, slice_from_text(id))};
    const struct rig_rows found = rig_scan(ledger_key_encode(&rig.arena, &key));
    struct ledger_record record = {0};
    parser->failed |= found.count == 0 || !ledger_record_decode(&rig.arena, found.rows->value,
                                                                found.rows->version, &record);
    return record.version;
}

static uint64_t moment_of(struct parser *parser, char *text) {
    if (text[0] >= '0' && text[0] <= '9')
        return midnight_ms_of(parser, text) << MVCC_TS_COUNTER_BITS;
    const char *name = calls_take(&text, '+');
    const uint64_t later_ms = text[0] ? (uint64_t)amount_of(parser, text) : 0;
    return (is(name, "now") ? rig_now_ts() : version_of_transfer(parser, name)) +
           (later_ms << MVCC_TS_COUNTER_BITS);
}

/* ---- words. Each `take` is false if the name is none of its own. ---- */

static bool take_term(struct parser *parser, const char *name, const char *value) {
    struct ledger_change *change = &parser->call.sent.request.change;
    change->sets_floor |= is(name, "floor");
    change->sets_ceiling |= is(name, "ceiling");
    change->sets_data |= is(name, "data");
    if (is(name, "floor"))
        change->terms.floor = bound_of(parser, value);
    else if (is(name, "ceiling"))
        change->terms.ceiling = bound_of(parser, value);
    else if (is(name, "decimals"))
        change->terms.decimals = (uint8_t)amount_of(parser, value);
    else if (is(name, "state"))
        change->terms.state = state_of(parser, value);
    else if (is(name, "data"))
        change->data = parser->call.transfer.data = text_of(parser, value);
    else
        return false;
    return true;
}

static void set_names(struct parser *parser, char *list) {
    struct ledger_request *request = &parser->call.sent.request;
    struct slice *names = ARENA_NEW_ARRAY(&rig.arena, struct slice, strlen(list) + 1);
    while (*list)
        names[request->name_count++] = text_of(parser, calls_take(&list, ','));
    request->names = names;
}

static bool take_option(struct parser *parser, const char *name, char *value) {
    struct rig_call *sent = &parser->call.sent;
    struct ledger_request *request = &sent->request;
    struct ledger_transfer *transfer = &parser->call.transfer;
    if (is(name, "of"))
        transfer->of = text_of(parser, value);
    else if (is(name, "timeout"))
        transfer->timeout_ms = (uint64_t)amount_of(parser, value);
    else if (is(name, "on"))
        transfer->time_ms = midnight_ms_of(parser, value);
    else if (is(name, "after"))
        request->after = moment_of(parser, value);
    else if (is(name, "until") || is(name, "at"))
        request->until = moment_of(parser, value);
    else if (is(name, "copied"))
        request->copied_at = moment_of(parser, value);
    else if (is(name, "limit"))
        request->limit = (uint32_t)amount_of(parser, value);
    else if (is(name, "cursor"))
        request->cursor = text_of(parser, value);
    else if (is(name, "prefix"))
        request->id = text_of(parser, value);
    else if (is(name, "names"))
        set_names(parser, value);
    else if (is(name, "ledger"))
        request->ledger = text_of(parser, value);
    else if (is(name, "id"))
        request->change_id = text_of(parser, value);
    else if (is(name, "as"))
        sent->user = text_of(parser, value);
    else
        return false;
    return true;
}

static bool take_flag(struct rig_call *sent, const char *name) {
    if (is(name, "newest-first"))
        sent->request.newest_first = true;
    else if (is(name, "with-pending"))
        sent->request.with_pending = true;
    else if (is(name, "with-transfers"))
        sent->request.with_transfers = true;
    else if (is(name, "dry-run"))
        sent->request.dry_run = true;
    else if (is(name, "force"))
        sent->request.change.forced = true;
    else if (is(name, "write-lost"))
        sent->loss = RIG_LOSES_WRITE;
    else if (is(name, "answer-lost"))
        sent->loss = RIG_LOSES_ANSWER;
    else
        return false;
    return true;
}

static bool take_transfer_flag(struct ledger_transfer *transfer, const char *name) {
    if (is(name, "forced"))
        transfer->forced = true;
    else if (is(name, "keep-open"))
        transfer->keep_open = true;
    else if (is(name, "may-exceed"))
        transfer->may_exceed = true;
    else
        return false;
    return true;
}

/* Of `also`: KEY,VALUE. */
static bool take_step(struct parser *parser, const char *name, char *rest) {
    struct ledger_transfer *transfer = &parser->call.transfer;
    const struct slice key = text_of(parser, calls_take(&rest, ','));
    const struct slice value = text_of(parser, rest);
    if (transfer->guard_count + transfer->op_count == STEPS_MAX) return false;
    if (is(name, "if"))
        parser->guards[transfer->guard_count++] =
            (struct txn_guard){TXN_GUARD_EQUALS, .key = key, .value = value};
    else if (is(name, "put"))
        parser->ops[transfer->op_count++] = (struct txn_op){TXN_OP_PUT, .key = key, .value = value};
    else if (is(name, "insert"))
        parser->ops[transfer->op_count++] =
            (struct txn_op){TXN_OP_INSERT, .key = key, .value = value};
    else if (is(name, "add"))
        parser->ops[transfer->op_count++] =
            (struct txn_op){TXN_OP_ADD, .journal = true, .key = key,
                            .delta = amount_of(parser, rest), .maximum = INT64_MAX};
    else
        return false;
    return true;
}

static enum ledger_choice choice_of(struct parser *parser, const char *text) {
    if (is(text, "up-to")) return LEDGER_CHOICE_UP_TO;
    if (is(text, "all")) return LEDGER_CHOICE_ALL;
    parser->failed |= !is(text, "rest");
    return LEDGER_CHOICE_REST;
}

static bool take_leg(struct parser *parser, char *word) {
    struct ledger_transfer *transfer = &parser->call.transfer;
    if (transfer->leg_count == COUNT_OF(parser->legs)) return false;
    struct ledger_leg *leg = &parser->legs[transfer->leg_count++];
    leg->account = text_of(parser, calls_take(&word, ':'));
    if (word[0] >= 'a' && word[0] <= 'z') leg->choice = choice_of(parser, calls_take(&word, ':'));
    if (word[0] || leg->choice == LEDGER_CHOICE_FIXED) leg->amount = amount_of(parser, word);
    return true;
}

static bool take_word(struct parser *parser, char *word) {
    if (take_transfer_flag(&parser->call.transfer, word)) return true;
    if (!strchr(word, '=')) return take_flag(&parser->call.sent, word) || take_leg(parser, word);
    const char *name = calls_take(&word, '=');
    return take_term(parser, name, word) || take_option(parser, name, word) ||
           take_step(parser, name, word);
}

/* With the service's defaults. */
static void set_currency(struct parser *parser, struct slice currency) {
    struct ledger_terms *terms = &parser->call.sent.request.change.terms;
    ASSERT_CMP(currency.len, <=, LEDGER_CURRENCY_BYTES_MAX);
    memcpy(terms->currency, currency.data, currency.len);
    terms->decimals = ledger_usual_decimals(currency);
    terms->floor.is_set = true;
}

static struct parser *parser_new(const struct verb *verb) {
    struct parser *parser = arena_alloc(&rig.arena, sizeof(*parser));
    *parser = (struct parser){.call.shows_terms = is(verb->name, "terms")};
    parser->call.transfer = (struct ledger_transfer){
        .kind = verb->kind, .legs = parser->legs, .guards = parser->guards, .ops = parser->ops};
    parser->call.sent.request = (struct ledger_request){
        .op = verb->op,
        .ledger = SLICE_LITERAL(RIG_LEDGER),
        .change = {.terms.state = verb->state, .seals = is(verb->name, "seal")},
        .transfer_count = verb->op == LEDGER_MAKE_TRANSFER || verb->op == LEDGER_IMPORT,
        .transfers = &parser->call.transfer};
    return parser;
}

struct call *calls_parse(const char *text) {
    char *rest = calls_format("%s", text);
    const char *name = calls_take(&rest, ' ');
    struct parser *parser = NULL;
    for (size_t i = 0; i < COUNT_OF(verbs); i++)
        if (is(name, verbs[i].name)) parser = parser_new(&verbs[i]);
    if (!parser) return NULL;
    struct ledger_request *request = &parser->call.sent.request;
    if (request->op != LEDGER_LIST_ACCOUNTS && request->op != LEDGER_TRIAL_BALANCE &&
        request->op != LEDGER_LIST_TRANSFERS)
        request->id = parser->call.transfer.id = text_of(parser, calls_take(&rest, ' '));
    if (request->op == LEDGER_OPEN_ACCOUNT)
        set_currency(parser, slice_from_text(calls_take(&rest, ' ')));
    while (*rest)
        if (!take_word(parser, calls_take(&rest, ' '))) return NULL;
    if (request->op == LEDGER_ARCHIVE && request->copied_at == 0) request->copied_at = rig_now_ts();
    return parser->failed ? NULL : &parser->call;
}
