/* `flotilla admin user … | role … | audit …`. Placement checks the changes and makes the answers. A
 * new password is hashed here, and only its verifier is sent. */
#include <inttypes.h>
#include <stdio.h>

#include "base/access/access_grant.h"
#include "base/access/access_limits.h"
#include "base/assert.h"
#include "base/hex.h"
#include "cmd/admin/admin.h"
#include "cmd/admin/admin_ask.h"
#include "cmd/admin/replacement.h"
#include "cmd/commands.h"
#include "cmd/kv/kv.h"
#include "placement/state/fingerprint.h"
#include "program/common.h"
#include "program/password.h"
#include "rpc/security/login/password.h"

struct user_options {
    struct common_options common;
    char *placement, *new_password_file;
    uint64_t timeout_ms;
    struct access_limits limits;
    bool has_requests_limit, has_bytes_limit; /* the option is given, be it as 0 */
    struct admin_replacing_options replacing;
    struct key_form form;
    bool json, none, force;
    struct config_list operands;
};

#define OPTION(name, kind, field, fallback, help) \
    OPTION_OF(struct user_options, name, kind, field, fallback, "", 0, 0, help)
#define SHARED                                                                                \
    ADMIN_JSON(struct user_options),                                                          \
        OPTION_OF(struct user_options, "timeout-ms", CONFIG_U64, timeout_ms, "5000", "ms", 1, \
                  600000, "how long to wait for each answer from placement"),                 \
        ADMIN_PLACEMENT(struct user_options), COMMON_OPTIONS(struct user_options)

static const struct config_option plain_options[] = {SHARED};
#define FORCE(help)                                                                      \
    OPTION_OF(struct user_options, "force", CONFIG_BOOL, force, "false", "", 0, 0, help, \
              .flag_only = true)
static const struct config_option add_options[] = {
    FORCE("take a removed user's name, although that user's certificates then log in as this one "
          "unless they are revoked"),
    SHARED};
static const struct config_option remove_options[] = {
    FORCE("free the name, also of a user who is already removed, although the certificates then "
          "log in as a later user of that name unless they are revoked"),
    SHARED};
static const struct config_option grant_options[] = {
    OPTION("hex", CONFIG_BOOL, form.hex, "false", "PREFIX is hexadecimal"),
    KEY_FORM_OPTIONS(struct user_options, form), SHARED};
static const struct config_option prefix_list_options[] = {
    KEY_FORM_TUPLE(struct user_options, form), SHARED};
static const struct config_option password_options[] = {
    OPTION("new-password-file", CONFIG_PATH, new_password_file, "",
           "read the new password from the first line of this file instead of the terminal"),
    OPTION("none", CONFIG_BOOL, none, "false", "remove the password"), SHARED};
static const struct config_option limit_options[] = {
    OPTION_OF(struct user_options, "requests-per-s", CONFIG_U64, limits.requests_per_s, "0", "", 0,
              1000000000, "most requests per second at each server; 0: no limit"),
    OPTION_OF(struct user_options, "bytes-per-s", CONFIG_U64, limits.bytes_per_s, "0", "bytes/s", 0,
              UINT64_C(1) << 40,
              "most bytes written and read per second at each server; 0: no limit"),
    ADMIN_KEEP(struct user_options, "change only the limit that you name, and keep the other"),
    ADMIN_YES(struct user_options), SHARED};

static void note_given(void *target, const char *name, bool on_command_line) {
    struct user_options *options = target;
    options->has_requests_limit |= strcmp(name, "requests-per-s") == 0;
    options->has_bytes_limit |= strcmp(name, "bytes-per-s") == 0;
}

/* A request, and what its slices point to. */
struct session {
    const char *command;
    struct user_options options;
    struct placement_admin_request request;
    struct access_verifier verifier;
    struct buf prefix, error;
};

static const char *operand(const struct session *session, size_t idx) {
    const struct config_list *operands = &session->options.operands;
    return idx < operands->count ? operands->items[idx].text : "";
}

/* 0: a name in the list is none. */
static uint32_t parse_permissions(const char *list) {
    for (uint32_t permissions = 0;;) {
        struct slice name = slice_make(list, strcspn(list, ","));
        uint32_t bit = ACCESS_LEDGER_FORCE;
        while (bit && !slice_equal(name, slice_from_text(access_permission_name(bit))))
            bit >>= 1;
        if (!bit) return 0;
        permissions |= bit;
        if (!list[name.len]) return permissions;
        list += name.len + 1;
    }
}

/* These leave what is wrong in `session->error`. */
static void read_prefix(struct session *session, size_t idx) {
    struct access_change *change = &session->request.access;
    if (key_form_take(session->options.form, "PREFIX", operand(session, idx), &session->prefix,
                      &session->error))
        change->prefix = slice_from_buf(&session->prefix);
}

static void read_grant(struct session *session) {
    struct access_change *change = &session->request.access;
    change->permissions = parse_permissions(operand(session, 1));
    if (!change->permissions)
        buf_printf(&session->error, "PERMISSIONS is a list of read, write, append, ledger, "
                                    "ledger-force, ledger-admin, admin, backup and monitor, "
                                    "such as read,write");
    else
        read_prefix(session, 2);
    if (change->kind == ACCESS_ROLE_GRANT &&
        key_form_is_tuple(session->options.form, change->prefix))
        change->permissions |= ACCESS_OF_TUPLE;
}

static void read_new_password(struct session *session) {
    const char *file = session->options.new_password_file, *option = "--new-password-file";
    struct secret password = {0}, again = {0};
    if (password_read(file, option, "New password: ", &session->error, &password, NULL) ||
        (!file[0] && password_read(file, option, "Again: ", &session->error, &again, NULL)))
        goto out;
    if (!file[0] && !slice_equal(slice_from_secret(&password), slice_from_secret(&again))) {
        buf_printf(&session->error, "the two passwords differ: try again");
    } else if (password.len < PASSWORD_BYTES_MIN || password.len > PASSWORD_BYTES_MAX) {
        buf_printf(&session->error, "a password must have %u to %u bytes", PASSWORD_BYTES_MIN,
                   PASSWORD_BYTES_MAX);
    } else {
        session->verifier = password_verifier_new(slice_from_secret(&password));
        session->request.access.verifier =
            slice_make(&session->verifier, sizeof(session->verifier));
    }
out:
    secret_done(&password);
    secret_done(&again);
}

static void read_operands(struct session *session) {
    struct access_change *change = &session->request.access;
    struct slice name = slice_from_text(operand(session, 0));
    if (!change->kind) {
        session->request.key = name;
        if (!name.len) session->request.start = SLICE_LITERAL(" "); /* before every name */
    } else if (access_change_is_of_audit(change)) {
        read_prefix(session, 0);
    } else if (change->kind < ACCESS_ROLE_ADD || change->kind == ACCESS_USER_LIMIT) {
        change->user = name;
        change->role = slice_from_text(operand(session, 1));
    } else {
        change->role = name;
    }
    if (change->kind == ACCESS_ROLE_GRANT || change->kind == ACCESS_ROLE_REVOKE)
        read_grant(session);
    if (change->kind == ACCESS_USER_PASSWORD && !session->options.none) read_new_password(session);
}

static void say_limits(struct access_limits limits, struct buf *text) {
    if (limits.requests_per_s > 0)
        buf_printf(text, "%" PRIu64 " requests/s", limits.requests_per_s);
    if (limits.bytes_per_s > 0)
        buf_printf(text, "%s%" PRIu64 " bytes/s", text->len > 0 ? ", " : "", limits.bytes_per_s);
    if (text->len == 0) buf_printf(text, "no limits");
}

static int prepare_limits(const void *ctx, struct admin_asker *asker,
                          struct admin_replacement *replacement) {
    const struct session *session = ctx;
    const struct user_options *options = &session->options;
    const struct placement_admin_request look = {.what = PLACEMENT_ADMIN_USERS,
                                                 .key = session->request.access.user};
    replacement->request = session->request;
    /* The refusal of the change says that there is no such user. */
    if (!admin_ask(asker, &look) && asker->status != STATUS_NOT_FOUND) return CMD_FAILED;
    const cJSON *user = look.key.len > 0 ? admin_first(asker->json, "users") : NULL;
    const struct access_limits was = {admin_number(user, "requests_per_s"),
                                      admin_number(user, "bytes_per_s")};
    struct access_limits will_be = options->replacing.keep ? was : options->limits;
    if (options->has_requests_limit) will_be.requests_per_s = options->limits.requests_per_s;
    if (options->has_bytes_limit) will_be.bytes_per_s = options->limits.bytes_per_s;
    struct buf bytes = {0};
    if (will_be.requests_per_s > 0 || will_be.bytes_per_s > 0)
        access_limits_encode(&bytes, will_be);
    replacement->request.access.limits = arena_copy(&replacement->arena, slice_from_buf(&bytes));
    buf_done(&bytes);
    replacement->fingerprint = placement_fingerprint_limits(was);
    say_limits(was, &replacement->was);
    say_limits(will_be, &replacement->will_be);
    placement_weigh_limits(was, will_be, &replacement->weakening);
    /* A command that sets one limit must not remove the other in passing. */
    replacement->weakening.endangers_data = replacement->weakening.drops_a_part &&
                                            !options->replacing.keep &&
                                            options->has_requests_limit != options->has_bytes_limit;
    return CMD_OK;
}

/* Leaves all pages of a list in the asker, as one answer. */
static bool ask_all_pages(struct admin_asker *asker, struct placement_admin_request request) {
    const char *noun = request.what == PLACEMENT_ADMIN_USERS ? "users" : "roles";
    struct buf lines = {0};
    bool answered = admin_ask(asker, &request);
    while (answered && admin_item(asker->json, "next")) {
        cJSON *before = asker->json;
        asker->json = NULL;
        buf_append(&lines, slice_from_buf(&asker->text));
        request.start = slice_from_text(admin_text(before, "next"));
        answered = admin_ask(asker, &request);
        cJSON *list = cJSON_DetachItemFromObject(before, noun);
        for (cJSON *item; (item = cJSON_DetachItemFromArray(admin_item(asker->json, noun), 0));)
            ASSERT(cJSON_AddItemToArray(list, item));
        if (!cJSON_ReplaceItemInObject(asker->json, noun, list)) cJSON_Delete(list);
        cJSON_Delete(before);
    }
    buf_append(&lines, slice_from_buf(&asker->text));
    if (answered) buf_assign(&asker->text, slice_from_buf(&lines));
    buf_done(&lines);
    return answered;
}

/* Replaces the lines of an answer that lists audit rules. */
static void show_audited_tuples(struct key_form form, struct admin_asker *asker) {
    const cJSON *rule = admin_first(asker->json, "audit_rules");
    if (rule) buf_clear(&asker->text);
    for (; rule; rule = rule->next) {
        struct buf prefix = buf_from_slice(slice_from_text(admin_text(rule, "prefix")));
        /* Only one of the two fields is there, and placement has written it. */
        (void)hex_parse(slice_from_text(admin_text(rule, "prefix_hex")), &prefix);
        key_form_quote(form, slice_from_buf(&prefix), &asker->text);
        buf_append_byte(&asker->text, '\n');
        buf_done(&prefix);
    }
}

static int ask(const char *command, const struct session *session) {
    const struct user_options *options = &session->options;
    struct admin_asker asker;
    int exit_code = CMD_OK;
    if (!admin_asker_init(&asker, command, options->placement, options->timeout_ms)) {
        exit_code = CMD_USAGE;
    } else if (session->request.access.kind == ACCESS_USER_LIMIT) {
        const struct admin_replacer replacer = {prepare_limits, session, options->replacing,
                                                options->json};
        exit_code = admin_replace(&asker, &replacer);
    } else if (!ask_all_pages(&asker, session->request)) {
        common_complain(command, &asker.text);
        exit_code = CMD_FAILED;
    }
    if (exit_code == CMD_OK && options->form.tuple) show_audited_tuples(options->form, &asker);
    if (exit_code == CMD_OK) admin_print_answer(&asker, options->json);
    admin_asker_done(&asker);
    return exit_code;
}

static int run(const struct config_table *table, const struct placement_admin_request *request,
               const struct command_args *args) {
    struct session session = {.command = table->command, .request = *request};
    int loaded = common_load(table, args, &session.options, &session.options.common);
    if (loaded != COMMON_GO_ON) return loaded;
    session.request.force = session.options.force;
    read_operands(&session);
    if (session.error.len) common_complain(table->command, &session.error);
    int exit_code = session.error.len ? CMD_USAGE : ask(table->command, &session);
    buf_done(&session.prefix);
    buf_done(&session.error);
    config_free_values(table, &session.options);
    return exit_code;
}

/* ---- the commands ---- */

#define LIST(what_) .what = what_
#define CHANGE(kind_) .what = PLACEMENT_ADMIN_ACCESS_CHANGE, .access.kind = kind_
#define OPERANDS(names, minimum, maximum) \
    .operands = names, .operands_min = minimum, .operands_max = maximum
#define COMMAND(noun, verb, request, options_, operands_, help_, synopsis_, example)          \
    static const struct config_table noun##_##verb##_table = {                                \
        .command = "admin " #noun " " #verb,                                                  \
        .synopsis = synopsis_,                                                                \
        .examples = "  flotilla admin " #noun " " #verb " " example "\n",                     \
        TABLE_OPTIONS(options_),                                                              \
        .operands_offset = offsetof(struct user_options, operands),                           \
        .given = note_given,                                                                  \
        operands_};                                                                           \
    static int run_##noun##_##verb(const struct command_args *args) {                         \
        return run(&noun##_##verb##_table, &(struct placement_admin_request){request}, args); \
    }                                                                                         \
    static const struct command noun##_##verb = {                                             \
        .name = #verb, .help = help_, .run = run_##noun##_##verb, .table = &noun##_##verb##_table}

COMMAND(user, list, LIST(PLACEMENT_ADMIN_USERS), plain_options, OPERANDS("[USER]", 0, 1),
        "list users and their roles", "Prints users, their roles, and who has a password.",
        "--json");
COMMAND(user, add, CHANGE(ACCESS_USER_ADD), add_options, OPERANDS("USER", 1, 1), "add a user",
        "Adds a user, who has no permissions yet. The user logs in with a certificate (flotilla "
        "cert create-client) or a password (flotilla admin user password).",
        "ada");
COMMAND(user, remove, CHANGE(ACCESS_USER_REMOVE), remove_options, OPERANDS("USER", 1, 1),
        "remove a user",
        "Removes a user and invalidates the user's tokens and certificates. In a cluster with TLS, "
        "the name is retired: to add it again needs --force.",
        "ada");
COMMAND(user, password, CHANGE(ACCESS_USER_PASSWORD), password_options, OPERANDS("USER", 1, 1),
        "set a user's password",
        "Sets a user's password, and invalidates the tokens issued for the old one.", "ada");
COMMAND(user, grant, CHANGE(ACCESS_USER_GRANT), plain_options, OPERANDS("USER ROLE", 2, 2),
        "grant a role to a user",
        "Grants a role to a user. The roles root and monitor are built in.", "ada shop");
COMMAND(user, revoke, CHANGE(ACCESS_USER_REVOKE), plain_options, OPERANDS("USER ROLE", 2, 2),
        "revoke a role from a user", "Revokes a role from a user.", "ada shop");
COMMAND(user, limit, CHANGE(ACCESS_USER_LIMIT), limit_options, OPERANDS("USER", 1, 1),
        "limit a user's requests and bytes per second",
        "Sets the limits of a user. Without --keep, a limit that you leave out is removed. Each "
        "node and router applies the limits separately. A request over a limit waits for up to a "
        "second, or is told when to retry.",
        "ada --keep --requests-per-s 1000");

COMMAND(role, list, LIST(PLACEMENT_ADMIN_ROLES), plain_options, OPERANDS("[ROLE]", 0, 1),
        "list roles and their permissions",
        "Prints roles, and their permissions on each key prefix.", "--json");
COMMAND(role, add, CHANGE(ACCESS_ROLE_ADD), plain_options, OPERANDS("ROLE", 1, 1), "add a role",
        "Adds a role, which has no permissions yet.", "shop");
COMMAND(role, remove, CHANGE(ACCESS_ROLE_REMOVE), plain_options, OPERANDS("ROLE", 1, 1),
        "remove a role", "Removes a role, and revokes it from its users.", "shop");
COMMAND(role, grant, CHANGE(ACCESS_ROLE_GRANT), grant_options,
        OPERANDS("ROLE PERMISSIONS PREFIX", 3, 3), "grant a role permissions on a key prefix",
        "Grants a role permissions on the keys that begin with PREFIX: read, write, append, "
        "ledger, ledger-force, ledger-admin, admin, backup, monitor. The empty prefix, '', means "
        "every key and the cluster itself. A ledger's prefix is @ledger:NAME/.",
        "shop read,write shop/");
COMMAND(role, revoke, CHANGE(ACCESS_ROLE_REVOKE), grant_options,
        OPERANDS("ROLE PERMISSIONS PREFIX", 3, 3), "revoke permissions from a role",
        "Revokes permissions that a role was granted on exactly this prefix.", "shop write shop/");

COMMAND(audit, list, LIST(PLACEMENT_ADMIN_AUDIT_RULES), prefix_list_options, OPERANDS(NULL, 0, 0),
        "list the audit rules", "Prints the prefixes that have an audit rule.", "--json");
COMMAND(audit, add, CHANGE(ACCESS_AUDIT_ADD), grant_options, OPERANDS("PREFIX", 1, 1),
        "audit a key prefix",
        "Makes the servers record who overwrites, deletes or exports keys "
        "that begin with PREFIX. Inserts and journaled adds are not recorded.",
        "wallet/");
COMMAND(audit, remove, CHANGE(ACCESS_AUDIT_REMOVE), grant_options, OPERANDS("PREFIX", 1, 1),
        "remove an audit rule", "Removes the audit rule of exactly this prefix.", "wallet/");

static const struct command *const audit_parts[] = {&audit_list, &audit_add, &audit_remove, NULL};
const struct command command_admin_audit = {
    .name = "audit", .help = "manage the key prefixes that are audited", .parts = audit_parts};

static const struct command *const user_parts[] = {&user_list,     &user_add,   &user_remove,
                                                   &user_password, &user_grant, &user_revoke,
                                                   &user_limit,    NULL};
const struct command command_admin_user = {
    .name = "user", .help = "manage users, their passwords and roles", .parts = user_parts};

static const struct command *const role_parts[] = {&role_list,  &role_add,    &role_remove,
                                                   &role_grant, &role_revoke, NULL};
const struct command command_admin_role = {
    .name = "role", .help = "manage roles and their permissions", .parts = role_parts};
