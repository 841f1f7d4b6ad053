/* Records gather in a batch in memory. A thread writes one batch per interval.
 *
 * Each class of records has its own share of a batch, so one class cannot crowd out another. The
 * share also bounds what a stranger can make the disk write per second. */
#include "base/access/audit.h"

#include <pthread.h>
#include <stdio.h>
#include <time.h>

#include "base/assert.h"
#include "base/json.h"
#include "base/log.h"
#include "base/mutex.h"
#include "base/telemetry/process.h"
#include "base/telemetry/rotating_file.h"
#include "base/utc.h"

#define INTERVAL_NS 100000000
#define FIELD_BYTES_MAX 1024u

METRICS_DEFINE(audit, AUDIT_METRICS)

enum record_class {
    CLASS_OTHER,
    CLASS_ADMIN,
    CLASS_DELEGATED,
    CLASS_LOGIN,
    CLASS_DATA,
    CLASS_COUNT
};

/* The file of CLASS_OTHER is the main one: it also gets the records of the other classes. */
static const struct {
    const char *suffix;
    size_t batch_bytes_max;
} classes[CLASS_COUNT] = {
    [CLASS_OTHER] = {"", 128u << 10},
    [CLASS_ADMIN] = {".admin", 8u << 20},
    [CLASS_DELEGATED] = {".delegated", 128u << 10},
    [CLASS_LOGIN] = {".logins", 1u << 20},
    [CLASS_DATA] = {".data", 1u << 20},
};

struct batch {
    struct buf lines[CLASS_COUNT]; /* for each file */
    size_t bytes[CLASS_COUNT];     /* of each share, used */
    uint64_t dropped;              /* records */
};

static struct {
    pthread_mutex_t mutex; /* guards `open` and `batch` */
    pthread_cond_t changed;
    bool open;
    struct batch batch;
    bool keys, has_files;
    pthread_t writer;
    struct rotating_file files[CLASS_COUNT]; /* the writer's */
    bool failing[CLASS_COUNT];               /* the writer's: the last write failed */
} audit = {.mutex = PTHREAD_MUTEX_INITIALIZER, .changed = PTHREAD_COND_INITIALIZER};

/* ---- records ---- */

static cJSON *begin_record(const char *kind) {
    cJSON *record = json_object();
    json_add_text(record, "time", utc_format_now().text);
    json_add_text(record, "kind", kind);
    return record;
}

static void add_field(cJSON *record, const char *name, struct slice bytes) {
    if (bytes.len > FIELD_BYTES_MAX) {
        bytes.len = FIELD_BYTES_MAX;
        if (!cJSON_HasObjectItem(record, "truncated")) json_add_bool(record, "truncated", true);
    }
    if (bytes.len > 0) json_add_escaped(record, name, bytes);
}

static cJSON *make_record(const struct audit_event *event) {
    static const char *const kinds[] = {[AUDIT_LOGIN] = "login",
                                        [AUDIT_ADMIN] = "admin",
                                        [AUDIT_REFUSAL] = "refusal",
                                        [AUDIT_DATA] = "data"};
    cJSON *record = begin_record(kinds[event->kind]);
    add_field(record, "principal", slice_from_text(event->principal));
    if (event->address) add_field(record, "address", slice_from_text(event->address));
    add_field(record, "action", slice_from_text(event->action));
    add_field(record, "detail", event->detail);
    if (event->key.len > 0) json_add_u64(record, "key_bytes", event->key.len);
    if (audit.keys) add_field(record, "key", event->key);
    json_add_bool(record, "succeeded", event->succeeded);
    return record;
}

static void batch_add_take(struct batch *batch, enum record_class of, cJSON *record) {
    struct buf *all = &batch->lines[CLASS_OTHER];
    size_t before = all->len;
    json_print_take(all, record);
    buf_append_byte(all, '\n');
    struct slice line = slice_make(all->data + before, all->len - before);
    batch->bytes[of] += line.len;
    if (of != CLASS_OTHER) buf_append(&batch->lines[of], line);
}

static enum record_class class_of(const struct audit_event *event) {
    if (event->kind == AUDIT_DATA) return CLASS_DATA;
    if (event->kind == AUDIT_ADMIN) return event->delegated ? CLASS_DELEGATED : CLASS_ADMIN;
    return event->kind == AUDIT_LOGIN && event->succeeded ? CLASS_LOGIN : CLASS_OTHER;
}

/* Under the mutex. False: its share of the batch is full. */
static bool enqueue(const struct audit_event *event) {
    enum record_class of = class_of(event);
    if (!audit.open) return true;
    if (of != CLASS_DATA && audit.batch.bytes[of] >= classes[of].batch_bytes_max) return false;
    batch_add_take(&audit.batch, of, make_record(event));
    ASSERT(pthread_cond_signal(&audit.changed) == 0);
    return true;
}

void audit_record(const struct audit_event *event) {
    mutex_lock(&audit.mutex);
    if (!enqueue(event)) {
        audit.batch.dropped++;
        metric_add(&metric_audit_records_dropped_total, 1);
    }
    mutex_unlock(&audit.mutex);
}

bool audit_try_record(const struct audit_event *event) {
    mutex_lock(&audit.mutex);
    bool taken = enqueue(event);
    mutex_unlock(&audit.mutex);
    return taken;
}

bool audit_has_room_for_data(void) {
    mutex_lock(&audit.mutex);
    bool has_room = audit.batch.bytes[CLASS_DATA] < classes[CLASS_DATA].batch_bytes_max;
    mutex_unlock(&audit.mutex);
    return has_room;
}

/* ---- the writer ---- */

static void write_lines(enum record_class of, struct slice lines) {
    struct buf error = {0};
    /* A stranger must not be able to cause syncs. */
    bool sync = of != CLASS_OTHER;
    bool failed = rotating_file_append(&audit.files[of], lines, sync, &error) != STATUS_OK;
    if (failed) metric_add(&metric_audit_write_failures_total, 1);
    if (failed && !audit.failing[of])
        log_error("audit_records_lost", "error=\"%.*s\" way_out=\"check the disk of --audit-log\"",
                  (int)error.len, (const char *)error.data);
    audit.failing[of] = failed;
    buf_done(&error);
}

static void log_lines(const char *lines) {
    for (const char *line = lines; *line; line = strchr(line, '\n') + 1)
        log_write(LOG_INFO, "audit", "record=%.*s", (int)strcspn(line, "\n"), line);
}

static void write_batch_take(struct batch *batch) {
    if (batch->dropped > 0) {
        cJSON *record = begin_record("dropped");
        json_add_u64(record, "records", batch->dropped);
        batch_add_take(batch, CLASS_OTHER, record);
    }
    for (enum record_class of = 0; of < CLASS_COUNT; of++) {
        struct buf *lines = &batch->lines[of];
        if (audit.has_files && lines->len > 0) write_lines(of, slice_from_buf(lines));
        if (!audit.has_files && of != CLASS_OTHER) log_lines(buf_text(lines));
        buf_done(lines);
    }
}

static void *run_writer(void *ctx) {
    process_name_thread("audit");
    for (;;) {
        mutex_lock(&audit.mutex);
        while (audit.open && audit.batch.lines[CLASS_OTHER].len == 0)
            ASSERT(pthread_cond_wait(&audit.changed, &audit.mutex) == 0);
        struct batch batch = audit.batch;
        audit.batch = (struct batch){0};
        bool last = !audit.open;
        mutex_unlock(&audit.mutex);
        write_batch_take(&batch);
        if (last) return NULL;
        (void)nanosleep(&(struct timespec){.tv_nsec = INTERVAL_NS}, NULL); /* shorter is harmless */
    }
}

/* ---- opening and closing ---- */

static void set_open(bool open) {
    mutex_lock(&audit.mutex);
    audit.open = open;
    ASSERT(pthread_cond_signal(&audit.changed) == 0);
    mutex_unlock(&audit.mutex);
}

static void release_files(void) {
    for (enum record_class of = 0; of < CLASS_COUNT; of++)
        rotating_file_done(&audit.files[of]);
}

enum status audit_open(const struct audit_config *config, struct buf *error) {
    ASSERT(!audit.open);
    audit.has_files = config->path != NULL;
    for (enum record_class of = 0; audit.has_files && of < CLASS_COUNT; of++) {
        struct rotating_file *file = &audit.files[of];
        buf_printf(&file->path, "%s%s", config->path, classes[of].suffix);
        file->bytes_max = config->file_bytes_max;
        file->files_kept = config->files_kept;
        enum status status = rotating_file_append(file, SLICE_EMPTY, false, error);
        if (status != STATUS_OK) {
            release_files();
            return status;
        }
    }
    audit.keys = config->keys;
    set_open(true);
    if (pthread_create(&audit.writer, NULL, run_writer, NULL) != 0)
        fatal("cannot start the audit log's thread; raise the limit on threads (ulimit -u)");
    return STATUS_OK;
}

void audit_close(void) {
    if (!audit.open) return;
    set_open(false);
    ASSERT(pthread_join(audit.writer, NULL) == 0);
    release_files();
}
