/* What `flotilla get`, `put`, `delete`, `scan` and `write` share: the client of libflotilla
 * (clients/c/retry.h), bytes from the command line and to the terminal, and what the exit code
 * says.
 *
 * A write is sent again under its request id until it is decided, or --timeout-ms is over. Then it
 * is "not done" if every attempt was answered so, else unknown, with the id and how to go on. */
#ifndef FLOTILLA_CMD_KV_H
#define FLOTILLA_CMD_KV_H

#include "program/common.h"
#include "program/key_form.h"
#include "router/router.h"

struct kv_options {
    struct common_options common;
    char *router, *request_id, *idempotency_key, *result, *fingerprint, *scope, *at, *max_age;
    uint64_t timeout_ms;
    bool hex, tuple, escaped, json, stale, follower, same_steps, may_damage_ledgers;
    struct config_list operands;
    enum txn_priority priority;               /* of writes; set by the command */
    const struct router_hold_ends *hold_ends; /* likewise; NULL: none */
    const void *context;                      /* likewise: for its `run` function */
};

/* Entries for the option table of a struct with a member `kv`. */
#define KV_ENTRY(type, name, kind, field, ...) OPTION_OF(type, name, kind, kv.field, __VA_ARGS__)
#define KV_OPTIONS(type)                                                 \
    KV_ENTRY(type, "hex", CONFIG_BOOL, hex, "false", "", 0, 0,           \
             "read and print keys and values in hexadecimal"),           \
        KEY_FORM_OPTIONS(type, kv),                                      \
        KV_ENTRY(type, "json", CONFIG_BOOL, json, "false", "", 0, 0,     \
                 "print JSON lines; binary data appears as <name>_hex"), \
        KV_CONNECTION(type)
#define KV_CONNECTION(type)                                                             \
    CLIENT_ROUTER_OPTION(offsetof(type, kv.router)),                                    \
        KV_ENTRY(type, "timeout-ms", CONFIG_U64, timeout_ms, "10000", "ms", 1, 3600000, \
                 "give up after this long"),                                            \
        SECURITY_OPTIONS(offsetof(type, kv.common.security)),                           \
        LOG_LEVEL_OPTION(offsetof(type, kv.common.log_level), "error", "the lowest level to log")
#define KV_STALE(type)                                                                            \
    KV_ENTRY(type, "stale", CONFIG_BOOL, stale, "false", "", 0, 0,                                \
             "read from any replica, however far behind; works without a quorum"),                \
        KV_ENTRY(type, "max-age", CONFIG_DURATION, max_age, "", "", 0, 0,                         \
                 "with --stale: ask the leader if the replica's data is older than this (500ms, " \
                 "5s, 2m)")
#define KV_FOLLOWER(type)                                                \
    KV_ENTRY(type, "follower", CONFIG_BOOL, follower, "false", "", 0, 0, \
             "read from the nearest replica; sees every acknowledged write all the same")
#define KV_AT(type)                                                                             \
    KV_ENTRY(                                                                                   \
        type, "at", CONFIG_TEXT, at, "", "", 0, 0,                                              \
        "read a consistent snapshot of all ranges at a version, a time (2026-12-26 14:05), an " \
        "age (-5m) or 'now'")
#define KV_REQUEST_ID(type)                                             \
    KV_ENTRY(type, "request-id", CONFIG_TEXT, request_id, "", "", 0, 0, \
             "names this write; a retry must repeat the write exactly; generated if empty")
#define KV_FINGERPRINT_HELP                                                             \
    "with --idempotency-key: a text that describes the request; a repeat with another " \
    "fingerprint is refused"
#define KV_SAME_STEPS_HELP "in place of --fingerprint: a repeat with other steps is refused"
#define KV_IDEMPOTENCY_KEY(type)                                                                  \
    KV_ENTRY(type, "idempotency-key", CONFIG_TEXT, idempotency_key, "", "", 0, 0,                 \
             "in place of --request-id: a repeat gets the first outcome; without --fingerprint, " \
             "a write with other operations is refused"),                                         \
        KV_ENTRY(type, "result", CONFIG_TEXT, result, "", "", 0, 0,                               \
                 "with --idempotency-key: a text that is stored if this run commits, and that "   \
                 "every repeat prints"),                                                          \
        KV_ENTRY(type, "fingerprint", CONFIG_TEXT, fingerprint, "", "", 0, 0,                     \
                 KV_FINGERPRINT_HELP),                                                            \
        KV_ENTRY(type, "same-steps", CONFIG_BOOL, same_steps, "false", "", 0, 0,                  \
                 KV_SAME_STEPS_HELP)
#define KV_SCOPE(type)                                                                           \
    KV_ENTRY(type, "scope", CONFIG_TEXT, scope, "", "", 0, 0,                                    \
             "with --idempotency-key: a key that the write changes, where the outcome is kept; " \
             "faster, but under another scope the idempotency key is new")

#define KV_PRIORITY(type)                                                                       \
    {                                                                                           \
        "priority", CONFIG_CHOICE, offsetof(type, priority), "normal", "low|normal|high", 0, 0, \
            "low, normal or high; the lower priority gives way in a lock conflict"              \
    }

struct kv_session;

/* Loads the options into `target`, whose member is `options`, and runs the command. */
int kv_main(const struct command_args *args, void *target, struct kv_options *options,
            int (*run)(struct kv_session *session, void *target));

const struct kv_options *kv_session_options(const struct kv_session *session);

/* For commands whose own connections wait for a router: tries to connect once, for up to a second.
 * The exit code; unless that is CMD_OK, it has said why. */
int kv_probe_router(const char *command, const char *addresses);

/* ---- bytes ---- */
struct key_form kv_key_form(const struct kv_options *options);
/* A key of the command line as bytes (program/key_form.h). False: said what is wrong. */
bool kv_bytes(const struct kv_session *session, const char *what, const char *text,
              struct buf *ret_bytes);
/* The same for a value, to which only --hex applies. */
bool kv_value_bytes(const struct kv_session *session, const char *text, struct buf *ret_bytes);
/* As open(2), to be polled. It does not wait for the writer of a FIFO, deaf to signals. */
int kv_open_input(const char *path);
/* To the end, or until there are more than `max` bytes. False with errno; EINTR: a signal. */
bool kv_read_up_to(struct kv_session *session, int fd, size_t max, struct buf *bytes);
/* A file to its end, as a value: at most TXN_VALUE_BYTES_MAX. The path "-" is standard input.
 * False: said what is wrong. */
bool kv_read_value(struct kv_session *session, const char *path, struct buf *ret_bytes);
/* As one word of a line: control characters, the backslash and what is no UTF-8 become \xHH. */
void kv_append_word(struct buf *out, struct slice bytes, bool hex);
/* The same for a key, so that the same flags read it. Without a flag, --escaped reads it. */
void kv_append_key(struct buf *out, struct slice key, struct key_form form);
/* To standard output; frees it. False: nobody takes it; the exit code will say so. */
bool kv_print_take(struct kv_session *session, struct buf *text);
void kv_print_json_take(struct kv_session *session, cJSON *object); /* on a line */

/* Like json_add_i64, it is a string where a double would not be exact. */
void kv_add_amount_json(cJSON *parent, const char *name, txn_amount amount);
void kv_add_deadline_json(cJSON *object, uint64_t deadline_ms); /* 0 adds nothing */
void kv_append_delta(struct buf *out, txn_amount delta);        /* with its sign, also a + */

/* ---- requests ---- */
/* The value of a flag as a version, which it is or at which its time begins. Empty is 0, and "now"
 * is RANGE_AT_NOW. False: said what is wrong. */
bool kv_parse_moment(const char *command, const char *flag, const char *text,
                     uint64_t *ret_version);
/* --at as a timestamp, RANGE_AT_NOW, or 0: none. False: said what is wrong. */
bool kv_parse_at(const struct kv_session *session, uint64_t *ret_at);
/* Of a word that KV_PRIORITY has accepted. */
enum txn_priority kv_priority_named(const char *name);
/* Sends a read and waits, up to --timeout-ms; `done` gets the answer if it is one. The exit code:
 * OK, or said why. */
int kv_read(struct kv_session *session, struct router_request *request, router_done_fn *done,
            void *ctx);
/* The same for a scan of up to `row_limit` rows (0: all), page by page. `page` false: no more. */
int kv_scan(struct kv_session *session, struct router_request *request, uint64_t row_limit,
            bool (*page)(void *ctx, const struct router_reply *reply), void *ctx);
/* Prints the present version, and holds it until a signal comes or it is lost. The exit code. */
int kv_hold_snapshot(struct kv_session *session);
/* For commands that tell outcomes in their own words. */
struct library_client *kv_library(struct kv_session *session);
int kv_exit_code(enum router_code code); /* of a failure that has changed nothing */
/* For commands that wait for input: turns the loop, and tells whether a signal has come. */
bool kv_interrupted(struct kv_session *session);
/* For commands that compute for long: the same without a turn, cheap enough for each line. */
bool kv_signalled(const struct kv_session *session);
/* At the end of the input: Ctrl-C ends the program that writes it too, so it may be incomplete. */
bool kv_input_is_cut_off(struct kv_session *session);
/* For commands that hear of more than one answer. */
struct rpc_loop *kv_loop(struct kv_session *session);
/* Runs until kv_answered was called, or the command interrupted. */
void kv_wait(struct kv_session *session);
void kv_answered(struct kv_session *session);
/* The key that --scope names; empty: none. */
struct slice kv_session_scope(const struct kv_session *session);
/* False: --idempotency-key, --fingerprint or --scope is given and empty, which was said. */
bool kv_check_key_flag(const struct command_args *args);
/* The flags of KV_IDEMPOTENCY_KEY, from which it borrows. False: none is given. */
bool kv_once(const struct kv_session *session, struct router_once *ret_once);
/* What a run under an idempotency key tells beyond its outcome; `told` may be NULL. The first
 * appends a line with the result, if there is one. */
void kv_append_result(struct buf *out, const struct router_once_reply *told);
void kv_add_result_json(cJSON *object, const struct router_once_reply *told);
/* How an outcome is attributed: "", " by an earlier attempt", or that "with other steps". */
const char *kv_decided_by(bool replayed, const struct router_once_reply *told);
const char *kv_refusal_text(const struct kv_session *session, enum txn_result result); /* static */
/* Sends a command until it is decided and prints the outcome. Sets the command's request id, unless
 * it has an idempotency key. */
int kv_write(struct kv_session *session, struct txn_command *command);
/* Likewise for a lone put with a ttl, without an idempotency key. */
int kv_put_with_ttl(struct kv_session *session, struct txn_command *put);
/* The id of the lease that such a put gets with --json. A repeat must be the same write. */
int64_t kv_fallback_lease(const char *request_id, const struct txn_op *put);

#endif
