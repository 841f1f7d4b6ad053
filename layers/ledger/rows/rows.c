#include "layers/ledger/rows/rows.h"

#define FORMAT 1U
#define FORMAT_WITH_USER 2U
#define FORMAT_WITH_FLAGS 3U
#define FORMAT_WITH_PROGRESS 2U
#define NO_BOUND "none"
#define COPY "copy"
#define COUNTING "counting"

/* ---- words ---- */

static struct slice keep_take(struct arena *arena, struct buf *bytes) {
    const struct slice kept = arena_copy(arena, slice_from_buf(bytes));
    buf_done(bytes);
    return kept;
}

/* Takes the next word, and the blank behind it. */
static struct slice take_word(struct slice *rest) {
    const uint8_t *blank = rest->len > 0 ? memchr(rest->data, ' ', rest->len) : NULL;
    const struct slice word = blank ? slice_make(rest->data, (size_t)(blank - rest->data)) : *rest;
    *rest = blank ? slice_make(blank + 1, rest->len - word.len - 1) : SLICE_EMPTY;
    return word;
}

static bool take_unsigned(struct slice *rest, uint64_t most, uint64_t *ret_number) {
    txn_amount number;
    if (!txn_amount_parse(take_word(rest), &number) || number < 0 || number > most) return false;
    *ret_number = (uint64_t)number;
    return true;
}

/* Of the names from `first` to `last`. Beyond `last`: it is none of them. */
static unsigned find_name(const char *const *names, unsigned first, unsigned last,
                          struct slice word) {
    while (first <= last && !slice_equal(word, slice_from_text(names[first])))
        first++;
    return first;
}

static void append_number(struct buf *out, txn_amount number) {
    buf_append_byte(out, ' ');
    txn_amount_append(out, number);
}

/* ---- terms ---- */

bool ledger_currency_is_valid(struct slice currency) {
    for (size_t i = 0; i < currency.len; i++) {
        const uint8_t byte = currency.data[i];
        if ((byte < 'A' || byte > 'Z') && (byte < '0' || byte > '9')) return false;
    }
    return currency.len > 0 && currency.len <= LEDGER_CURRENCY_BYTES_MAX;
}

/* The exceptions are those of ISO 4217. */
uint8_t ledger_usual_decimals(struct slice currency) {
    static const char *const codes_by_decimals[] = {
        [0] = "BIF CLP DJF GNF ISK JPY KMF KRW PYG RWF UGX UYI VND VUV XAF XOF XPF",
        [1] = "",
        [2] = "",
        [3] = "BHD IQD JOD KWD LYD OMR TND",
        [4] = "CLF UYW"};
    if (currency.len != 3) return 0;
    for (size_t decimals = 0; decimals < sizeof(codes_by_decimals) / sizeof(char *); decimals++)
        for (struct slice codes = slice_from_text(codes_by_decimals[decimals]); codes.len > 0;)
            if (slice_equal(take_word(&codes), currency)) return (uint8_t)decimals;
    return 2;
}

bool ledger_bound_parse(struct slice text, struct ledger_bound *ret_bound) {
    struct ledger_bound bound = {.is_set = !slice_equal(text, SLICE_LITERAL(NO_BOUND))};
    if (bound.is_set &&
        (!txn_amount_parse(text, &bound.amount) || !ledger_amount_fits(bound.amount)))
        return false;
    *ret_bound = bound;
    return true;
}

void ledger_bound_append(struct buf *out, struct ledger_bound bound) {
    if (bound.is_set)
        txn_amount_append(out, bound.amount);
    else
        buf_append(out, SLICE_LITERAL(NO_BOUND));
}

static void append_terms(struct buf *out, const struct ledger_terms *terms) {
    ASSERT(terms->counts_posted || !terms->ceiling.is_set);
    buf_append(out, slice_from_text(terms->currency));
    append_number(out, terms->decimals);
    buf_append_byte(out, ' ');
    buf_append(out, slice_from_text(ledger_account_state_name(terms->state)));
    buf_append_byte(out, ' ');
    ledger_bound_append(out, terms->floor);
    buf_append_byte(out, ' ');
    if (terms->counts_posted && !terms->ceiling.is_set)
        buf_append(out, SLICE_LITERAL(COUNTING));
    else
        ledger_bound_append(out, terms->ceiling);
    if (terms->state == LEDGER_IMPORTING) {
        append_number(out, terms->imported_ms);
        append_number(out, terms->imported_version);
    }
    if (terms->copy == 0) return;
    buf_append(out, SLICE_LITERAL(" " COPY));
    append_number(out, terms->copy);
}

struct slice ledger_terms_encode(struct arena *arena, const struct ledger_terms *terms) {
    struct buf out = {0};
    append_terms(&out, terms);
    return keep_take(arena, &out);
}

bool ledger_terms_decode(struct slice value, struct ledger_terms *ret_terms) {
    struct ledger_terms terms = {0};
    struct slice rest = value;
    uint64_t decimals;
    const struct slice currency = take_word(&rest);
    if (!ledger_currency_is_valid(currency) ||
        !take_unsigned(&rest, LEDGER_DECIMALS_MAX, &decimals))
        return false;
    memcpy(terms.currency, currency.data, currency.len);
    terms.decimals = (uint8_t)decimals;
    const unsigned state =
        find_name(ledger_account_state_names, LEDGER_OPEN, LEDGER_IMPORTING, take_word(&rest));
    if (state > LEDGER_IMPORTING || !ledger_bound_parse(take_word(&rest), &terms.floor))
        return false;
    terms.state = (enum ledger_state)state;
    const struct slice ceiling = take_word(&rest);
    if (!slice_equal(ceiling, SLICE_LITERAL(COUNTING)) &&
        !ledger_bound_parse(ceiling, &terms.ceiling))
        return false;
    terms.counts_posted = !slice_equal(ceiling, SLICE_LITERAL(NO_BOUND));
    if (terms.state == LEDGER_IMPORTING &&
        (!take_unsigned(&rest, INT64_MAX, &terms.imported_ms) ||
         !take_unsigned(&rest, INT64_MAX, &terms.imported_version)))
        return false;
    if (rest.len > 0 && (!slice_equal(take_word(&rest), SLICE_LITERAL(COPY)) ||
                         !take_unsigned(&rest, INT64_MAX, &terms.copy) || terms.copy == 0))
        return false;
    if (rest.len > 0 || value.data[value.len - 1] == ' ') return false;
    *ret_terms = terms;
    return true;
}

bool ledger_same_currency(const struct ledger_terms *a, const struct ledger_terms *b) {
    return strcmp(a->currency, b->currency) == 0 && a->decimals == b->decimals;
}

bool ledger_bounds_equal(struct ledger_bound a, struct ledger_bound b) {
    return a.is_set == b.is_set && a.amount == b.amount;
}

bool ledger_terms_equal(const struct ledger_terms *a, const struct ledger_terms *b) {
    return ledger_same_currency(a, b) && a->state == b->state &&
           ledger_bounds_equal(a->floor, b->floor) && ledger_bounds_equal(a->ceiling, b->ceiling) &&
           a->counts_posted == b->counts_posted && a->imported_ms == b->imported_ms &&
           a->imported_version == b->imported_version && a->copy == b->copy;
}

/* ---- transfers ---- */

uint32_t ledger_find_leg(const struct ledger_record *record, struct slice account) {
    uint32_t at = 0;
    while (at < record->leg_count && !slice_equal(record->legs[at].account, account))
        at++;
    return at;
}

enum { FORCED = 1, KEEP_OPEN = 2, MAY_EXCEED = 4, IS_LATE = 8 };

static uint8_t flags_of(const struct ledger_record *record) {
    return (uint8_t)((record->forced ? FORCED : 0) | (record->keep_open ? KEEP_OPEN : 0) |
                     (record->may_exceed ? MAY_EXCEED : 0) | (record->is_late ? IS_LATE : 0));
}

static void decode_flags(struct decoder *in, struct ledger_record *record) {
    const uint8_t flags = decode_u8(in);
    const bool is_posting = record->kind == LEDGER_POSTING;
    record->forced = (flags & FORCED) && record->kind != LEDGER_PENDING;
    record->keep_open = (flags & KEEP_OPEN) && is_posting;
    record->may_exceed = (flags & MAY_EXCEED) && is_posting;
    record->is_late = (flags & IS_LATE) && is_posting && record->forced && !record->keep_open;
    if (flags != flags_of(record)) in->failed = true;
}

static bool releases(const struct ledger_record *record) {
    return record->kind == LEDGER_POSTING || ledger_is_adjustment(record);
}

static uint8_t format_of(const struct ledger_record *record) {
    if (flags_of(record) != 0 || ledger_is_adjustment(record)) return FORMAT_WITH_FLAGS;
    return record->user.len > 0 || record->redacted ? FORMAT_WITH_USER : FORMAT;
}

struct slice ledger_record_encode(struct arena *arena, const struct ledger_record *record) {
    struct buf out = {0};
    buf_reserve(&out, LEDGER_ID_BYTES_MAX);
    encode_u8(&out, format_of(record));
    encode_u8(&out, (uint8_t)record->kind);
    encode_u8(&out, record->imported);
    encode_varint(&out, record->version);
    encode_varint(&out, record->moment_ms);
    buf_append(&out, slice_make(record->digest, LEDGER_DIGEST_BYTES));
    encode_bytes(&out, record->id);
    encode_bytes(&out, record->of);
    encode_bytes(&out, record->data);
    encode_u8(&out, (uint8_t)record->decline.cause);
    if (record->decline.cause != LEDGER_CAUSE_NONE) {
        encode_bytes(&out, record->decline.account);
        encode_varint(&out, record->decline.index);
        encode_u8(&out, (uint8_t)record->decline.refusal);
    }
    encode_varint(&out, record->leg_count);
    for (uint32_t i = 0; i < record->leg_count; i++) {
        encode_bytes(&out, record->legs[i].account);
        encode_bytes(&out, record->legs[i].currency);
        txn_amount_encode(&out, record->legs[i].amount);
        if (releases(record)) txn_amount_encode(&out, record->legs[i].released);
    }
    if (format_of(record) >= FORMAT_WITH_USER) {
        encode_bytes(&out, record->user);
        encode_u8(&out, record->redacted);
    }
    if (format_of(record) == FORMAT_WITH_FLAGS) encode_u8(&out, flags_of(record));
    return keep_take(arena, &out);
}

static struct slice decode_id(struct decoder *in, bool may_be_empty) {
    const struct slice id = decode_bytes(in);
    if (!ledger_id_is_valid(id) && !(may_be_empty && id.len == 0)) in->failed = true;
    return id;
}

static uint8_t decode_up_to(struct decoder *in, unsigned most) {
    const uint8_t number = decode_u8(in);
    if (number > most) in->failed = true;
    return in->failed ? 0 : number;
}

static uint64_t decode_version(struct decoder *in, uint64_t row_version) {
    const uint64_t stated = decode_varint(in);
    return stated > 0 ? stated : row_version;
}

static void decode_leg(struct decoder *in, const struct ledger_record *record,
                       struct ledger_leg *leg) {
    *leg = (struct ledger_leg){.account = decode_id(in, false)};
    leg->currency = decode_bytes(in);
    leg->amount = txn_amount_decode(in);
    if (releases(record)) leg->released = txn_amount_decode(in);
    if ((leg->currency.len > 0 && !ledger_currency_is_valid(leg->currency)) ||
        !ledger_amount_fits(leg->amount) || !ledger_amount_fits(leg->released) ||
        (record->kind == LEDGER_PENDING && leg->released < 0))
        in->failed = true;
}

bool ledger_record_decode(struct arena *arena, struct slice value, uint64_t row_version,
                          struct ledger_record *ret_record) {
    struct decoder in = decoder_make(value);
    struct ledger_record record = {0};
    const uint8_t format = decode_u8(&in);
    record.kind = (enum ledger_kind)decode_up_to(&in, LEDGER_REVERSAL);
    record.imported = decode_up_to(&in, 1);
    record.version = decode_version(&in, row_version);
    record.moment_ms = decode_varint(&in);
    const struct slice digest = decode_fixed(&in, LEDGER_DIGEST_BYTES);
    record.id = decode_id(&in, false);
    record.of = decode_id(&in, record.kind < LEDGER_POSTING);
    record.data = decode_bytes(&in);
    record.decline.cause = (enum ledger_cause)decode_up_to(&in, LEDGER_CAUSE_LAST);
    if (record.decline.cause != LEDGER_CAUSE_NONE) {
        record.decline.account = decode_id(&in, true);
        record.decline.index = (uint32_t)decode_varint(&in);
        record.decline.refusal = (enum txn_result)decode_up_to(&in, TXN_RESULT_LAST);
    }
    const uint64_t leg_count = decode_varint(&in);
    if (in.failed || leg_count > LEDGER_LEGS_MAX || record.data.len > LEDGER_DATA_BYTES_MAX)
        return false;
    memcpy(record.digest, digest.data, LEDGER_DIGEST_BYTES);
    record.leg_count = (uint32_t)leg_count;
    record.legs = ARENA_NEW_ARRAY(arena, struct ledger_leg, leg_count + 1);
    for (uint32_t i = 0; i < record.leg_count; i++)
        decode_leg(&in, &record, &record.legs[i]);
    if (format >= FORMAT_WITH_USER) {
        record.user = decode_id(&in, true);
        record.redacted = decode_up_to(&in, 1);
    }
    if (format == FORMAT_WITH_FLAGS) decode_flags(&in, &record);
    if (!decoder_finished(&in) || format != format_of(&record) ||
        (record.redacted && record.data.len > 0))
        return false;
    *ret_record = record;
    return true;
}

static uint8_t format_of_end(const struct ledger_end *end) {
    return end->progress.len > 0 ? FORMAT_WITH_PROGRESS : FORMAT;
}

struct slice ledger_end_encode(struct arena *arena, const struct ledger_end *end) {
    struct buf out = {0};
    encode_u8(&out, format_of_end(end));
    encode_u8(&out, (uint8_t)end->kind);
    encode_varint(&out, end->version);
    encode_bytes(&out, end->posting);
    if (end->progress.len > 0) encode_bytes(&out, end->progress);
    return keep_take(arena, &out);
}

bool ledger_end_decode(struct slice value, uint64_t row_version, struct ledger_end *ret_end) {
    struct decoder in = decoder_make(value);
    struct ledger_end end = {0};
    const uint8_t format = decode_u8(&in);
    end.kind = (enum ledger_kind)decode_up_to(&in, LEDGER_EXPIRY);
    end.version = decode_version(&in, row_version);
    end.posting = decode_id(&in, end.kind != LEDGER_POSTING);
    if (format == FORMAT_WITH_PROGRESS) end.progress = decode_bytes(&in);
    const bool is_open = end.kind == LEDGER_PENDING && end.progress.len > 0 && end.posting.len == 0;
    if (!decoder_finished(&in) || format != format_of_end(&end) ||
        (!is_open && end.kind != LEDGER_POSTING && end.kind < LEDGER_VOID))
        return false;
    *ret_end = end;
    return true;
}

/* ---- changes of accounts ---- */

const char *const ledger_changed_names[] = {"opened",  "state", "floor",
                                            "ceiling", "data",  "redacted"};

struct slice ledger_change_encode(struct arena *arena, const struct ledger_change_record *change) {
    struct buf out = {0};
    ASSERT(change->what != 0);
    encode_u8(&out, FORMAT);
    encode_varint(&out, change->version);
    encode_u8(&out, change->what);
    encode_bytes(&out, change->id);
    encode_bytes(&out, change->user);
    encode_bytes(&out, ledger_terms_encode(arena, &change->terms));
    return keep_take(arena, &out);
}

bool ledger_change_decode(struct slice value, uint64_t row_version,
                          struct ledger_change_record *ret_change) {
    struct decoder in = decoder_make(value);
    struct ledger_change_record change = {0};
    if (decode_u8(&in) != FORMAT) return false;
    change.version = decode_version(&in, row_version);
    change.what = decode_up_to(&in, (1U << LEDGER_CHANGED_BITS) - 1);
    change.id = decode_id(&in, true);
    change.user = decode_id(&in, true);
    const struct slice terms = decode_bytes(&in);
    if (!decoder_finished(&in) || change.what == 0 || !ledger_terms_decode(terms, &change.terms))
        return false;
    *ret_change = change;
    return true;
}

/* ---- decisions ---- */

struct slice ledger_decision_hash(struct arena *arena, struct slice subject, struct slice id) {
    struct buf name = {0};
    encode_bytes(&name, subject);
    encode_bytes(&name, id);
    return ledger_hash(arena, keep_take(arena, &name));
}

struct slice ledger_decision_encode(struct arena *arena, const struct ledger_decision *decision) {
    struct buf out = {0};
    encode_u8(&out, FORMAT);
    encode_varint(&out, decision->as_of);
    buf_append(&out, slice_make(decision->digest, LEDGER_DIGEST_BYTES));
    encode_bytes(&out, decision->subject);
    encode_bytes(&out, decision->id);
    encode_u8(&out, (uint8_t)decision->result);
    encode_u8(&out, (uint8_t)decision->decline.cause);
    encode_bytes(&out, decision->decline.account);
    encode_varint(&out, decision->index);
    encode_bytes(&out, decision->text);
    return keep_take(arena, &out);
}

bool ledger_decision_decode(struct slice value, struct ledger_decision *ret_decision) {
    struct decoder in = decoder_make(value);
    struct ledger_decision decision = {0};
    if (decode_u8(&in) != FORMAT) return false;
    decision.as_of = decode_varint(&in);
    const struct slice digest = decode_fixed(&in, LEDGER_DIGEST_BYTES);
    decision.subject = decode_id(&in, true);
    decision.id = decode_id(&in, false);
    decision.result = (enum ledger_result)decode_up_to(&in, LEDGER_INVALID);
    decision.decline.cause = (enum ledger_cause)decode_up_to(&in, LEDGER_CAUSE_LAST);
    decision.decline.account = decode_id(&in, true);
    const uint64_t index = decode_varint(&in);
    decision.text = decode_bytes(&in);
    if (!decoder_finished(&in) || decision.result == 0 || index >= LEDGER_IMPORT_TRANSFERS_MAX ||
        (decision.result == LEDGER_DONE) != (decision.text.len == 0) ||
        (decision.result == LEDGER_DECLINED) != (decision.decline.cause != LEDGER_CAUSE_NONE))
        return false;
    memcpy(decision.digest, digest.data, LEDGER_DIGEST_BYTES);
    decision.index = (uint32_t)index;
    *ret_decision = decision;
    return true;
}

/* ---- entries ---- */

struct ledger_movement ledger_movement_of(enum ledger_kind kind, const struct ledger_leg *leg) {
    const txn_amount debit = leg->amount < 0 ? -leg->amount : 0;
    if (kind == LEDGER_PENDING) return (struct ledger_movement){.held = debit - leg->released};
    if (kind == LEDGER_VOID || kind == LEDGER_EXPIRY)
        return (struct ledger_movement){.held = -debit};
    return (struct ledger_movement){.posted = leg->amount, .held = -leg->released};
}

struct slice ledger_note_encode(struct arena *arena, const struct ledger_note *note) {
    struct buf out = {0};
    buf_append(&out, slice_from_text(ledger_kind_name(note->kind)));
    append_number(&out, note->held);
    buf_append_byte(&out, ' ');
    buf_append(&out, note->transfer);
    return keep_take(arena, &out);
}

bool ledger_note_decode(struct slice text, struct ledger_note *ret_note) {
    struct ledger_note note = {0};
    const unsigned kind =
        find_name(ledger_kind_names, LEDGER_TRANSFER, LEDGER_EXPIRY, take_word(&text));
    if (kind > LEDGER_EXPIRY || !txn_amount_parse(take_word(&text), &note.held) ||
        !ledger_amount_fits(note.held) || !ledger_id_is_valid(text))
        return false;
    note.kind = (enum ledger_kind)kind;
    note.transfer = text;
    *ret_note = note;
    return true;
}
