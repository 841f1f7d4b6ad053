#include "cmd/kv/kv.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/hex.h"
#include "clients/c/retry.h"
#include "cmd/commands.h"
#include "cmd/kv/consent.h"
#include "cmd/kv/mismatch.h"
#include "cmd/moment.h"
#include "leases/ending.h"
#include "program/output.h"
#include "program/signals.h"
#include "router/reply_text.h"
#include "txn/refusal_name.h"

#define PROBE_US 1000000u
#define SIGNAL_LOOK_US 1000u
#define INPUT_WAIT_MS 100

struct kv_session {
    const struct config_table *table;
    const struct kv_options *options;
    struct rpc_loop *loop;
    struct library_client *client;
    struct signals *signals;
    struct buf scope; /* of --scope */
    int output_errno; /* of the first write to standard output that failed; 0: none */
    bool answered;    /* ends kv_wait */
};

/* ---- the life of a command ---- */

/* NULL: said why. */
static struct library_client *client_new(const char *command, struct rpc_loop *loop,
                                         const char *addresses) {
    const struct library_route_config config = {.addresses = addresses, .fail_fast = true};
    struct library_client *client = NULL;
    struct buf error = {0};
    if (library_client_new(loop, &config, &error, &client) != STATUS_OK)
        common_complain(command, &error);
    buf_done(&error);
    return client;
}

static void signal_caught(void *ctx, uint32_t number) {
    const struct kv_session *session = ctx;
    library_client_interrupt(session->client);
}

int kv_exit_code(enum router_code code) {
    if (code == ROUTER_INVALID || code == ROUTER_CROSS_RANGE) return CMD_USAGE;
    return code == ROUTER_DENIED ? CMD_DENIED : CMD_UNAVAILABLE;
}

/* An answer that could not be written was not given: a full disk, or a reader that has left
 * (`| head`), who knows it himself. */
static int check_output(const struct kv_session *session, int exit_code) {
    if (session->output_errno == 0) return exit_code;
    if (session->output_errno != EPIPE)
        common_complain_text(session->table->command, "cannot write to standard output: %s",
                             strerror(session->output_errno));
    return exit_code == CMD_OK ? CMD_FAILED : exit_code;
}

int kv_main(const struct command_args *args, void *target, struct kv_options *options,
            int (*run)(struct kv_session *session, void *target)) {
    const struct config_table *table = args->table;
    if (!kv_check_key_flag(args)) return CMD_USAGE;
    int loaded = common_load(table, args, target, &options->common);
    if (loaded != COMMON_GO_ON) return loaded;
    struct kv_session session = {.table = table, .options = options};
    session.loop = security_loop_new();
    session.client = client_new(table->command, session.loop, options->router);
    int exit_code = CMD_USAGE;
    if (session.client &&
        (!options->scope || kv_bytes(&session, "the scope", options->scope, &session.scope))) {
        session.signals = signals_watch(session.loop, signal_caught, &session);
        exit_code = check_output(&session, run(&session, target));
        exit_code = common_allow_for_earlier_runs(table, target, exit_code);
        signals_free(session.signals);
    }
    library_client_free(session.client);
    rpc_loop_free(session.loop);
    buf_done(&session.scope);
    config_free_values(table, target);
    return exit_code;
}

struct slice kv_session_scope(const struct kv_session *session) {
    return slice_from_buf(&session->scope);
}

int kv_probe_router(const char *command, const char *addresses) {
    struct rpc_loop *loop = security_loop_new();
    struct library_client *probe = client_new(command, loop, addresses);
    struct buf why = {0};
    enum router_code code = probe ? library_client_probe(probe, PROBE_US, &why) : ROUTER_INVALID;
    if (why.len > 0) common_complain(command, &why);
    buf_done(&why);
    library_client_free(probe);
    rpc_loop_free(loop);
    return code == ROUTER_OK ? CMD_OK : kv_exit_code(code);
}

struct library_client *kv_library(struct kv_session *session) {
    return session->client;
}

bool kv_interrupted(struct kv_session *session) {
    return !library_client_pause(session->client, SIGNAL_LOOK_US);
}

bool kv_signalled(const struct kv_session *session) {
    return signals_counted(session->signals);
}

bool kv_input_is_cut_off(struct kv_session *session) {
    return signals_came(session->signals);
}

struct rpc_loop *kv_loop(struct kv_session *session) {
    return session->loop;
}

void kv_wait(struct kv_session *session) {
    session->answered = false;
    /* Who is interrupted is done waiting, too. */
    (void)library_client_wait(session->client, &session->answered, LIBRARY_FOR_EVER_US);
}

void kv_answered(struct kv_session *session) {
    session->answered = true;
}

const struct kv_options *kv_session_options(const struct kv_session *session) {
    return session->options;
}

/* ---- bytes ---- */

struct key_form kv_key_form(const struct kv_options *options) {
    return (struct key_form){
        .hex = options->hex, .tuple = options->tuple, .escaped = options->escaped};
}

bool kv_bytes(const struct kv_session *session, const char *what, const char *text,
              struct buf *ret_bytes) {
    return key_form_read(kv_key_form(session->options), session->table->command, what, text,
                         ret_bytes);
}

bool kv_value_bytes(const struct kv_session *session, const char *text, struct buf *ret_bytes) {
    if (session->options->hex)
        return key_form_read((struct key_form){.hex = true}, session->table->command, "the value",
                             text, ret_bytes);
    buf_append(ret_bytes, slice_from_text(text));
    return true;
}

int kv_open_input(const char *path) {
    return open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
}

bool kv_read_up_to(struct kv_session *session, int fd, size_t max, struct buf *bytes) {
    struct pollfd input = {.fd = fd, .events = POLLIN};
    buf_reserve(bytes, max + 1);
    while (bytes->len <= max) {
        if (poll(&input, 1, INPUT_WAIT_MS) == 0) {
            if (!kv_interrupted(session)) continue;
            errno = EINTR;
            return false;
        }
        ssize_t got = read(fd, bytes->data + bytes->len, max + 1 - bytes->len);
        if (got == 0 && kv_input_is_cut_off(session)) {
            errno = EINTR;
            return false;
        }
        if (got <= 0) return got == 0;
        bytes->len += (size_t)got;
    }
    return true;
}

static bool take_value(const struct kv_session *session, const char *name, struct slice text,
                       struct buf *ret_bytes) {
    const char *command = session->table->command;
    if (text.len > TXN_VALUE_BYTES_MAX) {
        common_complain_text(command, "%s has more than %u bytes, the limit for a value", name,
                             TXN_VALUE_BYTES_MAX);
        return false;
    }
    if (!session->options->hex) {
        buf_append(ret_bytes, text);
        return true;
    }
    while (text.len > 0 && isspace(text.data[text.len - 1]))
        text.len--;
    if (hex_parse(text, ret_bytes)) return true;
    common_complain_text(command, "%s is not hexadecimal, which --hex requires", name);
    return false;
}

bool kv_read_value(struct kv_session *session, const char *path, struct buf *ret_bytes) {
    bool is_file = strcmp(path, "-") != 0;
    const char *name = is_file ? path : "standard input";
    int fd = is_file ? kv_open_input(path) : STDIN_FILENO;
    struct buf text = {0};
    bool right = fd >= 0 && kv_read_up_to(session, fd, TXN_VALUE_BYTES_MAX, &text);
    if (!right)
        common_complain_text(session->table->command, "cannot read %s: %m%s", name,
                             errno == EBADF ? "; give the value with `put --value-file`" : "");
    if (is_file && fd >= 0) (void)close(fd); /* only read from */
    right = right && take_value(session, name, slice_from_buf(&text), ret_bytes);
    buf_done(&text);
    return right;
}

static uint8_t is_special(uint8_t byte) {
    return (uint8_t)((byte < 0x20) | (byte >= 0x7f) | (byte == '\\'));
}

#define BLOCK_BYTES 16u

/* A vector type, because GCC at -O3 unrolls a loop over 16 bytes instead of vectorising it. */
static bool block_has_special(const uint8_t *bytes) {
    int8_t block __attribute__((vector_size(BLOCK_BYTES))); /* signed: non-ASCII is negative */
    memcpy(&block, bytes, sizeof(block));
    block = (block < 0x20) | (block == 0x7f) | (block == '\\');
    uint64_t halves[2];
    memcpy(halves, &block, sizeof(halves));
    return (halves[0] | halves[1]) != 0;
}

/* The front part that is ASCII and printed as it is. */
static size_t plain_ascii_len(struct slice bytes) {
    size_t len = 0;
    while (len + BLOCK_BYTES <= bytes.len && !block_has_special(bytes.data + len))
        len += BLOCK_BYTES;
    while (len < bytes.len && !is_special(bytes.data[len]))
        len++;
    return len;
}

void kv_append_word(struct buf *out, struct slice bytes, bool hex) {
    if (hex) {
        hex_append(out, bytes);
        return;
    }
    size_t at = plain_ascii_len(bytes);
    buf_append(out, slice_make(bytes.data, at));
    while (at < bytes.len) {
        uint32_t code_point = 0;
        struct slice rest = slice_make(bytes.data + at, bytes.len - at);
        size_t len = slice_decode_utf8(rest, &code_point);
        bool plain = len > 0 && code_point >= 0x20 && code_point != '\\' &&
                     !(code_point >= 0x7f && code_point < 0xa0);
        if (plain)
            buf_append(out, slice_make(rest.data, len));
        else
            hex_append_escape(out, rest.data[0]);
        at += plain ? len : 1;
    }
}

void kv_append_key(struct buf *out, struct slice key, struct key_form form) {
    if (form.tuple)
        key_form_quote(form, key, out);
    else
        kv_append_word(out, key, form.hex && !form.escaped);
}

bool kv_print_take(struct kv_session *session, struct buf *text) {
    enum output_form form = session->options->json ? OUTPUT_JSON : OUTPUT_LINES;
    bool written = output_data(slice_from_buf(text), form) && fflush(stdout) == 0;
    if (!written && session->output_errno == 0) session->output_errno = errno;
    buf_done(text);
    return written;
}

void kv_print_json_take(struct kv_session *session, cJSON *object) {
    struct buf line = {0};
    json_print_take(&line, object);
    buf_append_byte(&line, '\n');
    (void)kv_print_take(session, &line); /* kv_main tells */
}

void kv_add_amount_json(cJSON *parent, const char *name, txn_amount amount) {
    uint8_t text[TXN_AMOUNT_TEXT_BYTES_MAX + 1] = {0};
    (void)txn_amount_format(amount, text); /* a zero byte ends it */
    if (txn_amount_is_wide(amount))
        json_add_text(parent, name, (const char *)text);
    else
        json_add_i64(parent, name, (int64_t)amount);
}

void kv_add_deadline_json(cJSON *object, uint64_t deadline_ms) {
    if (deadline_ms > 0) json_add_u64(object, "expires_at_ms", deadline_ms);
}

void kv_append_delta(struct buf *out, txn_amount delta) {
    if (delta >= 0) buf_append_byte(out, '+');
    txn_amount_append(out, delta);
}

/* ---- reads ---- */

struct read_ctx {
    struct kv_session *session;
    router_done_fn *done;                                      /* of kv_read */
    bool (*page)(void *ctx, const struct router_reply *reply); /* of kv_scan */
    void *ctx;
    int exit_code;
};

static void complain(const struct kv_session *session, struct slice text) {
    common_complain_text(session->table->command, "%.*s", (int)text.len, (const char *)text.data);
}

/* False: said why. */
static bool is_answer(struct read_ctx *read, const struct router_reply *reply) {
    if (reply->code == ROUTER_OK) return true;
    bool interrupted = library_client_interrupted(read->session->client);
    complain(read->session, interrupted ? SLICE_LITERAL("interrupted") : reply->text);
    read->exit_code = reply->reason == REASON_ENDED ? CMD_FAILED : kv_exit_code(reply->code);
    return false;
}

static void read_done(void *ctx, const struct router_reply *reply) {
    struct read_ctx *read = ctx;
    if (is_answer(read, reply)) read->done(read->ctx, reply);
}

static bool page_done(void *ctx, const struct router_reply *reply) {
    struct read_ctx *read = ctx;
    return is_answer(read, reply) && read->page(read->ctx, reply);
}

enum txn_priority kv_priority_named(const char *name) {
    if (strcmp(name, "low") == 0) return TXN_PRIORITY_LOW;
    return strcmp(name, "high") == 0 ? TXN_PRIORITY_HIGH : TXN_PRIORITY_NORMAL;
}

bool kv_parse_moment(const char *command, const char *flag, const char *text,
                     uint64_t *ret_version) {
    char *end = NULL;
    *ret_version = strcmp(text, "now") == 0 ? RANGE_AT_NOW : 0;
    if (text[0] == 0 || *ret_version == RANGE_AT_NOW) return true;
    *ret_version = strtoull(text, &end, 10);
    if (text[0] != '-' && *end == 0 && *ret_version > 0 && *ret_version < RANGE_AT_NOW) return true;
    struct buf error = {0};
    struct moment moment;
    buf_printf(&error, "%s takes 'now', a version, a time or an age, but ", flag);
    enum status status =
        moment_parse(slice_from_text(text), clock_wall_ms(clock_system()), &error, &moment);
    if (status == STATUS_OK)
        *ret_version = moment.first_ts;
    else
        common_complain(command, &error);
    buf_done(&error);
    return status == STATUS_OK;
}

bool kv_parse_at(const struct kv_session *session, uint64_t *ret_at) {
    if (!kv_parse_moment(session->table->command, "--at", session->options->at, ret_at))
        return false;
    if (*ret_at == 0 || !session->options->stale) return true;
    common_complain_text(session->table->command, "--at and --stale cannot be used together");
    return false;
}

/* --max-age in ms, or 0: none. False: said what is wrong. */
static bool parse_max_age(const struct kv_session *session, uint64_t *ret_ms) {
    static const struct {
        const char *name;
        uint64_t ms;
    } units[] = {{"ms", 1}, {"s", 1000}, {"m", 60000}};
    const char *text = session->options->max_age;
    char *unit;
    *ret_ms = 0;
    if (!text || text[0] == 0) return true;
    uint64_t count = text[0] >= '0' && text[0] <= '9' ? strtoull(text, &unit, 10) : 0;
    for (size_t i = 0; i < sizeof(units) / sizeof(units[0]); i++)
        if (count > 0 && count <= UINT32_MAX && strcmp(unit, units[i].name) == 0)
            *ret_ms = count * units[i].ms;
    if (*ret_ms > 0 && session->options->stale) return true;
    common_complain_text(session->table->command,
                         *ret_ms > 0 ? "--max-age needs --stale"
                                     : "--max-age takes a number and its unit: 500ms, 5s or 2m");
    return false;
}

/* False: said what is wrong. */
static bool set_read_mode(const struct kv_session *session, struct router_request *request) {
    request->follower = session->options->follower;
    if (request->follower && session->options->stale) {
        common_complain_text(session->table->command,
                             "--follower and --stale cannot be used together");
        return false;
    }
    if (request->at > 0)
        request->read_mode = RANGE_READ_AT;
    else
        request->read_mode = session->options->stale ? RANGE_READ_STALE : RANGE_READ_LINEARIZABLE;
    return parse_max_age(session, &request->max_age_ms);
}

int kv_read(struct kv_session *session, struct router_request *request, router_done_fn *done,
            void *ctx) {
    struct read_ctx read = {.session = session, .done = done, .ctx = ctx, .exit_code = CMD_OK};
    if (!set_read_mode(session, request)) return CMD_USAGE;
    library_read(session->client, request, session->options->timeout_ms * 1000, read_done, &read);
    return read.exit_code;
}

int kv_scan(struct kv_session *session, struct router_request *request, uint64_t row_limit,
            bool (*page)(void *ctx, const struct router_reply *reply), void *ctx) {
    struct read_ctx read = {.session = session, .page = page, .ctx = ctx, .exit_code = CMD_OK};
    if (!set_read_mode(session, request)) return CMD_USAGE;
    const struct library_scan scan = {.request = *request,
                                      .row_limit = row_limit,
                                      .timeout_us = session->options->timeout_ms * 1000,
                                      .page = page_done,
                                      .ctx = &read};
    library_scan(session->client, &scan);
    return read.exit_code;
}

/* ---- writes ---- */

struct write_ctx {
    struct kv_session *session;
    struct txn_command *command;
    const char *id; /* the request id, or the idempotency key */
    bool keyed;
    const struct router_once_reply *told; /* of the answer; NULL: nothing */
    struct slice hold_key;                /* likewise: of a hold's step or give-back that refused */
    struct slice refusal;                 /* likewise: why it was refused */
    int exit_code;
    bool met_standby;
    bool hides_id; /* its line is that of a put under a lease, since scripts read either */
};

static const char *id_noun(const struct write_ctx *write) {
    return write->keyed ? "idempotency key" : "request id";
}

static const char *id_flag(const struct write_ctx *write) {
    return write->keyed ? "--idempotency-key" : "--request-id";
}

/* The first run's index and sums say nothing of the keys of other steps. */
static bool has_own_steps(const struct write_ctx *write) {
    return !write->told || !write->told->steps_differed;
}

static struct slice refused_key(const struct write_ctx *write, const struct txn_outcome *outcome) {
    if (write->hold_key.len > 0) return write->hold_key;
    return has_own_steps(write) ? library_refused_key(write->command, outcome) : SLICE_EMPTY;
}

/* What `flotilla txn --status` asks for, or a repeat. Only a repeat settles a write that ends
 * holds, since they may move its anchor. */
static void add_identity(cJSON *object, const struct write_ctx *write) {
    json_add_text(object, write->keyed ? "idempotency_key" : "request_id", write->id);
    if (write->session->options->scope)
        json_add_bytes(object, "scope", kv_session_scope(write->session),
                       write->session->options->hex);
    if (write->keyed || write->session->options->hold_ends) return;
    json_add_bytes(object, "anchor", txn_command_anchor(write->command),
                   write->session->options->hex);
}

static void print_outcome_json(const struct write_ctx *write, const struct txn_outcome *outcome) {
    cJSON *object = json_object();
    bool done = outcome->result == TXN_DONE;
    json_add_text(object, "outcome", done ? "done" : "refused");
    if (done) {
        json_add_u64(object, "version", outcome->commit_ts);
        cJSON *numbers = json_add_array(object, "numbers");
        for (uint32_t i = 0; i < outcome->number_count; i++)
            kv_add_amount_json(numbers, NULL, outcome->numbers[i]);
    } else {
        json_add_text(object, "refusal", txn_refusal_name(outcome->result));
        json_add_bytes(object, "text", write->refusal, false);
        json_add_u64(object, "index", outcome->index);
        json_add_bytes(object, "key", refused_key(write, outcome), write->session->options->hex);
        if (outcome->result == TXN_REFUSED_BOUND)
            kv_add_amount_json(object, "number", outcome->number);
    }
    json_add_bool(object, "replayed", outcome->replayed);
    if (write->keyed) kv_add_result_json(object, write->told);
    add_identity(object, write);
    kv_print_json_take(write->session, object);
}

/* The resulting numbers, a line each: they are in the order of the operations. */
static void append_numbers(struct buf *out, const struct write_ctx *write,
                           const struct txn_outcome *outcome) {
    const struct txn_command *command = write->command;
    uint32_t at = 0;
    for (uint32_t i = 0; i < command->op_count && at < outcome->number_count; i++) {
        if (!txn_op_has_result(&command->ops[i])) continue;
        kv_append_key(out, command->ops[i].key, kv_key_form(write->session->options));
        buf_append_byte(out, '\t');
        txn_amount_append(out, outcome->numbers[at++]);
        buf_append_byte(out, '\n');
    }
}

static void print_outcome(const struct write_ctx *write, const struct txn_outcome *outcome) {
    struct buf out = {0};
    const char *before = kv_decided_by(outcome->replayed, write->told);
    if (outcome->result == TXN_DONE) {
        if (has_own_steps(write)) append_numbers(&out, write, outcome);
        kv_append_result(&out, write->told);
        buf_printf(&out, "done%s: version %" PRIu64, before, outcome->commit_ts);
        if (!write->hides_id) {
            buf_printf(&out, ", %s ", id_noun(write));
            output_append_id(&out, write->id);
        }
        buf_append_byte(&out, '\n');
        (void)kv_print_take(write->session, &out); /* kv_main tells */
        return;
    }
    struct slice key = refused_key(write, outcome);
    /* The request that has used the id before may be done. */
    bool reused =
        outcome->result == TXN_REFUSED_REQUEST_ID_REUSED || outcome->result == TXN_REFUSED_MISMATCH;
    buf_printf(&out, "refused%s, %s: ", before,
               reused ? "this attempt changed nothing" : "nothing was changed");
    if (write->hold_key.len > 0 ||
        (key.len == 0 && write->session->options->hold_ends &&
         lease_refusal_is_of_op(outcome->result) && has_own_steps(write)))
        buf_printf(&out, "a step or give-back of a hold (see `flotilla hold show`): ");
    if (key.len > 0) {
        kv_append_key(&out, key, kv_key_form(write->session->options));
        buf_printf(&out, ": ");
    }
    buf_append(&out, write->refusal);
    if (outcome->result == TXN_REFUSED_BOUND) {
        buf_printf(&out, " (it holds ");
        txn_amount_append(&out, outcome->number);
        buf_printf(&out, ")");
    }
    buf_printf(&out, "; %s %s", id_noun(write), write->id);
    complain(write->session, slice_from_buf(&out));
    if (reused) complain(write->session, SLICE_LITERAL(KV_ADVICE_ON_MISMATCH));
    buf_done(&out);
}

static int say_decided(const struct write_ctx *write, const struct txn_outcome *outcome) {
    if (write->session->options->json)
        print_outcome_json(write, outcome);
    else
        print_outcome(write, outcome);
    if (outcome->result != TXN_DONE) return CMD_FAILED;
    if (write->session->output_errno == 0) return CMD_OK;
    common_complain_text(write->session->table->command,
                         "done, but the result could not be printed. Run the same command again "
                         "with %s %s to get it; it is never done twice",
                         id_flag(write), write->id);
    return CMD_UNKNOWN; /* CMD_FAILED would say "refused" */
}

static int say_undecided(const struct write_ctx *write, enum router_code code, const char *why) {
    struct kv_session *session = write->session;
    /* An id that was given is that of an earlier attempt, as far as anybody here knows. */
    bool unknown = code == ROUTER_UNKNOWN || session->options->request_id[0] ||
                   (write->keyed && (code != ROUTER_INVALID || write->met_standby));
    if (session->options->json) {
        cJSON *object = json_object();
        json_add_text(object, "outcome", unknown ? "unknown" : "not-done");
        if (code == ROUTER_DENIED) json_add_bool(object, "denied", true);
        if (write->met_standby) json_add_bool(object, "standby", true);
        json_add_text(object, "text", why);
        add_identity(object, write);
        kv_print_json_take(write->session, object);
    }
    if (unknown) {
        const bool is_final = write->met_standby || code == ROUTER_DENIED ||
                              (code == ROUTER_INVALID && !write->met_standby);
        common_complain_text(
            session->table->command,
            "unknown whether %s: %s. %s the same command again with %s "
            "%s to find out; it is never done twice",
            code == ROUTER_UNKNOWN ? "it was done" : "an earlier run did it; this one did not", why,
            is_final ? "Correct that, and run" : "Run", id_flag(write), write->id);
        return CMD_UNKNOWN;
    }
    common_complain_text(session->table->command, "not done: %s", why);
    return kv_exit_code(code);
}

static void write_done(void *ctx, const struct router_reply *reply) {
    struct write_ctx *write = ctx;
    write->met_standby = reply->reason == REASON_STANDBY;
    if (reply->code == ROUTER_OK) {
        write->told = reply->once;
        write->hold_key = reply->hold_key;
        write->refusal =
            reply->outcome->result == TXN_REFUSED_MISMATCH
                ? router_refusal_text(reply)
                : slice_from_text(kv_refusal_text(write->session, reply->outcome->result));
        write->exit_code = say_decided(write, reply->outcome);
        return;
    }
    struct buf why = buf_from_slice(reply->text);
    write->exit_code = say_undecided(write, reply->code, buf_text(&why));
    buf_done(&why);
}

static void say_asks_again(void *ctx) {
    const struct write_ctx *write = ctx;
    output_message("no answer yet; asking again with %s %s", id_noun(write), write->id);
}

int64_t kv_fallback_lease(const char *request_id, const struct txn_op *put) {
    const uint64_t bits =
        checksum64_seeded(slice_from_text(request_id), checksum64_seeded(put->key, put->ttl_ms));
    return (int64_t)(bits >> 1 | 1);
}

static int send_write(struct kv_session *session, struct txn_command *command, bool has_fallback) {
    const struct library_request_id fresh = library_request_id_new();
    const char *given = session->options->request_id;
    struct router_once once;
    struct write_ctx write = {.session = session,
                              .command = command,
                              .keyed = kv_once(session, &once),
                              .hides_id = has_fallback};
    kv_consent_if_given(session, command);
    write.id = given[0] ? given : fresh.text;
    command->request_id = slice_from_text(write.keyed ? given : write.id);
    if (write.keyed) write.id = session->options->idempotency_key;
    struct buf problem = {0};
    enum status status = STATUS_OK;
    if (write.keyed)
        status = router_once_check(&once, command, &problem);
    else if (!session->options->hold_ends || command->guard_count + command->op_count > 0)
        status = txn_command_check(command, &problem);
    if (status != STATUS_OK) {
        complain(session, slice_from_buf(&problem));
        buf_done(&problem);
        return CMD_USAGE;
    }
    const struct library_write attempts = {
        .command = command,
        .once = write.keyed ? &once : NULL,
        .hold_ends = session->options->hold_ends,
        .priority = session->options->priority,
        .fallback_lease = has_fallback ? kv_fallback_lease(write.id, command->ops) : 0,
        .timeout_us = session->options->timeout_ms * 1000,
        .done = write_done,
        .asks_again = say_asks_again,
        .ctx = &write};
    library_write(session->client, &attempts);
    return write.exit_code;
}

int kv_write(struct kv_session *session, struct txn_command *command) {
    return send_write(session, command, false);
}

int kv_put_with_ttl(struct kv_session *session, struct txn_command *put) {
    return send_write(session, put, true);
}
