/* The key of the backup that `flotilla setup` writes, and the period that it keeps. */
#include <openssl/sha.h>
#include <stdio.h>

#include "cmd/backup/keep_for.h"
#include "cmd/setup/setup.h"
#include "layers/backup/archive/key.h"
#include "rpc/security/tls/pem.h"

/* In operator/. A folder of 0.5.0 or earlier lacks it, and so its backups are not pruned. */
#define KEEP_FILE "backup-keep"
#define KEEP_OPTION "\nkeep-for:"

/* Each key has its own name, so that none is ever replaced: it may be the last copy. */
void setup_read_key(struct setup *setup, const char *path) {
    struct backup_key key;
    uint8_t hash[SHA256_DIGEST_LENGTH];
    if (!setup->status) setup->status = secret_read_file(path, &setup->error, &setup->key);
    if (setup->status) return;
    if (!backup_key_parse(slice_from_secret(&setup->key), &key)) {
        setup_fail(setup, STATUS_INVALID,
                   setup_text(setup, "%s has no key: " BACKUP_KEY_FILE_HELP, path));
        return;
    }
    SHA256(key.bytes, sizeof(key.bytes), hash);
    explicit_bzero(&key, sizeof(key));
    setup->key_name =
        setup_text(setup, SETUP_KEY_PREFIX "%02x%02x%02x%02x", hash[0], hash[1], hash[2], hash[3]);
}

static const char *operator_folder(struct setup *setup) {
    return setup_text(setup, "%s/operator", setup->directory);
}

/* With a line end in front, and only that if the cluster has no backup. */
static const char *backup_options(struct setup *setup) {
    const char *folder = setup_host_folder(setup, &setup->hosts[0]);
    return setup_text(setup, "\n%s", setup_text_of(setup, folder, SETUP_BACKUP_OPTIONS));
}

static const char *period_in(struct setup *setup, const char *options) {
    const char *value = strstr(options, KEEP_OPTION);
    if (!value) return KEEP_FOR_FOREVER;
    value += strlen(KEEP_OPTION);
    value += strspn(value, " ");
    return setup_text(setup, "%.*s", (int)strcspn(value, "\r\n"), value);
}

static void change_period(struct setup *setup) {
    const char *options = backup_options(setup);
    if (!options[1] || strcmp(period_in(setup, options), setup->keep) == 0) return;
    const char *line = strstr(options, KEEP_OPTION);
    const char *rest = line ? strchrnul(line + 1, '\n') : "\n";
    const size_t kept = line ? (size_t)(line - options) : strlen(options);
    const char *changed =
        setup_text(setup, "%.*s" KEEP_OPTION " %s%s", (int)kept, options, setup->keep, rest);
    setup_replace(setup, setup_host_folder(setup, &setup->hosts[0]), SETUP_BACKUP_OPTIONS,
                  slice_from_text(changed + 1));
}

void setup_record_keep(struct setup *setup) {
    const char *folder = operator_folder(setup);
    if (setup->keep) {
        setup->keep_changed = backup_options(setup)[1] != '\0';
        setup_replace(setup, folder, KEEP_FILE, slice_from_text(setup->keep));
        change_period(setup);
    } else if (setup->is_new && !pem_file_exists(folder, KEEP_FILE)) {
        setup_replace(setup, folder, KEEP_FILE, SLICE_LITERAL(SETUP_KEEP_DEFAULT));
    }
}

const char *setup_keep_line(struct setup *setup) {
    const char *period = setup_text_of(setup, operator_folder(setup), KEEP_FILE);
    return period[0] ? setup_text(setup, "keep-for: %s\n", period) : "";
}

void setup_print_backup_terms(struct setup *setup) {
    const char *options = backup_options(setup);
    const char *period = period_in(setup, options);
    if (!options[1]) return;
    if (strcmp(period, KEEP_FOR_FOREVER) == 0)
        printf(
            "The backup is never pruned, so it grows without end; --backup-keep sets a period.\n");
    else
        printf("The backup keeps the last %s, and removes what is older.\n", period);
    printf("It includes placement's state, and is %s.\n",
           strstr(options, "\nkey-file:")
               ? "encrypted: keep a copy of the key away from the cluster"
               : "not encrypted");
    if (setup->keep_changed)
        printf("start.sh keeps installed options. If the backup runs already, set \"keep-for: %s\" "
               "in\n/etc/flotilla/" SETUP_BACKUP_OPTIONS
               " on %s, and restart flotilla-backup@main there.\n",
               period, setup->hosts[0].name);
}
