/* `flotilla elect`: leads for as long as it runs, or shows who leads. */
#include <inttypes.h>

#include "cmd/leases/holder.h"

struct elect_options {
    struct kv_options kv;
    char *ttl;
    bool observe;
};

static bool print_leader(struct kv_session *session, uint64_t token, struct slice value) {
    struct buf out = {0};
    buf_printf(&out, "%" PRIu64 "%s", token, token != 0 ? "\t" : "");
    kv_append_word(&out, value, false);
    buf_append_byte(&out, '\n');
    return kv_print_take(session, &out);
}

static int observe(struct lease_asker *asker, struct slice key) {
    struct holder_sighting sighting = {0};
    uint64_t shown = UINT64_MAX;
    int exit_code = CMD_OK;
    while (!kv_signalled(asker->session)) {
        exit_code = holder_look(asker, key, &sighting);
        if (exit_code != CMD_OK) break;
        if (sighting.token != shown &&
            !print_leader(asker->session, sighting.token, slice_from_buf(&sighting.value)))
            break;
        shown = sighting.token;
        exit_code = holder_await_change(asker, key, &sighting, LIBRARY_FOR_EVER_US);
        if (exit_code != CMD_OK) break;
    }
    buf_done(&sighting.value);
    return exit_code;
}

static int lead(struct holder *holder) {
    struct kv_session *session = holder->asker.session;
    if (!print_leader(session, holder->token, holder->value)) return CMD_FAILED;
    while (!kv_signalled(session)) {
        lease_pause(&holder->asker, HOLDER_LOOK_US);
        if (holder_keep(holder) == CMD_OK) continue;
        const char *why =
            holder->gone ? "the key was deleted or replaced" : "the lease could not be renewed";
        if (holder->was_ended) why = "an operator has ended the key's watch";
        common_complain_text("elect", "%s; stop acting as the leader", why);
        return HOLDER_EXIT_LOST;
    }
    return CMD_OK;
}

static int run(struct kv_session *session, void *target) {
    const struct elect_options *options = target;
    const struct config_list *operands = &options->kv.operands;
    if (options->observe != (operands->count == 1)) {
        common_complain_text("elect", "give either a VALUE to campaign with, or --observe");
        return CMD_USAGE;
    }
    struct buf key = {0};
    if (!kv_bytes(session, "the key", operands->items[0].text, &key)) {
        buf_done(&key);
        return CMD_USAGE;
    }
    struct holder holder = {.asker = lease_asker_make(session, "elect"),
                            .key = slice_from_buf(&key)};
    int exit_code = CMD_OK;
    if (options->observe) {
        exit_code = observe(&holder.asker, holder.key);
    } else {
        holder.value = slice_from_text(operands->items[1].text);
        exit_code = holder_acquire(&holder, options->ttl, true);
        if (exit_code == CMD_OK) exit_code = lead(&holder);
    }
    holder_end(&holder);
    buf_done(&key);
    return exit_code;
}

#define OPTION(...) OPTION_OF(struct elect_options, __VA_ARGS__)

static const struct config_option elect_option_table[] = {
    OPTION("ttl", CONFIG_DURATION, ttl, "10s", "", 0, 0,
           "how long the others wait for a leader that has died"),
    OPTION("observe", CONFIG_BOOL, observe, "false", "", 0, 0,
           "print the leader whenever it changes, and 0 while there is none"),
    KEY_FORM_OPTIONS(struct elect_options, kv),
    KV_CONNECTION(struct elect_options),
};

static const struct config_table elect_table = {
    .command = "elect",
    .synopsis = "Waits until KEY is absent, sets it to VALUE under a lease, and prints a fencing "
                "token and VALUE. A write with the guard 'version KEY TOKEN' succeeds only while "
                "it leads. Resigns when interrupted, and exits with 75 if it loses the lead.",
    .examples = "  flotilla elect scheduler host-a\n"
                "  flotilla elect scheduler --observe\n",
    TABLE_OPTIONS(elect_option_table),
    .operands = "KEY [VALUE]",
    .operands_offset = offsetof(struct elect_options, kv.operands),
    .operands_min = 1,
    .operands_max = 2,
};

static int cmd_elect(const struct command_args *args) {
    struct elect_options options = {0};
    return kv_main(args, &options, &options.kv, run);
}

const struct command command_elect = {.name = "elect",
                                      .help = "become the leader, or see who leads",
                                      .run = cmd_elect,
                                      .table = &elect_table};
