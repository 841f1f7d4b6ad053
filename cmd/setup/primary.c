/* What a standby takes from the folder that `flotilla setup` has written for its primary. */
#include <limits.h>
#include <stdlib.h>

#include "cmd/setup/setup.h"
#include "rpc/security/tls/pem.h"

#define KEY_FOLDER "key-file: /etc/flotilla/certs/backup-main/"

static void refuse(struct setup *setup, const char *sentence) {
    setup_fail(setup, STATUS_INVALID,
               setup_text(setup, "%s: %s", setup_standby_flag(setup), sentence));
}

static bool has_key(const char *line, const char *key) {
    return strncmp(line, key, strlen(key)) == 0 && line[strlen(key)] == ':';
}

/* The options that say where the backup is, in the follower's words. */
static void read_target(struct setup *setup, const char *host_folder) {
    static const char *const shared[] = {"s3-endpoint", "s3-region", "s3-ca-file", "key-file"};
    const char *from = NULL;
    const char *others = "";
    char *rest = setup_read_text(setup, host_folder, SETUP_BACKUP_OPTIONS);
    for (const char *line; (line = strsep(&rest, "\r\n"));) {
        if (has_key(line, "to")) from = line + strlen("to");
        if (slice_has_prefix(slice_from_text(line), SLICE_LITERAL(KEY_FOLDER SETUP_KEY_PREFIX)) &&
            !setup->key_name) {
            setup_read_key(setup, setup_text(setup, "%s/certs/backup-main/%s", host_folder,
                                             line + strlen(KEY_FOLDER)));
            continue;
        }
        for (size_t i = 0; i < sizeof shared / sizeof shared[0]; i++)
            if (has_key(line, shared[i])) others = setup_text(setup, "%s%s\n", others, line);
    }
    if (from)
        setup->followed = setup_text(setup, "from%s\n%s", from, others);
    else
        refuse(setup, setup_text(setup, "%s/" SETUP_BACKUP_OPTIONS " has no line `to: TARGET`",
                                 host_folder));
}

static void read_credentials(struct setup *setup, const char *host_folder) {
    const char *certs = setup_text(setup, "%s/certs/backup-main", host_folder);
    if (setup->status || !pem_file_exists(certs, SETUP_S3_CREDENTIALS)) return;
    setup->status = secret_read_file(setup_text(setup, "%s/" SETUP_S3_CREDENTIALS, certs),
                                     &setup->error, &setup->s3_credentials);
}

void setup_refuse_primary_hosts(struct setup *setup) {
    for (size_t i = 0; setup->primary_hosts && i < setup->host_count; i++) {
        const char *name = setup->hosts[i].name;
        if (strstr(setup->primary_hosts, setup_text(setup, "\n%s\n", name)))
            refuse(setup, setup_text(setup, "%s is a host of the primary; name other hosts", name));
    }
}

static void find_authority(struct setup *setup, const char *folder) {
    char absolute[PATH_MAX];
    const char *ca_dir = setup_text(setup, "%s/operator/ca", folder);
    if (pem_file_exists(ca_dir, AUTHORITY_FILE_KEY) && realpath(ca_dir, absolute))
        setup->primary_ca = setup_text(setup, "%s", absolute);
    else
        refuse(setup,
               setup_text(setup, "the primary's CA is missing from %s: put it back", ca_dir));
}

void setup_read_primary(struct setup *setup, const char *folder) {
    if (!pem_file_exists(folder, SETUP_HOST_LIST)) {
        refuse(setup, setup_text(setup,
                                 "give the folder that `flotilla setup` has written for the "
                                 "primary; '%s' is none",
                                 folder));
        return;
    }
    if (!setup->is_drill) find_authority(setup, folder);
    if (setup->status) return;
    char *hosts = setup_read_text(setup, folder, SETUP_HOST_LIST);
    setup->primary_hosts = setup_text(setup, "\n%s", hosts);
    const char *host_folder = setup_text(setup, "%s/host-%s", folder, strsep(&hosts, "\n"));
    if (!pem_file_exists(host_folder, SETUP_BACKUP_OPTIONS)) {
        refuse(setup, setup_text(setup,
                                 "a standby follows a backup, and the primary has none: add "
                                 "one with `flotilla setup %s --backup TARGET`",
                                 setup_quote(setup, folder)));
        return;
    }
    read_target(setup, host_folder);
    read_credentials(setup, host_folder);
    const char *variables = setup_text_of(setup, host_folder, "backup-main.env");
    setup->insecure_endpoint = strstr(variables, SETUP_INSECURE_ENDPOINT) != NULL;
}
