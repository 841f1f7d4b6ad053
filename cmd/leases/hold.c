/* `flotilla hold`: reservations that are given back unless they are confirmed in time. */
#include <inttypes.h>

#include "cmd/kv/consent.h"
#include "cmd/kv/write_parts.h"
#include "cmd/leases/subcommand.h"

/* What the flags of `reserve` and `confirm` say. */
struct hold_flags {
    struct arena arena;
    struct config_list write; /* those of `flotilla write` */
    struct txn_op steps[LEASE_HOLD_STEPS_MAX], on_release[LEASE_HOLD_STEPS_MAX],
        on_lapse[LEASE_HOLD_STEPS_MAX];
    struct lease_amount keep[LEASE_HOLD_ADDS_MAX], step_amounts[LEASE_HOLD_ADDS_MAX];
    struct key_form form;
    struct buf error;
};

/* `statement` is one as for `flotilla txn`. */
static bool parse_op(struct hold_flags *flags, struct config_list_item statement,
                     struct txn_op *ret_op) {
    struct write_parts parts;
    bool sound =
        write_parts_parse_statement(&statement, flags->form, &parts, &flags->error) == STATUS_OK;
    if (sound && parts.input) {
        buf_printf(&flags->error, "the value of a step cannot come from standard input");
        sound = false;
    }
    if (sound) {
        *ret_op = parts.command.ops[0];
        ret_op->key = arena_copy(&flags->arena, ret_op->key);
        ret_op->value = arena_copy(&flags->arena, ret_op->value);
    }
    write_parts_done(&parts);
    return sound;
}

static bool parse_step(struct hold_flags *flags, const struct config_list_item *item,
                       struct txn_op *steps, uint32_t *count) {
    char *text = item->text;
    struct slice verb = slice_make(text, strcspn(text, " \t"));
    if (*count == LEASE_HOLD_STEPS_MAX) {
        buf_printf(&flags->error, "a hold has up to %u steps", LEASE_HOLD_STEPS_MAX);
        return false;
    }
    const char *name = txn_op_traits(write_parts_kind(verb))->name;
    if (!name) {
        buf_printf(&flags->error, "--%s '%s': begin with add, put, insert or delete", item->option,
                   text);
        return false;
    }
    char *rest = text + verb.len + strspn(text + verb.len, " \t");
    return parse_op(flags, (struct config_list_item){.option = name, .text = rest},
                    &steps[(*count)++]);
}

static bool parse_amount(struct hold_flags *flags, const struct config_list_item *item,
                         struct lease_amount *items, uint32_t *count) {
    struct txn_op add;
    if (*count == LEASE_HOLD_ADDS_MAX) {
        buf_printf(&flags->error, "a hold has up to %u adds", LEASE_HOLD_ADDS_MAX);
        return false;
    }
    if (parse_op(flags, (struct config_list_item){.option = "add", .text = item->text}, &add) &&
        add.minimum == txn_add_least(&add) && add.maximum == txn_add_most(&add) && !add.escrow &&
        !add.journal && !add.must_exist && !add.give_back_if_exists) {
        items[(*count)++] = (struct lease_amount){add.key, add.delta};
        return true;
    }
    buf_clear(&flags->error);
    buf_printf(&flags->error, "--%s '%s': write --%s 'KEY DELTA', or 'KEY DELTA wide'",
               item->option, item->text, item->option);
    return false;
}

static bool parse_keep_amount(struct hold_flags *flags, const char *text,
                              struct lease_question *question) {
    bool first = !question->keeps_amount;
    question->keeps_amount = true;
    if (first && txn_amount_parse(slice_from_text(text), &question->keep_amount)) return true;
    buf_printf(&flags->error, "--keep-amount '%s': give it once, with a whole number such as 60",
               text);
    return false;
}

static bool parse_flags(struct hold_flags *flags, const struct config_list *given,
                        struct lease_question *question) {
    bool sound = true;
    flags->write.items = ARENA_NEW_ARRAY(&flags->arena, struct config_list_item, given->count);
    question->steps = flags->steps;
    question->on_release.ops = flags->on_release;
    question->on_lapse.ops = flags->on_lapse;
    question->keep.items = flags->keep;
    question->step_amounts.items = flags->step_amounts;
    for (size_t i = 0; sound && i < given->count; i++) {
        const struct config_list_item *item = &given->items[i];
        if (strcmp(item->option, "on-confirm") == 0)
            sound = parse_step(flags, item, flags->steps, &question->step_count);
        else if (strcmp(item->option, "on-release") == 0)
            sound = parse_step(flags, item, flags->on_release, &question->on_release.count);
        else if (strcmp(item->option, "on-lapse") == 0)
            sound = parse_step(flags, item, flags->on_lapse, &question->on_lapse.count);
        else if (strcmp(item->option, "keep-amount") == 0)
            sound = parse_keep_amount(flags, item->text, question);
        else if (strcmp(item->option, "keep") == 0)
            sound = parse_amount(flags, item, flags->keep, &question->keep.count);
        else if (strcmp(item->option, "step-amount") == 0)
            sound = parse_amount(flags, item, flags->step_amounts, &question->step_amounts.count);
        else
            flags->write.items[flags->write.count++] = *item;
    }
    if (sound && question->step_amounts.count > 0 && question->keep.count == 0) {
        buf_printf(&flags->error, "--step-amount needs a --keep 'KEY DELTA' for each reserved add");
        return false;
    }
    return sound;
}

static int refuse_lost_hold(struct lease_asker *asker) {
    const struct kv_lease_answer *answer = asker->answer;
    struct router_once once;
    if (kv_session_options(asker->session)->json) lease_print_lost_hold(asker);
    common_complain_text(asker->name,
                         "nothing is reserved: an earlier attempt has made the hold %016" PRIx64
                         ", which %s. To reserve again, use a new %s",
                         (uint64_t)answer->lease.id, kv_hold_loss(answer->state),
                         kv_once(asker->session, &once) ? "--idempotency-key" : "--request-id");
    return CMD_FAILED;
}

/* Standard output has the id alone, for scripts. */
static void tell_of_first_run(const struct lease_asker *asker) {
    const struct router_once_reply *first = &asker->answer->once;
    if (asker->answer->state == LEASE_HOLD_CONFIRMED)
        common_complain_text(asker->name, "an earlier attempt has made this hold, which %s",
                             kv_hold_absence(LEASE_HOLD_CONFIRMED));
    if (first->steps_differed)
        common_complain_text(asker->name,
                             "an earlier attempt with other steps has made this hold; this one "
                             "reserved nothing");
    if (first->result.len == 0) return;
    struct buf text = {0};
    buf_printf(&text, "result: ");
    kv_append_word(&text, first->result, false);
    common_complain(asker->name, &text);
    buf_done(&text);
}

static int send_parts(struct lease_asker *asker, struct lease_question question,
                      const struct lease_options *options) {
    struct hold_flags flags = {.form = kv_key_form(&options->kv)};
    struct write_parts parts = {0};
    struct buf input = {0};
    int exit_code = CMD_USAGE;
    const bool sound =
        parse_flags(&flags, &options->parts, &question) &&
        (flags.write.count == 0 ||
         write_parts_parse(&flags.write, flags.form, &parts, &flags.error) == STATUS_OK);
    if (!sound) {
        common_complain(asker->name, &flags.error);
    } else if (!parts.input || kv_read_value(asker->session, "-", &input)) {
        if (parts.input) *parts.input = slice_from_buf(&input);
        question.command = &parts.command;
        exit_code = lease_demand(asker, "hold", question);
        if (exit_code == CMD_USAGE && question.keep.count > 0)
            common_complain_text(asker->name,
                                 "give a --keep for each --add of the reservation, with its sign, "
                                 "and a --step-amount for each add of --on-confirm");
    }
    write_parts_done(&parts);
    buf_done(&input);
    buf_done(&flags.error);
    arena_done(&flags.arena);
    if (exit_code != CMD_OK) return exit_code;
    if (question.op == LEASE_HOLD_RESERVE && kv_hold_is_lost(asker->answer->state))
        return refuse_lost_hold(asker);
    if (question.op == LEASE_HOLD_RESERVE && !options->kv.json) tell_of_first_run(asker);
    return lease_print_write(asker, question.id == 0);
}

static int reserve(struct lease_asker *asker, struct lease_question question,
                   const struct lease_options *options) {
    question.op = LEASE_HOLD_RESERVE;
    question.give_back_ignores_bounds = options->give_back_ignores_bounds;
    return send_parts(asker, question, options);
}

static int confirm(struct lease_asker *asker, struct lease_question question,
                   const struct lease_options *options) {
    question.op = LEASE_HOLD_CONFIRM;
    return send_parts(asker, question, options);
}

static int release(struct lease_asker *asker, struct lease_question question,
                   const struct lease_options *options) {
    question.op = LEASE_HOLD_RELEASE;
    int exit_code = lease_demand(asker, "hold", question);
    return exit_code == CMD_OK ? lease_print_write(asker, false) : exit_code;
}

static int extend(struct lease_asker *asker, struct lease_question question,
                  const struct lease_options *options) {
    question.op = LEASE_HOLD_EXTEND;
    if (!lease_parse_ttl(asker, options->kv.operands.items[1].text, &question.ttl_ms))
        return CMD_USAGE;
    int exit_code = lease_demand(asker, "hold", question);
    if (exit_code == CMD_OK) lease_print(asker, &asker->answer->lease);
    return exit_code;
}

static int show(struct lease_asker *asker, struct lease_question question,
                const struct lease_options *options) {
    question.op = LEASE_HOLD_GET;
    int exit_code = lease_ask(asker, question);
    if (exit_code == CMD_OK) exit_code = lease_print_hold(asker);
    return exit_code == CMD_OK && asker->answer->result != LEASE_DONE ? CMD_FAILED : exit_code;
}

static int list(struct lease_asker *asker, struct lease_question question,
                const struct lease_options *options) {
    const struct config_list *keys = &options->parts;
    if (keys->count > 1 || (keys->count == 1 && keys->items[0].text[0] == 0)) {
        common_complain_text(asker->name, "give --key once and with a key, or leave it out");
        return CMD_USAGE;
    }
    struct buf key = {0};
    int exit_code = CMD_USAGE;
    if (keys->count == 0 || kv_bytes(asker->session, "--key", keys->items[0].text, &key)) {
        question.op = LEASE_HOLD_LIST;
        question.key = slice_from_buf(&key);
        exit_code = lease_print_list(asker, question);
    }
    buf_done(&key);
    return exit_code;
}

#define PART(name, help) \
    OPTION_OF(struct lease_options, name, CONFIG_LIST, parts, "", "", 0, 0, help)

#define WRITE_PARTS \
    PART("guard", "a condition that must hold, as for `flotilla write`"), WRITE_PARTS_FLAGS(PART)

static const struct config_option plain[] = {KV_OPTIONS(struct lease_options)};
static const struct config_option listing[] = {
    PART("key", "only the holds that give back to this key, or have a step on it"),
    KV_OPTIONS(struct lease_options)};
static const struct config_option reserving[] = {
    WRITE_PARTS,
    PART("on-confirm", "'add|put|insert|delete KEY ...': a step that only the confirmation does"),
    PART("on-release", "a step that only a release does; if one such step is refused, the amounts "
                       "return without any"),
    PART("on-lapse", "like --on-release, but for a hold that lapses"),
    OPTION_OF(struct lease_options, "give-back-ignores-bounds", CONFIG_BOOL,
              give_back_ignores_bounds, "false", "", 0, 0,
              "let the amounts return even beyond a min or max, so that the hold always ends"),
    KV_REQUEST_ID(struct lease_options),
    KV_IDEMPOTENCY_KEY(struct lease_options),
    KV_CONSENT(struct lease_options),
    KV_OPTIONS(struct lease_options)};
static const struct config_option confirming[] = {
    WRITE_PARTS,
    PART("keep-amount", "keep only this much of a hold whose adds and steps all move one amount"),
    PART("keep", "'KEY DELTA': keep only this part of a reserved add; give one for each"),
    PART("step-amount", "'KEY DELTA': with --keep, the part of an add among the hold's steps"),
    KV_REQUEST_ID(struct lease_options),
    KV_IDEMPOTENCY_KEY(struct lease_options),
    KV_CONSENT(struct lease_options),
    KV_OPTIONS(struct lease_options)};

LEASE_SUBCOMMAND(
    reserve, "hold", "reserve", "take an amount for a time, and print the hold's id",
    .synopsis =
        "Applies a write and prints the id of its hold. Unless the hold is confirmed, each --add "
        "is undone after TTL; other operations stay. With give-back-if-exists, an add is not "
        "undone if its key has been deleted. Exit codes are those of `flotilla write`; a repeat "
        "whose "
        "hold has lapsed or was released exits with 1.",
    .examples = "  flotilla hold reserve 10m --add 'seats -2 min 0'\n"
                "  flotilla hold reserve 1h --add 'ada -100 min 0' --on-confirm 'add bob +100'\n",
    TABLE_OPTIONS(reserving), LEASE_OPERAND("TTL"));
LEASE_SUBCOMMAND(confirm, "hold", "confirm", "keep the amount for good",
                 .synopsis = "Ends a hold and keeps its amount, or with --keep-amount or --keep a "
                             "part of it. The hold's steps, "
                             "and any guards and operations, are part of the same transaction. "
                             "Exits with 1 if the hold has ended or the write is refused.",
                 .examples = "  flotilla hold confirm 1f6a03c2d94b7e85 --insert 'ticket/17 paid'\n"
                             "  flotilla hold confirm 1f6a03c2d94b7e85 --keep-amount 60\n",
                 TABLE_OPTIONS(confirming), LEASE_OPERAND("ID"));
LEASE_SUBCOMMAND(
    release, "hold", "release", "give the amount back now",
    .synopsis = "Gives a hold's amount back now, or retries a give-back that was refused. Exits "
                "with 1 if the hold has ended or the give-back is refused.",
    .examples = "  flotilla hold release 1f6a03c2d94b7e85\n", TABLE_OPTIONS(plain),
    LEASE_OPERAND("ID"));
LEASE_SUBCOMMAND(
    extend, "hold", "extend", "give a hold more time",
    .synopsis = "Makes a hold last for at least TTL from now. Exits with 1 if it has ended.",
    .examples = "  flotilla hold extend 1f6a03c2d94b7e85 30m\n", TABLE_OPTIONS(plain),
    .operands = "ID TTL", .operands_offset = offsetof(struct lease_options, kv.operands),
    .operands_min = 2, .operands_max = 2);
LEASE_SUBCOMMAND(
    show, "hold", "show", "print the state of a hold",
    .synopsis = "Prints open, confirmed, released, lapsed or give_back_refused. Until a hold has "
                "ended, its time, its give-back and its steps follow. Prints unknown and exits "
                "with 1 if it never existed or its end is not on record.",
    .examples = "  flotilla hold show 1f6a03c2d94b7e85\n", TABLE_OPTIONS(plain),
    LEASE_OPERAND("ID"));
LEASE_SUBCOMMAND(list, "hold", "list", "list open holds and refused give-backs",
                 .synopsis = "Prints each hold with its remaining time, its give-back, and any "
                             "refusal. Without `admin` on the cluster you see only your own holds, "
                             "and a note on standard error says if there are others.",
                 .examples = "  flotilla hold list\n"
                             "  flotilla hold list --key acct/ada\n",
                 TABLE_OPTIONS(listing));

static const struct command *const hold_parts[] = {&reserve_command,
                                                   &confirm_command,
                                                   &release_command,
                                                   &extend_command,
                                                   &show_command,
                                                   &list_command,
                                                   NULL};

const struct command command_hold = {
    .name = "hold", .help = "reserve amounts that return unless confirmed", .parts = hold_parts};
