#include "cmd/ledger/legs.h"

#include "clients/c/retry.h"
#include "cmd/ledger/decimal.h"
#include "cmd/ledger/id_text.h"
#include "cmd/ledger/print.h"
#include "cmd/ledger/typed.h"

#define UP_TO "up-to:"

static enum ledger_choice choice_of(struct slice amount) {
    if (slice_equal(amount, SLICE_LITERAL("all"))) return LEDGER_CHOICE_ALL;
    if (slice_equal(amount, SLICE_LITERAL("rest"))) return LEDGER_CHOICE_REST;
    return slice_has_prefix(amount, SLICE_LITERAL(UP_TO)) ? LEDGER_CHOICE_UP_TO
                                                          : LEDGER_CHOICE_FIXED;
}

/* `text` is the whole leg, and `amount` its end. False: it has said what is wrong. */
static bool read_amount(const struct ledger_session *session, const char *text, const char *amount,
                        const struct ledger_terms *terms, struct ledger_leg *leg) {
    txn_amount most = 0;
    leg->choice = choice_of(slice_from_text(amount));
    if (leg->choice == LEDGER_CHOICE_FIXED)
        return ledger_typed_amount(session, text, slice_from_text(amount), terms, &leg->amount);
    if (leg->choice != LEDGER_CHOICE_UP_TO) return true;
    if (!ledger_typed_amount(session, text, slice_from_text(amount + strlen(UP_TO)), terms, &most))
        return false;
    leg->amount = -most;
    if (most > 0) return true;
    common_complain_text(session->command, "%s: give the most that the account pays, above 0",
                         text);
    return false;
}

/* A standby, or a ledger that awaits its import or restore, may lack the accounts of a transfer
 * that was paid. Such a ledger also fails to void an id that nobody has, which any other declines.
 */
static int refuse_account(struct ledger_session *session, const struct ledger_reply *lack) {
    const struct ledger_reply missing = {LEDGER_NOT_FOUND, arena_copy(&session->arena, lack->text)};
    const struct library_request_id unused = library_request_id_new();
    const struct ledger_request probe = {
        .op = LEDGER_VOID_TRANSFER, .id = slice_from_text(unused.text), .is_probe = true};
    const struct ledger_reply *reply = ledger_ask(session, probe);
    return ledger_print_outcome(session, reply->result == LEDGER_DECLINED ? &missing : reply, "",
                                true);
}

/* An account's id may have a = too. */
static int read_leg(struct ledger_session *session, const char *text, bool minor_units,
                    struct ledger_typed_legs *legs) {
    const char *sign = strrchr(text, '=');
    struct ledger_leg *leg = &legs->items[legs->count];
    struct ledger_terms *terms = minor_units ? NULL : &legs->terms[legs->count];
    if (!sign) {
        common_complain_text(session->command,
                             "'%s' is not a leg; write ACCOUNT=AMOUNT, such as ada=-10.00", text);
        return CMD_USAGE;
    }
    leg->account = slice_make(text, (size_t)(sign - text));
    if (terms) {
        const struct ledger_reply *found = ledger_ask_for_account(session, leg->account);
        if (found->result == LEDGER_NOT_FOUND) return refuse_account(session, found);
        if (found->result != LEDGER_DONE) return ledger_print_outcome(session, found, "", true);
        *terms = found->accounts->terms;
    }
    legs->count++;
    return read_amount(session, text, sign + 1, terms, leg) ? CMD_OK : CMD_USAGE;
}

/* The service checks this too, but would name the sum in the smallest unit. */
static bool check_balance(const struct ledger_session *session,
                          const struct ledger_typed_legs *legs) {
    for (uint32_t i = 0; i < legs->count; i++) {
        txn_amount sum = 0;
        struct buf text = {0};
        for (uint32_t other = 0; other < legs->count; other++)
            if (ledger_same_currency(&legs->terms[i], &legs->terms[other]) &&
                __builtin_add_overflow(sum, legs->items[other].amount, &sum))
                return true; /* the service refuses it */
        if (sum == 0) continue;
        buf_printf(&text, "the legs must sum to zero in each currency, but those in %s sum to ",
                   legs->terms[i].currency);
        ledger_decimal_append(&text, sum, legs->terms[i].decimals);
        common_complain(session->command, &text);
        buf_done(&text);
        return false;
    }
    return true;
}

static bool has_choice(const struct config_list *operands) {
    for (size_t i = 2; i < operands->count; i++) {
        const char *sign = strrchr(operands->items[i].text, '=');
        if (sign && choice_of(slice_from_text(sign + 1)) != LEDGER_CHOICE_FIXED) return true;
    }
    return false;
}

/* Without its id, a command would take the first leg for one, and a refund would be whole. Beside
 * fixed legs, an id such as batch=all is valid. */
static bool looks_like_leg(struct slice operand, bool may_choose) {
    const uint8_t *equals = operand.len > 0 ? memrchr(operand.data, '=', operand.len) : NULL;
    if (!equals || equals == operand.data) return false;
    const struct slice amount =
        slice_make(equals + 1, (size_t)(operand.data + operand.len - equals - 1));
    if (may_choose && choice_of(amount) != LEDGER_CHOICE_FIXED) return true;
    bool has_digit = false;
    for (size_t i = 0; i < amount.len; i++) {
        if (amount.data[i] == 0 || !strchr("0123456789+-.,", amount.data[i])) return false;
        has_digit |= amount.data[i] >= '0';
    }
    return has_digit;
}

int ledger_read_legs(struct ledger_session *session, bool minor_units,
                     struct ledger_typed_legs *legs) {
    const struct config_list *operands = &session->options->operands;
    legs->has_choice = has_choice(operands);
    if (looks_like_leg(ledger_operand(session, 1), legs->has_choice)) {
        common_complain_text(session->command, "the id is missing: give it before the legs. An id "
                                               "cannot have the form ACCOUNT=AMOUNT here");
        return CMD_USAGE;
    }
    for (size_t i = 2; i < operands->count; i++) {
        const int exit_code = read_leg(session, operands->items[i].text, minor_units, legs);
        if (exit_code != CMD_OK) return exit_code;
    }
    return minor_units || legs->has_choice || check_balance(session, legs) ? CMD_OK : CMD_USAGE;
}

void ledger_append_booked_legs(struct buf *out, const struct ledger_typed_legs *legs,
                               const struct ledger_record *record) {
    for (uint32_t i = 0; i < legs->count; i++) {
        const struct slice account = legs->items[i].account;
        txn_amount amount = 0;
        for (uint32_t booked = 0; booked < record->leg_count; booked++)
            if (slice_equal(record->legs[booked].account, account))
                amount = record->legs[booked].amount;
        buf_append_byte(out, '\n');
        ledger_append_id(out, account);
        buf_append_byte(out, '=');
        ledger_decimal_append(out, amount, legs->terms[i].decimals);
    }
}
