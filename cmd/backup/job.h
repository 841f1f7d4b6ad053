/* What the commands of backup, restore and feed share: their options, and a loop with the ports
 * that the state machines of backup/ run on. Threads: the main thread, which is the loop's.
 */
#ifndef FLOTILLA_CMD_BACKUP_JOB_H
#define FLOTILLA_CMD_BACKUP_JOB_H

#include "cmd/backup/insecure_endpoint.h"
#include "layers/backup/restore/restore.h"
#include "program/common.h"
#include "rpc/router/router_runtime.h"

/* The field `job` of a command's options. What the command's table lacks stays NULL. */
struct job_options {
    struct common_options common;
    bool skips_cluster; /* set before job_main: the options of the connection have no effect */
    char *placement;
    uint64_t timeout_ms;
    uint64_t retry_for_s;
    char *url, *key_file, *temp_dir;
    char *s3_endpoint, *s3_region, *s3_credentials_file, *s3_ca_file;
    bool insecure_endpoint;
};

#define JOB_OPTION(type, name, kind, field, fallback, help) \
    OPTION_OF(type, name, kind, job.field, fallback, "", 0, 0, help)

#define JOB_RETRY_OPTION(type, help) \
    OPTION_OF(type, "retry-for", CONFIG_U64, job.retry_for_s, "300", "s", 1, 86400, help)
#define JOB_TEMP_DIR_OPTION(type)                           \
    JOB_OPTION(type, "temp-dir", CONFIG_PATH, temp_dir, "", \
               "merge a long chain of increments here instead of in TMPDIR or /var/tmp")

/* For a command that talks to a cluster. */
#define JOB_CLUSTER_OPTIONS(type)                                                \
    JOB_OPTION(type, "placement", CONFIG_ADDRESSES, placement, "127.0.0.1:7001", \
               "addresses of placement's members, comma-separated"),             \
        JOB_CONNECTION_OPTIONS(type)
#define JOB_CONNECTION_OPTIONS(type)                                                    \
    OPTION_OF(type, "timeout-ms", CONFIG_U64, job.timeout_ms, "10000", "ms", 1, 600000, \
              "give up if the cluster does not answer within this time at the start"),  \
        SECURITY_OPTIONS(offsetof(type, job.common.security)),                          \
        LOG_LEVEL_OPTION(offsetof(type, job.common.log_level), "error", "the lowest level to log")

#define JOB_S3_OPTIONS(type)                                                                   \
    JOB_OPTION(type, "s3-endpoint", CONFIG_TEXT, s3_endpoint, "",                              \
               "the S3 server, as https://HOST[:PORT]"),                                       \
        JOB_OPTION(type, "s3-region", CONFIG_TEXT, s3_region, "", "the region of the bucket"), \
        JOB_OPTION(type, "s3-credentials-file", CONFIG_PATH, s3_credentials_file, "",          \
                   "read S3 credentials from this file instead of the environment or ~/.aws"), \
        JOB_OPTION(type, "s3-ca-file", CONFIG_PATH, s3_ca_file, "",                            \
                   "trust the certificate authority in this file for the S3 server"),          \
        INSECURE_ENDPOINT_OPTION(type, job.insecure_endpoint)

/* For a command that opens a backup. `flag`: "to" or "from". */
#define JOB_TARGET_OPTIONS(type, flag) JOB_TARGET_OPTIONS_WITH(type, flag, NULL)
#define JOB_OPTIONAL_TARGET_OPTIONS(type) JOB_TARGET_OPTIONS_WITH(type, "from", "")
#define JOB_TARGET_OPTIONS_WITH(type, flag, fallback)                          \
    JOB_OPTION(type, flag, CONFIG_TEXT, url, fallback,                         \
               "the backup's location: a directory, or s3://BUCKET/PATH"),     \
        JOB_OPTION(type, "key-file", CONFIG_PATH, key_file, "",                \
                   "the file with the key that the backup is encrypted with"), \
        JOB_S3_OPTIONS(type)

struct job {
    const char *command; /* "backup run" */
    const struct job_options *options;
    struct rpc_loop *loop;
    /* --retry-for or else 30 s, unless it is set before job_open_target; UINT64_MAX: no end. */
    uint64_t patience_us;
    bool shares_files;  /* likewise: new files get the mode that the umask allows */
    bool passes_damage; /* for job_archive_new, as in backup_archive_config */
    /* After job_connect. */
    struct router_runtime *runtime;
    struct router *router;
    struct backup_control *control;
    /* After job_open_target. */
    struct backup_objects *objects; /* repeats failed calls for `patience_us` */
    const struct backup_key *key;   /* NULL: no --key-file */

    uint32_t signals; /* how many SIGINT and SIGTERM have come during job_run */
    struct buf error; /* job_main prints it, if it is not empty */
};

/* Loads the command's options into `values`, of which `options` is a member, and calls `body`.
 * Returns the exit code, which is that of `body`. Outside of job_run a signal ends the process. */
int job_main(const struct command_args *args, void *values, struct job_options *options,
             int (*body)(struct job *job, void *values));

/* Reads a --key-file, also for a command that is no job. False: `error` says why not. */
bool job_read_key(const char *path, const struct common_options *common, struct buf *error,
                  struct backup_key *ret_key) MUST_CHECK;

/* These two return CMD_OK, or the exit code with a sentence in `error`. */
int job_connect(struct job *job) MUST_CHECK; /* waits for the first range map */
/* Opens options->url and reads the key file. `writes`: also creates and probes the target. */
int job_open_target(struct job *job, bool writes) MUST_CHECK;
/* A call to it has failed, and is being repeated. */
bool job_target_is_failing(struct job *job);
const struct backup_retrying *job_retrying_target(struct job *job); /* NULL without a target */
/* The archive at the open target. Free it before job_close. */
struct backup_archive *job_archive_new(const struct job *job);
/* The ports of a restore, which are the job's. The archive is NULL without an open target. */
struct backup_restore_config job_restore_config(struct job *job);

/* For each tick of a job that stores its last changes after a signal. It has 20 seconds for that,
 * but after SIGTERM only while it advances: while `progress` changes, or the target works. */
bool job_is_out_of_time(struct job *job, uint64_t progress);
/* Tells the user of that time. `purpose`: "for the target". */
void job_tell_of_wait(const struct job *job, const char *purpose);

/* For a job that runs as a service: signals_ignore_hangups. Call it before job_main. */
void job_ignore_hangups(void);

/* As common_complain_text, for news that is no trouble: the journal does not get it as a warning.
 */
void job_inform(const char *command, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Tells the user now and then why the job makes no progress, and when it does again. NULL: it does.
 */
void job_warn_of_retry(struct job *job, const char *reason);

/* Runs the loop, and calls `tick` after every turn, until it returns JOB_DONE. Otherwise it returns
 * when it is due at the latest (UINT64_MAX: no matter). It must look at job->signals. */
#define JOB_DONE (UINT64_MAX - 1)
typedef uint64_t job_tick_fn(void *ctx, uint64_t now_us);
void job_run(struct job *job, job_tick_fn *tick, void *ctx);

/* Frees the ports, and the router, which answers its outstanding calls. Call it before freeing a
 * state machine that those callbacks would touch; otherwise job_main does it. */
void job_close(struct job *job);

#endif
