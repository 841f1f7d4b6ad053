/* `flotilla cert`: certificates for those without a PKI. It works on files and asks no server. */
#include <stdio.h>
#include <sys/stat.h>
#include <time.h>

#include "base/access/secret.h"
#include "base/utc.h"
#include "cmd/admin/print.h"
#include "cmd/commands.h"
#include "program/common.h"
#include "rpc/security/tls/authority.h"
#include "rpc/security/tls/pem.h"

#define LIFETIME_S_MAX (UINT64_C(100) * 365 * 86400)

struct cert_options {
    struct config_list operands;
    char *ca_dir, *certs_dir, *hosts;
    uint64_t lifetime_s;
    bool json;
};

typedef enum status cert_action_fn(const struct cert_options *options, struct buf *error);

/* ---- reading ---- */

static struct utc_text format_date(int64_t unix_s) {
    return utc_format((struct timespec){.tv_sec = unix_s}, 0);
}

static enum status read_certificate(const char *directory, const char *name, struct buf *error,
                                    struct certificate *ret_certificate) {
    struct buf text = {0};
    enum status status = pem_file_read(directory, name, &text, error);
    if (!status && certificate_parse(slice_from_buf(&text), ret_certificate)) {
        buf_printf(error, "%s/%s does not begin with a PEM certificate", directory, name);
        status = STATUS_CORRUPTION;
    }
    buf_done(&text);
    return status;
}

/* `path`: a file, or a certificate directory. `directory` gets the one that the file lies in. */
static enum status read_path(const char *path, struct buf *directory, struct buf *error,
                             struct certificate *ret_certificate) {
    struct stat found;
    const char *slash = strrchr(path, '/'), *name = slash ? slash + 1 : path;
    if (stat(path, &found) == 0 && S_ISDIR(found.st_mode)) {
        buf_printf(directory, "%s", path);
        name = CERTIFICATE_FILE_OWN;
    } else if (slash) {
        buf_printf(directory, "%.*s", (int)(slash - path), path);
    } else {
        buf_printf(directory, ".");
    }
    return read_certificate((const char *)directory->data, name, error, ret_certificate);
}

/* Leaves `revoked` alone where the directory has no list. */
static enum status read_revoked(const char *directory, const struct certificate *certificate,
                                struct buf *error, bool *revoked) {
    if (!pem_file_exists(directory, CERTIFICATE_FILE_CRL)) return STATUS_OK;
    struct buf crl = {0}, ca = {0};
    struct revocation_list *list = NULL;
    enum status status = pem_file_read(directory, CERTIFICATE_FILE_CRL, &crl, error);
    if (!status) status = pem_file_read(directory, CERTIFICATE_FILE_CA, &ca, error);
    if (!status)
        status = revocation_list_parse(slice_from_buf(&crl), slice_from_buf(&ca), &list, error);
    if (!status) *revoked = revocation_list_has(list, certificate);
    revocation_list_free(list);
    buf_done(&crl);
    buf_done(&ca);
    return status;
}

/* ---- show ---- */

static const char *state_of(const struct certificate *certificate, bool revoked) {
    if (revoked) return "revoked";
    if (time(NULL) < certificate->not_before_s) return "not yet valid";
    return time(NULL) >= certificate->not_after_s ? "expired" : "current";
}

static void print_certificate(const struct certificate *certificate, bool revoked, bool json) {
    char name[PRINCIPAL_TEXT_BYTES];
    principal_format(&certificate->principal, name);
    if (!json) {
        admin_printf(stdout, "%s: %s, from %s until %s, serial %s\n", name,
                     state_of(certificate, revoked), format_date(certificate->not_before_s).text,
                     format_date(certificate->not_after_s).text, certificate->serial);
        return;
    }
    cJSON *object = json_object();
    json_add_text(object, "principal", name);
    json_add_text(object, "state", state_of(certificate, revoked));
    json_add_text(object, "serial", certificate->serial);
    json_add_i64(object, "not_before_s", certificate->not_before_s);
    json_add_i64(object, "not_after_s", certificate->not_after_s);
    common_print_json_take(object);
}

static enum status show_path(const char *path, bool json, struct buf *error) {
    struct certificate certificate;
    struct buf directory = {0};
    bool revoked = false;
    enum status status = read_path(path, &directory, error, &certificate);
    if (!status) status = read_revoked((const char *)directory.data, &certificate, error, &revoked);
    if (!status) print_certificate(&certificate, revoked, json);
    buf_done(&directory);
    return status;
}

static enum status show(const struct cert_options *options, struct buf *error) {
    const char *path =
        options->operands.count ? options->operands.items[0].text : options->certs_dir;
    if (path[0]) return show_path(path, options->json, error);
    buf_printf(error, "name a certificate file or a certificate directory");
    return STATUS_INVALID;
}

/* ---- create ---- */

static enum status create_ca(const struct cert_options *options, struct buf *error) {
    enum status status = common_make_directory_of(options->ca_dir, error);
    if (!status) status = authority_create(options->ca_dir, (int64_t)options->lifetime_s, error);
    if (!status)
        admin_printf(stdout,
                     "created; keep %s/" AUTHORITY_FILE_KEY " secret: it can issue any identity\n",
                     options->ca_dir);
    return status;
}

/* FLOTILLA_CERTS_DIR may well name the operator's own directory. */
static enum status check_renewal(const char *certs_dir, const struct principal *principal,
                                 struct buf *error) {
    char held[PRINCIPAL_TEXT_BYTES], wanted[PRINCIPAL_TEXT_BYTES];
    struct certificate old;
    struct buf unwanted = {0}; /* one that is missing or damaged is replaced */
    enum status status = read_certificate(certs_dir, CERTIFICATE_FILE_OWN, &unwanted, &old);
    buf_done(&unwanted);
    if (status ||
        strcmp(principal_format(&old.principal, held), principal_format(principal, wanted)) == 0)
        return STATUS_OK;
    buf_printf(error, "%s belongs to %s: give %s a --certs-dir of its own", certs_dir, held,
               wanted);
    return STATUS_EXISTS;
}

static enum status issue(const struct cert_options *options, const struct principal *principal,
                         struct buf *error) {
    const struct authority_profile profile = {.principal = *principal,
                                              .hosts = options->hosts,
                                              .lifetime_s = (int64_t)options->lifetime_s};
    struct authority *authority = NULL;
    enum status status = authority_load(options->ca_dir, error, &authority);
    if (!status) status = check_renewal(options->certs_dir, principal, error);
    if (!status) status = common_make_directory_of(options->certs_dir, error);
    if (!status) status = authority_issue(authority, &profile, options->certs_dir, error);
    authority_free(authority);
    return status ? status : show_path(options->certs_dir, options->json, error);
}

static enum status create_node(const struct cert_options *options, struct buf *error) {
    const char *name = options->operands.items[0].text;
    struct principal principal;
    if (principal_parse(slice_from_text(name), &principal) && principal.kind != PRINCIPAL_USER)
        return issue(options, &principal, error);
    buf_printf(error,
               "'%s' must be placement, router, node:ID or node:NAME (at most %d letters, digits "
               "and ._-@)",
               name, ACCESS_NAME_BYTES_MAX);
    return STATUS_INVALID;
}

static enum status create_client(const struct cert_options *options, struct buf *error) {
    struct buf name = {0};
    struct principal principal;
    buf_printf(&name, "user:%s", options->operands.items[0].text);
    bool is_name = principal_parse(slice_from_buf(&name), &principal);
    buf_done(&name);
    if (is_name) return issue(options, &principal, error);
    buf_printf(error, "a user's name must have 1 to %d letters, digits and ._-@",
               ACCESS_NAME_BYTES_MAX);
    return STATUS_INVALID;
}

/* ---- revoke ---- */

static enum status revoke_path(const struct authority *authority, const char *path,
                               struct buf *error) {
    struct certificate certificate;
    struct buf directory = {0};
    enum status status = read_path(path, &directory, error, &certificate);
    buf_done(&directory);
    if (status) return status;
    if (authority_is_issuer(authority, &certificate))
        return authority_revoke(authority, certificate.serial, error);
    buf_printf(error, "another authority has issued %s: give its --ca-dir", path);
    return STATUS_MISMATCH;
}

static enum status revoke_one(const struct cert_options *options, struct buf *error) {
    const char *which = options->operands.items[0].text;
    struct authority *authority = NULL;
    struct stat found;
    enum status status = authority_load(options->ca_dir, error, &authority);
    if (status) return status;
    bool is_path = strchr(which, '/') || stat(which, &found) == 0;
    status = (is_path ? revoke_path : authority_revoke)(authority, which, error);
    if (!status)
        admin_printf(stdout,
                     "revoked; now copy %s/" CERTIFICATE_FILE_CRL
                     " into every certificate directory\n",
                     options->ca_dir);
    authority_free(authority);
    return status;
}

/* ---- the commands ---- */

#define OPTION(name, kind, field, fallback, help) \
    { name, kind, offsetof(struct cert_options, field), fallback, "", 0, 0, help }
#define OPTION_CA_DIR \
    OPTION("ca-dir", CONFIG_PATH, ca_dir, NULL, "directory of the certificate authority")
#define OPTION_JSON \
    OPTION("json", CONFIG_BOOL, json, "false", "print one line of JSON instead of text")
#define OPTION_LIFETIME(fallback)                                                              \
    {                                                                                          \
        "lifetime-s", CONFIG_U64, offsetof(struct cert_options, lifetime_s), fallback, "s", 1, \
            LIFETIME_S_MAX, "the certificate expires after this long"                          \
    }
#define OPTIONS_ISSUE                                                                      \
    OPTION_CA_DIR,                                                                         \
        OPTION("certs-dir", CONFIG_PATH, certs_dir, NULL,                                  \
               "directory to write ca.crt, tls.crt and tls.key to; created when missing"), \
        OPTION_LIFETIME("31536000"), OPTION_JSON
#define ONE_OPERAND(name, minimum)                                                \
    .operands = name, .operands_offset = offsetof(struct cert_options, operands), \
    .operands_min = minimum, .operands_max = 1

static const struct config_option ca_options[] = {OPTION_CA_DIR, OPTION_LIFETIME("315360000")};
static const struct config_table ca_table = {
    .command = "cert create-ca",
    .synopsis = "Creates a certificate authority for one cluster: ca.key and ca.crt. An existing "
                "authority is never replaced.",
    .examples = "  flotilla cert create-ca --ca-dir ca\n",
    TABLE_OPTIONS(ca_options),
};

static const struct config_option node_options[] = {
    OPTIONS_ISSUE,
    OPTION("hosts", CONFIG_WORDS, hosts, AUTHORITY_HOSTS_LOOPBACK,
           "DNS names and IP addresses that gRPC clients use to reach the server, comma-separated"),
};
static const struct config_table node_table = {
    .command = "cert create-node",
    .synopsis = "Issues a server's key and certificate. Run it again to renew both; a running "
                "server reloads them automatically.",
    .examples = "  flotilla cert create-node placement --ca-dir ca --certs-dir certs/placement\n"
                "  flotilla cert create-node node:db1 --ca-dir ca --certs-dir certs/db1 \\\n"
                "      --hosts db1.example,192.0.2.1\n",
    TABLE_OPTIONS(node_options),
    ONE_OPERAND("node:NAME|node:ID|placement|router", 1),
};

static const struct config_option client_options[] = {OPTIONS_ISSUE};
static const struct config_table client_table = {
    .command = "cert create-client",
    .synopsis = "Issues a user's key and certificate. The user root has full access; other users "
                "have what their roles allow.",
    .examples = "  flotilla cert create-client root --ca-dir ca --certs-dir certs/root\n",
    TABLE_OPTIONS(client_options),
    ONE_OPERAND("NAME", 1),
};

static const struct config_option show_options[] = {
    OPTION("certs-dir", CONFIG_PATH, certs_dir, "", "directory to show when no PATH is given"),
    OPTION_JSON,
};
static const struct config_table show_table = {
    .command = "cert show",
    .synopsis = "Prints a certificate's identity, its validity, its serial number, and whether the "
                "ca.crl beside it revokes it. PATH is a file or a certificate directory. The "
                "certificate's signature is not verified.",
    .examples = "  flotilla cert show certs/db1\n  flotilla cert show ca/ca.crt --json\n",
    TABLE_OPTIONS(show_options),
    ONE_OPERAND("[PATH]", 0),
};

static const struct config_option revoke_options[] = {OPTION_CA_DIR};
static const struct config_table revoke_table = {
    .command = "cert revoke",
    .synopsis = "Adds a certificate to the authority's revocation list, ca.crl. A process refuses "
                "the certificate once that file is copied into its certificate directory.",
    .examples = "  flotilla cert revoke certs/ada --ca-dir ca\n"
                "  flotilla cert revoke 5F3C0D9A7B1E42C88A6D03F1B2E49C70 --ca-dir ca\n",
    TABLE_OPTIONS(revoke_options),
    ONE_OPERAND("PATH|SERIAL", 1),
};

static int run(const struct config_table *table, cert_action_fn *action,
               const struct command_args *args) {
    struct cert_options options = {0};
    struct buf error = {0};
    int loaded = common_load(table, args, &options, NULL);
    if (loaded != COMMON_GO_ON) return loaded;
    secret_forbid_core_dumps();
    enum status status = action(&options, &error);
    if (status) common_complain(table->command, &error);
    buf_done(&error);
    config_free_values(table, &options);
    return common_exit_code(status);
}

static int run_ca(const struct command_args *args) {
    return run(&ca_table, create_ca, args);
}

static int run_node(const struct command_args *args) {
    return run(&node_table, create_node, args);
}

static int run_client(const struct command_args *args) {
    return run(&client_table, create_client, args);
}

static int run_show(const struct command_args *args) {
    return run(&show_table, show, args);
}

static int run_revoke(const struct command_args *args) {
    return run(&revoke_table, revoke_one, args);
}

static const struct command *const cert_parts[] = {
    &(const struct command){"create-ca", "create a certificate authority", run_ca, &ca_table},
    &(const struct command){"create-node", "issue a server's certificate", run_node, &node_table},
    &(const struct command){"create-client", "issue a user's certificate", run_client,
                            &client_table},
    &(const struct command){"show", "show a certificate's identity and validity", run_show,
                            &show_table},
    &(const struct command){"revoke", "add a certificate to the revocation list", run_revoke,
                            &revoke_table},
    NULL};

const struct command command_cert = {
    .name = "cert",
    .help = "create, show and revoke TLS certificates",
    .parts = cert_parts,
    .interruptible = true,
};
