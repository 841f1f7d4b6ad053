/* `flotilla hold`: reservations that are given back unless they are confirmed in time. */
#include "cmd/kv/write_parts.h"
#include "cmd/leases/subcommand.h"

static int send_parts(struct lease_asker *asker, struct lease_question question,
                      const struct lease_options *options) {
    struct write_parts parts = {0};
    struct buf error = {0}, input = {0};
    int exit_code = CMD_USAGE;
    if (options->parts.count > 0 &&
        write_parts_parse(&options->parts, options->kv.hex, &parts, &error) != STATUS_OK) {
        common_complain(asker->name, &error);
    } else if (!parts.input || kv_read_value(asker->session, "-", &input)) {
        if (parts.input) *parts.input = slice_from_buf(&input);
        question.command = &parts.command;
        exit_code = lease_demand(asker, "hold", question);
    }
    write_parts_done(&parts);
    buf_done(&input);
    buf_done(&error);
    return exit_code == CMD_OK ? lease_print_write(asker, question.id == 0) : exit_code;
}

static int reserve(struct lease_asker *asker, struct lease_question question,
                   const struct lease_options *options) {
    question.op = LEASE_HOLD_RESERVE;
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

static int list(struct lease_asker *asker, struct lease_question question,
                const struct lease_options *options) {
    return lease_print_list(asker, LEASE_HOLD_LIST);
}

#define PART(name, help) \
    OPTION_OF(struct lease_options, name, CONFIG_LIST, parts, "", "", 0, 0, help)

static const struct config_option plain[] = {KV_OPTIONS(struct lease_options)};
static const struct config_option writing[] = {
    PART("add", "'KEY DELTA [min N] [max N] [escrow]': add to a number, within bounds"),
    PART("guard", "a condition that must hold, as for `flotilla write`"),
    PART("put", "'KEY VALUE': set the value"),
    PART("insert", "'KEY VALUE': set the value; refused if the key exists"),
    PART("delete", "'KEY': delete the key"),
    KV_REQUEST_ID(struct lease_options),
    KV_OPTIONS(struct lease_options)};

LEASE_SUBCOMMAND(
    reserve, "hold", "reserve", "take an amount for a time, and print the hold's id",
    .synopsis =
        "Applies a write and prints the id of its hold. Unless the hold is confirmed, each --add "
        "is undone after TTL; other operations stay. Exit codes are those of `flotilla write`.",
    .examples = "  flotilla hold reserve 10m --add 'seats -2 min 0'\n", TABLE_OPTIONS(writing),
    LEASE_OPERAND("TTL"));
LEASE_SUBCOMMAND(
    confirm, "hold", "confirm", "keep the amount for good",
    .synopsis = "Ends a hold without giving its amount back. Any guards and operations are part of "
                "the same transaction. Exits with 1 if the hold has ended or the write is refused.",
    .examples = "  flotilla hold confirm 1f6a03c2d94b7e85 --insert 'ticket/17 paid'\n",
    TABLE_OPTIONS(writing), LEASE_OPERAND("ID"));
LEASE_SUBCOMMAND(
    release, "hold", "release", "give the amount back now",
    .synopsis = "Gives a hold's amount back now, or retries a give-back that was refused. Exits "
                "with 1 if the hold has ended or the give-back is refused.",
    .examples = "  flotilla hold release 1f6a03c2d94b7e85\n", TABLE_OPTIONS(plain),
    LEASE_OPERAND("ID"));
LEASE_SUBCOMMAND(
    list, "hold", "list", "list open holds and refused give-backs",
    .synopsis = "Prints each hold with its remaining time, its give-back, and any refusal.",
    .examples = "  flotilla hold list\n", TABLE_OPTIONS(plain));

static const struct command *const hold_parts[] = {&reserve_command, &confirm_command,
                                                   &release_command, &list_command, NULL};

const struct command command_hold = {
    .name = "hold", .help = "reserve amounts that return unless confirmed", .parts = hold_parts};
