/* `flotilla setup`: setup.c checks what was asked for and prints the steps, primary.c reads the
 * folder of a standby's primary, folders.c writes the files, and update.c renews them. README.md
 * has the rules. Threads: the main thread. */
#ifndef FLOTILLA_CMD_SETUP_SETUP_H
#define FLOTILLA_CMD_SETUP_SETUP_H

#include "base/access/secret.h"
#include "cmd/commands.h"
#include "rpc/security/tls/authority.h"

#define SETUP_MEMBERS 3u /* the first hosts, which also run placement */
#define SETUP_HOSTS_MAX 250u
#define SETUP_HOST_LIST "flotilla-hosts" /* the file that marks a folder as ours */
#define SETUP_BROWSER_PASSWORD "flotilla"
#define SETUP_CONSOLE_PORT "8001"
#define SETUP_BACKUP_OPTIONS "backup-main.yaml"
#define SETUP_S3_CREDENTIALS "s3-credentials"
#define SETUP_KEY_PREFIX "backup-key-"
#define SETUP_ADD_USER "add-backup-user.sh"
#define SETUP_BORN_WITH_USER "backup-user" /* in operator/: placement adds the backup's user */
#define SETUP_KEEP_DEFAULT "7d"

struct setup_host {
    const char *name;      /* a DNS name in lower case, or an IP address in its shortest form */
    const char *bracketed; /* as it stands before a port */
    struct principal node;
    bool named; /* on this command line */
};

/* Every text lasts until the command ends. */
struct setup {
    const char *directory; /* absolute, once it is open */
    struct setup_host hosts[SETUP_HOSTS_MAX];
    size_t host_count;
    bool is_new;        /* no host is recorded, so no certificate has been issued */
    const char *backup; /* the target's lines of YAML; NULL: none was given */
    /* Of a standby: the same for the backup that it follows, and its primary's CA. Else NULL. */
    const char *followed, *primary_ca;
    bool is_drill;                /* a standby with a CA of its own, so without `primary_ca` */
    const char *primary_hosts;    /* likewise; each name stands between two line ends */
    struct secret s3_credentials; /* of either target; empty: there are none */
    bool insecure_endpoint;       /* its job needs that flag */
    struct secret key;            /* likewise */
    const char *key_name;         /* of its file; NULL: there is none */
    const char *keep;             /* --backup-keep; NULL: it was not given */
    bool keep_changed;            /* in options that a host may have installed already */
    struct authority *authority;
    enum status status; /* of the first failure; nothing is written after it */
    struct buf error;   /* its sentence */
    struct buf texts;   /* the pointers that setup_text has returned */
};

/* The line of a job's environment file that allows plaintext to its S3 server. */
#define SETUP_INSECURE_ENDPOINT "FLAGS=--insecure-endpoint"

extern const struct command command_setup;

/* Formats a text that `setup` owns. */
const char *setup_text(struct setup *setup, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
const char *setup_quote(struct setup *setup, const char *word); /* for a shell */
/* Records a failure, unless there already is one. */
void setup_fail(struct setup *setup, enum status status, const char *sentence);
/* The caller may change the text. It is empty after a failure. */
char *setup_read_text(struct setup *setup, const char *folder, const char *name);
/* The one that was given. */
static inline const char *setup_standby_flag(const struct setup *setup) {
    return setup->is_drill ? "--drill-of" : "--standby-of";
}

void setup_refuse_primary_hosts(struct setup *setup); /* for a standby */
/* For a standby: finds the CA and the backup in the folder of its primary. */
void setup_read_primary(struct setup *setup, const char *folder);
const char *setup_host_folder(struct setup *setup, const struct setup_host *host);
/* Whether the folder had a backup from its first run, so before any server could start. */
bool setup_is_born_with_user(struct setup *setup);
/* Empty if the file is missing. */
const char *setup_text_of(struct setup *setup, const char *folder, const char *name);
void setup_replace(struct setup *setup, const char *folder, const char *name, struct slice bytes);

/* backup_terms.c: the backup's key, and the period that it keeps. */
void setup_read_key(struct setup *setup, const char *path);
/* Records the period for this folder's later backups, and gives it to the present one. */
void setup_record_keep(struct setup *setup);
const char *setup_keep_line(struct setup *setup); /* for the options of a new backup */
void setup_print_backup_terms(struct setup *setup);

/* update.c: the units and scripts. */
/* Writes one, and records its text, so that an update can tell the operator's edits. */
void setup_ship(struct setup *setup, const char *folder, const char *name, const char *text);
void setup_note_differences(struct setup *setup); /* prints nothing if there are none */
void setup_show_differences(struct setup *setup);
void setup_update(struct setup *setup); /* EXISTS: the operator must merge some edits */

/* Writes whatever the open directory lacks. */
void setup_write_folders(struct setup *setup);
void setup_done(struct setup *setup);

/* The scripts, and the packages' units and accounts, which embed.sh puts into the binary. */
extern const char setup_file_start[], setup_file_renew[], setup_file_check[],
    setup_file_add_backup_user[], setup_file_flotilla[], setup_file_flotilla_placement[],
    setup_file_flotilla_node[], setup_file_flotilla_backup[], setup_file_flotilla_standby[];

#endif
