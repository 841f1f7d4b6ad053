/* `flotilla setup`: what may be asked for, and the steps that follow. */
#include "cmd/setup/setup.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>

#include "base/address.h"
#include "cmd/backup/insecure_endpoint.h"
#include "cmd/backup/keep_for.h"
#include "layers/backup/io/url.h"
#include "program/common.h"
#include "rpc/security/tls/loopback.h"
#include "rpc/security/tls/pem.h"
#include "server/startup.h"

struct setup_options {
    struct config_list operands;
    char *backup, *s3_endpoint, *s3_region, *s3_credentials_file, *standby_of, *drill_of;
    char *backup_keep, *backup_key_file;
    bool diff, update, insecure_endpoint;
};

static void refuse(struct setup *setup, const char *sentence) {
    setup_fail(setup, STATUS_INVALID, sentence);
}

/* ---- hosts ---- */

/* One spelling for each host, so that duplicates show. NULL: it is no host. */
static const char *normalize(struct setup *setup, const char *given) {
    char shortest[INET6_ADDRSTRLEN];
    struct in6_addr bytes;
    int family = strchr(given, ':') ? AF_INET6 : AF_INET;
    if (inet_pton(family, given, &bytes) == 1)
        return setup_text(setup, "%s", inet_ntop(family, &bytes, shortest, sizeof(shortest)));
    if (!isalnum((unsigned char)given[0]) || !given[strspn(given, "0123456789.")] ||
        strstr(given, "..") || !backup_url_is_plain(slice_from_text(given), "._-"))
        return NULL;
    char *name = (char *)setup_text(setup, "%s", given);
    for (char *at = name; *at; at++)
        *at = (char)(*at == '.' && !at[1] ? 0 : tolower(*at));
    return name;
}

static const char *host_problem(struct setup *setup, const struct setup_host *host) {
    const char *address = setup_text(setup, "%s:7001", host->bracketed);
    if (address_parse(slice_from_text(address), ADDRESS_TO_DIAL, NULL) ||
        strlen(host->name) > NAME_MAX - strlen("host-"))
        return "is too long: give a shorter name, or the IP address";
    if (advertise_is_wildcard(address) || rpc_all_loopback(address))
        return "cannot be reached by the other hosts: give the name that they use, or run "
               "`flotilla dev-cluster` for a cluster on one machine";
    for (size_t i = 0; i < setup->host_count; i++) {
        const struct setup_host *other = &setup->hosts[i];
        if (strcmp(other->node.name, host->node.name) != 0) continue;
        if (strcmp(other->name, host->name) != 0)
            return "would give its node the name of another: give its IP address instead";
        if (other->named) return "is named twice: name each host once";
    }
    return NULL;
}

static void add_host(struct setup *setup, const char *given, bool named) {
    struct setup_host host = {normalize(setup, given), .node = {PRINCIPAL_NODE}, .named = named};
    const char *problem = "is not a DNS name or an IP address: give each host as a word of its "
                          "own, without a user, a port or brackets";
    if (host.name) {
        host.bracketed = strchr(host.name, ':') ? setup_text(setup, "[%s]", host.name) : host.name;
        for (size_t i = 0; i < ACCESS_NAME_BYTES_MAX && host.name[i]; i++)
            host.node.name[i] = (char)(host.name[i] == ':' ? '_' : host.name[i]);
        problem = host_problem(setup, &host);
    }
    size_t idx = 0;
    while (!problem && idx < setup->host_count && strcmp(setup->hosts[idx].name, host.name) != 0)
        idx++;
    if (idx == SETUP_HOSTS_MAX) problem = "is one too many: add further nodes with a join token";
    if (problem) {
        refuse(setup,
               setup_text(setup, "'%s'%s %s", given, named ? "" : " in " SETUP_HOST_LIST, problem));
        return;
    }
    setup->hosts[idx] = host;
    setup->host_count += idx == setup->host_count;
}

/* An interrupted first run may have left a partial list. */
static bool is_empty(DIR *directory) {
    for (const struct dirent *entry; (entry = readdir(directory));)
        if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0 &&
            !slice_has_prefix(slice_from_text(entry->d_name),
                              SLICE_LITERAL(SETUP_HOST_LIST ".partial-")))
            return false;
    return true;
}

static void read_hosts(struct setup *setup, DIR *directory) {
    struct buf list = {0};
    if (pem_file_exists(setup->directory, SETUP_HOST_LIST))
        setup->status = pem_file_read(setup->directory, SETUP_HOST_LIST, &list, &setup->error);
    else if (!is_empty(directory))
        refuse(setup, setup_text(setup, "%s holds something else: name a new or empty folder",
                                 setup->directory));
    char *rest = buf_text(&list);
    for (const char *line; (line = strsep(&rest, "\n"));)
        if (line[0]) add_host(setup, line, false);
    buf_done(&list);
}

static void add_named_hosts(struct setup *setup, const struct config_list *operands) {
    setup->is_new = setup->host_count == 0;
    for (size_t i = 0; i < setup->host_count; i++)
        setup->hosts[i].named = operands->count == 1;
    for (size_t i = 1; i < operands->count; i++)
        add_host(setup, operands->items[i].text, true);
    if (setup->host_count < SETUP_MEMBERS)
        refuse(setup, setup_text(setup,
                                 "the folder '%s' holds no cluster yet, and a new one needs three "
                                 "hosts to survive the loss of one: run `flotilla setup DIR HOST "
                                 "HOST HOST`, or `flotilla dev-cluster` on one machine",
                                 operands->items[0].text));
}

/* ---- the backup ---- */

static const char *directory_problem(struct slice path) {
    static const char *const hidden[] = {"/home", "/root", "/tmp", "/var/tmp", "/run"};
    if (path.len < 2 || path.data[0] != '/' || !backup_url_is_plain(path, "._-/"))
        return "give s3://BUCKET/PATH, or the absolute path of a directory on the first host, in "
               "letters, digits and ._-/";
    for (size_t i = 0; i < sizeof(hidden) / sizeof(hidden[0]); i++) {
        size_t len = strlen(hidden[i]);
        if (slice_has_prefix(path, slice_from_text(hidden[i])) &&
            (path.len == len || path.data[len] == '/'))
            return "the backup's unit cannot use home or temporary directories; choose one such "
                   "as /mnt/backups/flotilla";
    }
    return NULL;
}

static const char *describe_s3(struct setup *setup, const struct setup_options *options) {
    struct slice server;
    const char *problem = backup_url_parse_endpoint(options->s3_endpoint, &server);
    if (problem) return problem;
    setup->insecure_endpoint = backup_url_is_exposed(options->s3_endpoint);
    if (setup->insecure_endpoint && !options->insecure_endpoint)
        return "--s3-endpoint is not on loopback, so the network could read the backup; use "
               "https://" BACKUP_URL_PLAINTEXT_ADVICE;
    if (!backup_url_is_plain(slice_from_text(options->s3_region), "_-"))
        return "give an --s3-region such as eu-west-1";
    setup->backup = setup_text(
        setup, "to: %s\ns3-endpoint: \"%s\"\n%s", options->backup, options->s3_endpoint,
        options->s3_region[0] ? setup_text(setup, "s3-region: %s\n", options->s3_region) : "");
    if (options->s3_credentials_file[0])
        setup->status =
            secret_read_file(options->s3_credentials_file, &setup->error, &setup->s3_credentials);
    return NULL;
}

static void describe_backup(struct setup *setup, const struct setup_options *options, bool given) {
    struct backup_url url = {0};
    const char *problem = given ? backup_url_parse(options->backup, &url) : NULL;
    if (!problem && url.kind == BACKUP_URL_S3) {
        problem = describe_s3(setup, options);
    } else if (!problem && (options->s3_endpoint[0] || options->s3_region[0] ||
                            options->s3_credentials_file[0])) {
        problem = "the --s3 options need a target of the form s3://BUCKET/PATH";
    } else if (!problem && given) {
        problem = directory_problem(url.kind == BACKUP_URL_DIRECTORY ? url.path : SLICE_EMPTY);
        setup->backup = setup_text(setup, "to: %.*s\n", (int)url.path.len, url.path.data);
    }
    if (problem) refuse(setup, setup_text(setup, "--backup: %s", problem));
}

/* An unset shell variable must neither turn encryption off nor choose the default period. */
static void describe_terms(struct setup *setup, const struct setup_options *options,
                           const struct command_args *args) {
    uint64_t keep_ms = 0;
    if (options->backup_keep[0] || common_is_given_empty(args, "--backup-keep"))
        setup->keep = options->backup_keep;
    if (setup->keep && !(backup_url_is_plain(slice_from_text(setup->keep), ". ") &&
                         keep_for_parse(setup->keep, &keep_ms)))
        refuse(setup, "--backup-keep must be " KEEP_FOR_HELP);
    if (keep_ms > 0 && keep_ms < KEEP_FOR_PLAUSIBLE_MS)
        refuse(setup, "--backup-keep must be at least 1h; m stands for minutes");
    if (common_is_given_empty(args, "--backup-key-file"))
        refuse(setup, "--backup-key-file is empty; give it a value, or leave it out");
    if (!options->backup_key_file[0]) return;
    if (!setup->backup)
        refuse(setup, "--backup-key-file needs --backup with a new target; a standby gets the key "
                      "from its primary's folder");
    setup_read_key(setup, options->backup_key_file);
}

static void describe_standby(struct setup *setup, const struct setup_options *options,
                             const struct command_args *args) {
    const bool is_standby = options->standby_of[0] || common_is_given_empty(args, "--standby-of");
    setup->is_drill = options->drill_of[0] || common_is_given_empty(args, "--drill-of");
    if (!is_standby && !setup->is_drill) return;
    const char *folder = is_standby ? options->standby_of : options->drill_of;
    char own[PATH_MAX];
    char primary[PATH_MAX];
    if (is_standby && setup->is_drill)
        refuse(setup, "give either --standby-of or --drill-of");
    else if (setup->backup)
        refuse(setup,
               "a standby takes no backups: leave out --backup, and add it after a promotion");
    else if (realpath(options->operands.items[0].text, own) && realpath(folder, primary) &&
             strcmp(own, primary) == 0)
        refuse(setup, "a cluster cannot be its own standby: name a new folder first");
    else
        setup_read_primary(setup, folder);
}

/* ---- the command ---- */

/* Returns it locked, or NULL after a failure. Bad input must not leave a new directory behind. */
static DIR *open_directory(struct setup *setup, const struct config_list *operands) {
    char absolute[PATH_MAX];
    const char *path = operands->items[0].text;
    struct stat found;
    if (stat(path, &found) != 0) {
        if (strpbrk(path, ".:") && normalize(setup, path))
            refuse(setup, setup_text(setup,
                                     "'%s' looks like a host, but the folder comes first; for a "
                                     "folder of that name, write ./%s",
                                     path, path));
        add_named_hosts(setup, operands);
        setup_refuse_primary_hosts(setup);
        setup->host_count = 0;
        if (!setup->status) setup->status = common_make_directory(path, &setup->error);
    }
    if (setup->status) return NULL;
    DIR *directory = opendir(path);
    if (!directory || !realpath(path, absolute))
        refuse(setup, setup_text(setup, "cannot open '%s': %s; name a new or empty folder", path,
                                 strerror(errno)));
    else if (flock(dirfd(directory), LOCK_EX) != 0)
        refuse(setup, setup_text(setup, "cannot lock %s: %s; name a folder on a local disk", path,
                                 strerror(errno)));
    else
        setup->directory = setup_text(setup, "%s", absolute);
    return directory;
}

static void print_standby_notes(struct setup *setup) {
    printf("It is a standby%s CA. The follower runs on %s, as the user root.\n",
           setup->is_drill ? " for drills, with its own" : ", with its primary's",
           setup->hosts[0].name);
    if (!setup->is_new && !setup->is_drill)
        printf("The folder had a cluster already. Wait until `flotilla standby switch` there says "
               "that it may be\nemptied, or you have reconciled the lost writes that it reports. "
               "Then stop its units on all hosts,\nand move *-main out of /var/lib/flotilla. Only "
               "then take these steps, which end its backup.\n");
}

/* Options are never replaced, and those of 0.5.0 or earlier have this line commented out. */
static void warn_of_founder(struct setup *setup) {
    const char *folder = setup_host_folder(setup, &setup->hosts[0]);
    if (!strstr(setup_text_of(setup, folder, "placement-main.yaml"), "\n#join:")) return;
    printf(
        "%s would create a second cluster if it lost its data. To prevent that, enable \"join\"\n"
        "and add \"bootstrap: true\" in each placement-main.yaml, here and in /etc/flotilla.\n",
        setup->hosts[0].name);
}

static void print_copy_step(struct setup *setup) {
    printf("\n1. Copy the folders to the hosts, which need Flotilla's package or archive:\n");
    for (size_t i = 0; i < setup->host_count; i++)
        if (setup->hosts[i].named)
            printf("    scp -rp %s/host-%s %s:\n", setup_quote(setup, setup->directory),
                   setup->hosts[i].name, setup_quote(setup, setup->hosts[i].bracketed));
}

static void print_steps(struct setup *setup) {
    const char *directory = setup_quote(setup, setup->directory);
    const struct setup_host *hosts = setup->hosts, *end = hosts + setup->host_count;
    printf("%s has a folder for each of %zu hosts. Placement runs on %s, %s and %s.\n"
           "Keep its folder operator/ secret, and off the hosts.\n",
           directory, setup->host_count, hosts[0].name, hosts[1].name, hosts[2].name);
    if (setup->is_new) printf("Renew the certificates within two years.\n");
    setup_print_backup_terms(setup);
    warn_of_founder(setup);
    setup_note_differences(setup);
    if (setup->followed) print_standby_notes(setup);
    print_copy_step(setup);
    printf("\n2. Start the servers, in any order:\n");
    for (const struct setup_host *host = hosts; host < end; host++)
        if (host->named) printf("    ssh -t %s sudo sh host-%s/start.sh\n", host->name, host->name);
    const bool lacks_user = setup->backup && !setup_is_born_with_user(setup);
    if (lacks_user)
        printf("\n3. Let the backup read the cluster:\n    sh %s/operator/" SETUP_ADD_USER "\n",
               directory);
    printf("\n%d. Check the cluster:\n    sh %s/operator/check.sh\n", lacks_user ? 4 : 3,
           directory);
    printf("\nCommands then reach the cluster after `. %s/operator/env`.\n"
           "The console is at https://%s:" SETUP_CONSOLE_PORT "/. To log in, import "
           "operator/root/browser.p12\n(password: " SETUP_BROWSER_PASSWORD
           ") and operator/root/ca.crt into a separate browser profile.\n",
           directory, hosts[0].bracketed);
}

static void set_up(struct setup *setup, const struct config_list *operands) {
    DIR *directory = open_directory(setup, operands);
    if (!setup->status) read_hosts(setup, directory);
    if (!setup->status) add_named_hosts(setup, operands);
    setup_refuse_primary_hosts(setup);
    if (setup->backup) setup->hosts[0].named = true;
    for (size_t i = 0; setup->followed && i < SETUP_MEMBERS; i++)
        setup->hosts[i].named = true;
    if (!setup->status) setup_write_folders(setup);
    if (!setup->status) print_steps(setup);
    if (directory) (void)closedir(directory); /* only read from */
}

static void print_update_steps(struct setup *setup) {
    printf("The folder's units and scripts are up to date. Options and keys were left alone.\n");
    warn_of_founder(setup);
    for (size_t i = 0; i < setup->host_count; i++)
        setup->hosts[i].named = true;
    print_copy_step(setup);
    printf("\n2. Update the installed units. Each server takes its own at its next restart:\n");
    for (size_t i = 0; i < setup->host_count; i++)
        printf("    ssh -t %s sudo sh host-%s/start.sh --update\n", setup->hosts[i].name,
               setup->hosts[i].name);
}

static void update_folder(struct setup *setup, const struct setup_options *options) {
    const char *path = options->operands.items[0].text;
    const char *no_cluster = setup_text(
        setup, "'%s' holds no cluster: name a folder that `flotilla setup` has written", path);
    if (options->diff && options->update) refuse(setup, "give either --diff or --update");
    if (options->operands.count > 1 || setup->backup || setup->keep || setup->followed)
        refuse(setup, "--diff and --update take only the folder: change hosts, the backup or the "
                      "standby in a run of its own");
    if (!pem_file_exists(path, SETUP_HOST_LIST)) refuse(setup, no_cluster);
    if (setup->status) return;
    DIR *directory = open_directory(setup, &options->operands);
    if (!setup->status) read_hosts(setup, directory);
    if (setup->host_count < SETUP_MEMBERS) refuse(setup, no_cluster);
    if (!setup->status && options->diff) setup_show_differences(setup);
    if (!setup->status && options->update) setup_update(setup);
    if (!setup->status && options->update) print_update_steps(setup);
    if (directory) (void)closedir(directory); /* only read from */
}

#define SWITCH(name, field, help)                                                      \
    OPTION_OF(struct setup_options, name, CONFIG_BOOL, field, "false", "", 0, 0, help, \
              .flag_only = true)
#define OPTION(name, kind, field, help) \
    OPTION_OF(struct setup_options, name, kind, field, "", "", 0, 0, help)

static const struct config_option option_list[] = {
    OPTION("backup", CONFIG_TEXT, backup,
           "run a continuous backup on the first host, to a directory there or s3://BUCKET/PATH"),
    OPTION("backup-keep", CONFIG_TEXT, backup_keep,
           "the period that the backup keeps, or " KEEP_FOR_FOREVER
           "; if empty, " SETUP_KEEP_DEFAULT " in a new folder, and otherwise no change"),
    OPTION("backup-key-file", CONFIG_PATH, backup_key_file,
           "encrypt the backup with the key in this file, which `openssl rand -hex 32` can make"),
    OPTION("s3-endpoint", CONFIG_TEXT, s3_endpoint, "the S3 server, as https://HOST[:PORT]"),
    OPTION("s3-region", CONFIG_TEXT, s3_region, "the region of the bucket"),
    OPTION("s3-credentials-file", CONFIG_PATH, s3_credentials_file,
           "copy the backup's S3 credentials from this file"),
    INSECURE_ENDPOINT_OPTION(struct setup_options, insecure_endpoint),
    OPTION("standby-of", CONFIG_PATH, standby_of,
           "write a standby of the cluster in this folder: it shares that one's CA, starts closed "
           "to writes, "
           "and follows its backup"),
    OPTION("drill-of", CONFIG_PATH, drill_of,
           "like --standby-of, but for a drill: with a CA of its own, so that no certificate of "
           "its hosts is valid at that cluster"),
    SWITCH("diff", diff, "show what --update would change, and change nothing"),
    SWITCH("update", update,
           "bring the folder's units and scripts up to this release, and keep your edits, options "
           "and keys"),
};

static const struct config_table table = {
    .command = "setup",
    .synopsis = "Writes a secure cluster into DIR: a folder for each of three or more hosts, with "
                "certificates, options and systemd units, and one that stays with you. It then "
                "prints how to copy, start and check them. A HOST is a DNS name or an IP address. "
                "Run it again to add a host or a backup; it never replaces a key.",
    .examples = "  flotilla setup prod db1.example db2.example db3.example --backup /mnt/backups\n"
                "  flotilla setup prod db4.example\n"
                "  flotilla setup prod --update\n"
                "  flotilla setup west dr1.example dr2.example dr3.example --standby-of prod\n",
    TABLE_OPTIONS(option_list),
    .operands = "DIR [HOST ...]",
    .operands_offset = offsetof(struct setup_options, operands),
    .operands_min = 1,
    .operands_max = SETUP_HOSTS_MAX + 1,
};

static int run(const struct command_args *args) {
    struct setup_options options = {0};
    struct setup setup = {0};
    int loaded = common_load(&table, args, &options, NULL);
    if (loaded != COMMON_GO_ON) return loaded;
    secret_forbid_core_dumps();
    describe_backup(&setup, &options, options.backup[0] || common_is_given_empty(args, "--backup"));
    describe_terms(&setup, &options, args);
    if (!setup.status) describe_standby(&setup, &options, args);
    const bool updates = options.diff || options.update;
    if (!setup.status && updates) update_folder(&setup, &options);
    if (!setup.status && !updates) set_up(&setup, &options.operands);
    if (setup.status) common_complain(table.command, &setup.error);
    int exit_code = common_exit_code(setup.status);
    setup_done(&setup);
    config_free_values(&table, &options);
    return exit_code;
}

const struct command command_setup = {
    .name = "setup",
    .help = "write certificates, options and units for a cluster's hosts",
    .run = run,
    .table = &table,
    .interruptible = true,
};
