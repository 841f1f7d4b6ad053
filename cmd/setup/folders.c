/* The files that `flotilla setup` writes. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <openssl/pkcs12.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/assert.h"
#include "cmd/setup/setup.h"
#include "layers/backup/io/url.h"
#include "rpc/security/tls/pem.h"

#define YEAR_S (INT64_C(365) * 86400)
#define DRILL_MARK "drill"         /* in operator/ */
#define CERTIFICATE_S (2 * YEAR_S) /* so that a yearly renewal may be late */
#define PLACEMENT_PORT "7001"
#define NODE_PORT "7101"
#define NODE_HTTP_PORT "8101"

/* ---- texts and failures ---- */

const char *setup_text(struct setup *setup, const char *format, ...) {
    char *text;
    va_list arguments;
    va_start(arguments, format);
    ASSERT(vasprintf(&text, format, arguments) >= 0);
    va_end(arguments);
    buf_append(&setup->texts, slice_make((const void *)&text, sizeof(text)));
    return text;
}

const char *setup_quote(struct setup *setup, const char *word) {
    if (backup_url_is_plain(slice_from_text(word), "._-/:,")) return word;
    const char *quote = strchr(word, '\'');
    if (!quote) return setup_text(setup, "'%s'", word);
    return setup_text(setup, "'%.*s'\\'%s", (int)(quote - word), word,
                      setup_quote(setup, quote + 1));
}

void setup_fail(struct setup *setup, enum status status, const char *sentence) {
    if (setup->status) return;
    setup->status = status;
    buf_printf(&setup->error, "%s", sentence);
}

void setup_done(struct setup *setup) {
    for (size_t i = 0; i < setup->texts.len / sizeof(char *); i++)
        free(((char **)(void *)setup->texts.data)[i]);
    buf_done(&setup->texts);
    buf_done(&setup->error);
    secret_done(&setup->s3_credentials);
    secret_done(&setup->key);
    authority_free(setup->authority);
}

/* ---- files ---- */

char *setup_read_text(struct setup *setup, const char *folder, const char *name) {
    struct buf bytes = {0};
    if (!setup->status) setup->status = pem_file_read(folder, name, &bytes, &setup->error);
    char *text = (char *)setup_text(setup, "%s", buf_text(&bytes));
    buf_done(&bytes);
    return text;
}

void setup_replace(struct setup *setup, const char *folder, const char *name, struct slice bytes) {
    if (!setup->status) setup->status = pem_file_write(folder, name, bytes, &setup->error);
}

static void add(struct setup *setup, const char *folder, const char *name, const char *text) {
    if (!pem_file_exists(folder, name)) setup_replace(setup, folder, name, slice_from_text(text));
}

static void check_call(struct setup *setup, bool succeeded, const char *path) {
    if (succeeded) return;
    setup_fail(setup, STATUS_IO,
               setup_text(setup, "cannot write %s: %s; correct that, and run the command again",
                          path, strerror(errno)));
}

static void remove_file(struct setup *setup, const char *folder, const char *name) {
    const char *path = setup_text(setup, "%s/%s", folder, name);
    if (!setup->status) check_call(setup, unlink(path) == 0 || errno == ENOENT, path);
}

const char *setup_text_of(struct setup *setup, const char *folder, const char *name) {
    return pem_file_exists(folder, name) ? setup_read_text(setup, folder, name) : "";
}

static void make_folder(struct setup *setup, const char *path) {
    if (!setup->status) check_call(setup, mkdir(path, 0700) == 0 || errno == EEXIST, path);
}

static void add_shipped(struct setup *setup, const char *folder, const char *name,
                        const char *text) {
    make_folder(setup, folder);
    if (!pem_file_exists(folder, name)) setup_ship(setup, folder, name, text);
}

/* Adds a certificate directory, or the CA's if `profile` is NULL. */
static void add_key(struct setup *setup, const char *folder, const char *name,
                    const struct authority_profile *profile) {
    make_folder(setup, folder);
    if (setup->status || pem_file_exists(folder, name)) return;
    const char *partial = setup_text(setup, "%s/operator/.partial", setup->directory);
    DIR *stale = opendir(partial);
    for (const struct dirent *entry; stale && (entry = readdir(stale));)
        (void)unlinkat(dirfd(stale), entry->d_name, 0); /* fails for . and .. */
    if (stale) (void)closedir(stale);                   /* only read from */
    setup->status = profile ? authority_issue(setup->authority, profile, partial, &setup->error)
                            : authority_create(partial, 10 * YEAR_S, &setup->error);
    if (setup->status) return;
    int fd = open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    check_call(setup, fd >= 0 && renameat(AT_FDCWD, partial, fd, name) == 0 && fsync(fd) == 0,
               folder);
    if (fd >= 0) (void)close(fd); /* it is synced */
}

static const char *addresses(struct setup *setup, size_t count, const char *port) {
    const char *list = "";
    for (size_t i = 0; i < count; i++)
        list = setup_text(setup, "%s%s%s:%s", list, i ? "," : "", setup->hosts[i].bracketed, port);
    return list;
}

/* ---- a host's folder ---- */

struct server {
    const char *kind, *unit, *options;
    struct principal principal;
};

const char *setup_host_folder(struct setup *setup, const struct setup_host *host) {
    return setup_text(setup, "%s/host-%s", setup->directory, host->name);
}

bool setup_is_born_with_user(struct setup *setup) {
    return pem_file_exists(setup->directory, "operator/" SETUP_BORN_WITH_USER);
}

static void add_server(struct setup *setup, const struct setup_host *host, struct server server) {
    const bool is_backup = server.principal.kind == PRINCIPAL_USER;
    const struct authority_profile profile = {server.principal, is_backup ? NULL : host->name,
                                              CERTIFICATE_S};
    const char *folder = setup_host_folder(setup, host),
               *certs = setup_text(setup, "%s/certs", folder);
    const char *instance = setup_text(setup, "%s-main", server.kind);
    add_shipped(setup, folder, setup_text(setup, "flotilla-%s@.service", server.kind), server.unit);
    add_key(setup, certs, instance, &profile);
    const char *own_certs = setup_text(setup, "%s/%s", certs, instance);
    if (is_backup && setup->s3_credentials.len && !pem_file_exists(own_certs, SETUP_S3_CREDENTIALS))
        setup_replace(setup, own_certs, SETUP_S3_CREDENTIALS,
                      slice_from_secret(&setup->s3_credentials));
    if (is_backup && setup->key_name && !pem_file_exists(own_certs, setup->key_name))
        setup_replace(setup, own_certs, setup->key_name, slice_from_secret(&setup->key));
    if (is_backup && setup->insecure_endpoint)
        add(setup, folder, setup_text(setup, "%s.env", instance), SETUP_INSECURE_ENDPOINT "\n");
    add(setup, folder, setup_text(setup, "%s.yaml", instance), server.options);
}

/* Of the backup's agent, or of a standby's follower. */
static const char *job_options(struct setup *setup, const char *kind, const char *target) {
    const char *credentials = setup_text(
        setup, "s3-credentials-file: /etc/flotilla/certs/%s-main/" SETUP_S3_CREDENTIALS "\n", kind);
    const char *key = "";
    if (setup->key_name)
        key =
            setup_text(setup, "key-file: /etc/flotilla/certs/%s-main/%s\n", kind, setup->key_name);
    return setup_text(setup, "%s%s%splacement: \"%s\"\n", target, key,
                      setup->s3_credentials.len ? credentials : "",
                      addresses(setup, SETUP_MEMBERS, PLACEMENT_PORT));
}

/* Servers listen on a wildcard, because a host may resolve its own name to loopback. */
static void write_host(struct setup *setup, size_t idx) {
    const struct setup_host *host = &setup->hosts[idx];
    const char *members = addresses(setup, SETUP_MEMBERS, PLACEMENT_PORT);
    const char *any = strchr(host->name, ':') ? "[::]" : "0.0.0.0";
    const char *placement =
        setup_text(setup,
                   "listen: \"%s:" PLACEMENT_PORT "\"\nadvertise: \"%s:" PLACEMENT_PORT "\"\n"
                   "http-listen: \"%s:" SETUP_CONSOLE_PORT "\"\n"
                   "%sbootstrap: true\njoin: \"%s\"\n",
                   any, host->bracketed, any, setup->followed ? "standby: true\n" : "", members);
    const char *node =
        setup_text(setup,
                   "listen: \"%s:" NODE_PORT "\"\nadvertise: \"%s:" NODE_PORT "\"\n"
                   "advertise-client: \"%s:" NODE_PORT "\"\nhttp-listen: \"%s:" NODE_HTTP_PORT
                   "\"\nplacement: \"%s\"\n#labels: region=eu,zone=a\n",
                   any, host->bracketed, host->bracketed, any, members);
    add_server(setup, host, (struct server){"node", setup_file_flotilla_node, node, host->node});
    if (idx < SETUP_MEMBERS && setup_is_born_with_user(setup))
        add(setup, setup_host_folder(setup, host), "placement-main.env", "FLAGS=--backup-user\n");
    if (idx < SETUP_MEMBERS)
        add_server(setup, host,
                   (struct server){"placement", setup_file_flotilla_placement, placement,
                                   (struct principal){PRINCIPAL_PLACEMENT}});
    if (idx == 0 && setup->backup)
        add_server(
            setup, host,
            (struct server){"backup", setup_file_flotilla_backup,
                            setup_text(setup, "%s%s", job_options(setup, "backup", setup->backup),
                                       setup_keep_line(setup)),
                            (struct principal){PRINCIPAL_USER, "backup"}});
    if (idx == 0 && setup->followed)
        add_server(setup, host,
                   (struct server){"standby", setup_file_flotilla_standby,
                                   job_options(setup, "standby", setup->followed),
                                   (struct principal){PRINCIPAL_USER, ACCESS_ROOT}});
    add_shipped(setup, setup_host_folder(setup, host), "flotilla.sysusers", setup_file_flotilla);
    add_shipped(setup, setup_host_folder(setup, host), "renew.sh", setup_file_renew);
    add_shipped(setup, setup_host_folder(setup, host), "start.sh", setup_file_start);
}

/* ---- a folder that changes sides ---- */

static void refuse_other_target(struct setup *setup, const char *kind, const char *target,
                                const char *flag) {
    const char *folder = setup_host_folder(setup, &setup->hosts[0]);
    const char *name = setup_text(setup, "%s-main.yaml", kind);
    if (!target || !pem_file_exists(folder, name) ||
        strstr(setup_text_of(setup, folder, name), job_options(setup, kind, target)))
        return;
    setup_fail(setup, STATUS_INVALID,
               setup_text(setup,
                          "%s/%s describes another backup: leave out %s, or delete that file and "
                          "its copy in the host's /etc/flotilla",
                          folder, name, flag));
}

/* The promotion has closed that target. */
static void refuse_followed_target(struct setup *setup) {
    if (!setup->backup) return;
    const char *place = setup->backup + strlen("to");
    const char *line = setup_text(setup, "from%.*s\n", (int)strcspn(place, "\n"), place);
    if (strstr(
            setup_text_of(setup, setup_host_folder(setup, &setup->hosts[0]), "standby-main.yaml"),
            line))
        setup_fail(setup, STATUS_INVALID,
                   "--backup: this cluster follows that target, which stays the old primary's; "
                   "give a new one");
}

/* A cluster either takes a backup or follows one, and gets a new target whenever it changes. */
static void retire_job(struct setup *setup, const char *kind) {
    const char *folder = setup_host_folder(setup, &setup->hosts[0]);
    remove_file(setup, folder, setup_text(setup, "%s-main.yaml", kind));
    remove_file(setup, folder, setup_text(setup, "certs/%s-main/" SETUP_S3_CREDENTIALS, kind));
    remove_file(setup, setup->directory, setup_text(setup, "operator/%s-host", kind));
}

/* The folder may be a former primary's, with the scripts of a release that knew no standby. */
static void make_standby(struct setup *setup) {
    retire_job(setup, "backup");
    setup_ship(setup, setup_text(setup, "%s/operator", setup->directory), "check.sh",
               setup_file_check);
    for (size_t i = 0; i < setup->host_count; i++) {
        const char *folder = setup_host_folder(setup, &setup->hosts[i]);
        const char *options = setup_text_of(setup, folder, "placement-main.yaml");
        if (options[0] && !strstr(options, "\nstandby: true"))
            setup_replace(setup, folder, "placement-main.yaml",
                          slice_from_text(setup_text(setup, "%s\nstandby: true\n", options)));
        setup_ship(setup, folder, "start.sh", setup_file_start);
    }
}

/* The primary's clients would refuse the standby's servers. */
static void refuse_other_authority(struct setup *setup, const char *folder) {
    const char *ca_dir = setup_text(setup, "%s/ca", folder);
    char absolute[PATH_MAX];
    if (!setup->primary_ca || !realpath(ca_dir, absolute) ||
        strcmp(absolute, setup->primary_ca) == 0)
        return;
    setup_fail(
        setup, STATUS_INVALID,
        setup_text(setup, "%s is not the primary's CA: name a new folder for the standby", ca_dir));
}

/* The CA of any other folder may be valid in production. */
static void mark_drill(struct setup *setup, const char *folder) {
    make_folder(setup, folder);
    if (setup->is_new && !pem_file_exists(folder, "ca")) add(setup, folder, DRILL_MARK, "");
    if (!pem_file_exists(folder, DRILL_MARK))
        setup_fail(setup, STATUS_INVALID,
                   "--drill-of: this folder was not written for a drill, so its certificates may "
                   "be valid in production; name a new folder");
}

/* ---- the operator's folder ---- */

/* The password protects nothing, as tls.key lies beside the file. Some browsers need one. */
static void add_browser_file(struct setup *setup, const char *certs) {
    if (setup->status || pem_file_exists(certs, "browser.p12")) return;
    struct buf text = {0};
    EVP_PKEY *key = NULL;
    unsigned char *bytes = NULL;
    setup->status = pem_file_read(certs, CERTIFICATE_FILE_OWN, &text, &setup->error);
    if (!setup->status)
        setup->status = pem_key_read(certs, CERTIFICATE_FILE_KEY, &setup->error, &key);
    STACK_OF(X509_INFO) *items = pem_parse(slice_from_buf(&text));
    X509 *x509 = sk_X509_INFO_num(items) > 0 ? sk_X509_INFO_value(items, 0)->x509 : NULL;
    PKCS12 *bundle = key && x509 ? PKCS12_create(SETUP_BROWSER_PASSWORD, "Flotilla root", key, x509,
                                                 NULL, 0, 0, 0, PKCS12_DEFAULT_ITER, 0)
                                 : NULL;
    int len = bundle ? i2d_PKCS12(bundle, &bytes) : 0;
    if (len > 0)
        setup_replace(setup, certs, "browser.p12", slice_make(bytes, (size_t)len));
    else
        setup_fail(setup, STATUS_INVALID,
                   setup_text(setup, "%s is damaged: delete it, and run the command again", certs));
    OPENSSL_free(bytes);
    PKCS12_free(bundle);
    pem_items_free(items);
    EVP_PKEY_free(key);
    buf_done(&text);
}

/* A link, so that both clusters have one list of revoked certificates. */
static void share_authority(struct setup *setup, const char *folder, const char *ca_dir) {
    make_folder(setup, folder);
    if (!setup->status)
        check_call(setup, symlink(setup->primary_ca, ca_dir) == 0 || errno == EEXIST, ca_dir);
}

static void open_authority(struct setup *setup, const char *folder) {
    const char *ca_dir = setup_text(setup, "%s/ca", folder);
    add(setup, setup->directory, SETUP_HOST_LIST, "");
    if (setup->is_drill) mark_drill(setup, folder);
    if (setup->is_new && setup->primary_ca) share_authority(setup, folder, ca_dir);
    if (setup->is_new && !setup->primary_ca) add_key(setup, folder, "ca", NULL);
    if (!pem_file_exists(ca_dir, AUTHORITY_FILE_KEY))
        setup_fail(setup, STATUS_INVALID,
                   setup_text(setup, "the cluster's CA is missing from %s: put it back", ca_dir));
    if (!setup->status) setup->status = authority_load(ca_dir, &setup->error, &setup->authority);
}

static void write_operator(struct setup *setup, const char *folder) {
    const struct authority_profile root = {{PRINCIPAL_USER, ACCESS_ROOT}, NULL, CERTIFICATE_S};
    const char *certs = setup_text(setup, "%s/" ACCESS_ROOT, folder), *list = "";
    for (size_t i = 0; i < setup->host_count; i++)
        list = setup_text(setup, "%s%s\n", list, setup->hosts[i].name);
    if (setup->is_new && setup->backup) add(setup, folder, SETUP_BORN_WITH_USER, "backup");
    setup_replace(setup, setup->directory, SETUP_HOST_LIST, slice_from_text(list));
    add_key(setup, folder, ACCESS_ROOT, &root);
    add_browser_file(setup, certs);
    add_shipped(setup, folder, SETUP_ADD_USER, setup_file_add_backup_user);
    add_shipped(setup, folder, "check.sh", setup_file_check);
    if (setup->backup) add(setup, folder, "backup-host", setup->hosts[0].name);
    if (setup->followed) add(setup, folder, "standby-host", setup->hosts[0].name);
    const char *variables =
        setup_text(setup,
                   "# `flotilla setup` rewrites this file.\nexport FLOTILLA_CERTS_DIR=%s\n"
                   "export FLOTILLA_PLACEMENT='%s'\nexport FLOTILLA_ROUTER='%s'\n",
                   setup_quote(setup, certs), addresses(setup, SETUP_MEMBERS, PLACEMENT_PORT),
                   addresses(setup, setup->host_count, NODE_PORT));
    setup_replace(setup, folder, "env", slice_from_text(variables));
}

void setup_write_folders(struct setup *setup) {
    const char *folder = setup_text(setup, "%s/operator", setup->directory);
    refuse_other_target(setup, "backup", setup->backup, "--backup");
    refuse_other_target(setup, "standby", setup->followed, setup_standby_flag(setup));
    refuse_followed_target(setup);
    refuse_other_authority(setup, folder);
    open_authority(setup, folder);
    setup_record_keep(setup);
    write_operator(setup, folder);
    for (size_t i = 0; i < setup->host_count; i++)
        write_host(setup, i);
    if (setup->backup) retire_job(setup, "standby");
    if (setup->followed) make_standby(setup);
}
