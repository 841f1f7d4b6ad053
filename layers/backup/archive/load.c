/* Brings the catalog up to date: finds the newest manifest, and reads up to it from the last one
 * known, or else from its summary. The search begins with a listing, so a missing manifest is never
 * taken for the end of the chain. A listing may trail the puts, so gets look for what it lacks. */
#include "base/numbers.h"
#include "layers/backup/archive/state.h"
#include "layers/backup/archive/upkeep.h"

/* A prune may remove manifests while they are read. What stays missing is damage. */
#define ATTEMPTS_MAX 4

static backup_object_cb on_listed, on_probed, on_sought;

static void list_after(struct backup_archive *archive, const char *after) {
    struct backup_objects *objects = archive->config.objects;
    objects->list(objects, BACKUP_MANIFEST_FOLDER, after, on_listed, archive);
}

static void on_bad_manifest(struct backup_archive *archive) {
    const enum status status = archive->walk.status;
    if (status == STATUS_CORRUPTION && ++archive->load.attempts < ATTEMPTS_MAX) {
        backup_walk_stop(&archive->walk);
        list_after(archive, backup_manifest_name(archive->load.newest).text);
    } else if ((archive->config.passes_damage && backup_is_damage(status)) ||
               (archive->load.passed && status == STATUS_CORRUPTION)) {
        backup_archive_load_remains(archive);
    } else if (status == STATUS_CORRUPTION) {
        backup_archive_fail(
            archive, status,
            "%s; put back a good copy, or restart the backup, which then copies all keys anew. "
            "`flotilla backup verify` names the newest moment that is left",
            buf_text(&archive->walk.error));
    } else {
        backup_archive_fail_walk(archive);
    }
}

static void apply_arrived(void *ctx) {
    struct backup_archive *archive = ctx;
    struct backup_walk *walk = &archive->walk;
    while (backup_walk_next(walk)) {
        if (walk->status != STATUS_OK) {
            on_bad_manifest(archive);
            return;
        }
        backup_archive_apply(archive, &walk->manifest);
    }
    if (backup_walk_ended(walk)) archive->load.then(archive);
}

static void on_newest_arrived(void *ctx) {
    struct backup_archive *archive = ctx;
    struct backup_walk *walk = &archive->walk;
    if (!backup_walk_next(walk)) return;
    if (walk->status == STATUS_OK)
        backup_walk_start(walk, walk->manifest.head.summary, walk->last, apply_arrived, archive);
    else
        on_bad_manifest(archive);
}

/* No manifest can be applied to them, so the load starts over. */
static void forget_remains(struct backup_archive *archive) {
    buf_clear(&archive->damage);
    archive->head = (struct backup_head){0};
}

static void read_to_newest(struct backup_archive *archive) {
    const struct backup_load *load = &archive->load;
    if (archive->damage.len > 0 && load->newest == archive->catalog.last_manifest) {
        load->then(archive);
        return;
    }
    if (archive->damage.len > 0) forget_remains(archive);
    uint64_t known = archive->head.number;
    if (load->newest < known || (load->newest == known && load->expected)) {
        backup_archive_fail(archive, STATUS_CORRUPTION,
                            "%s is missing: it was removed while the backup was in use",
                            backup_manifest_name(load->expected ? load->expected : known).text);
    } else if (load->newest == known) {
        load->then(archive);
    } else if (known && !load->attempts && load->newest - known <= archive->config.summary_every) {
        backup_archive_walk(archive, known + 1, load->newest, apply_arrived);
        archive->walk.has_previous = true;
        memcpy(archive->walk.previous, archive->head_sha256, BACKUP_HASH_BYTES);
    } else {
        backup_walk_start(&archive->walk, load->newest, load->newest, on_newest_arrived, archive);
    }
}

static void seek(struct backup_archive *archive, uint64_t number) {
    struct backup_objects *objects = archive->config.objects;
    archive->load.sought = number;
    objects->get(objects, backup_manifest_name(number).text, (struct backup_extent){0, 1},
                 on_sought, archive);
}

/* A listing that has a writer's own put is new enough, which saves a get for each manifest. */
static void seek_unlisted(struct backup_archive *archive) {
    const struct backup_load *load = &archive->load;
    if (load->expected && load->newest <= archive->head.number)
        seek(archive, load->expected);
    else if (archive->stored && load->newest >= archive->outgoing_number && !load->sought)
        read_to_newest(archive);
    else
        seek(archive, load->newest + 1);
}

static void on_sought(void *ctx, const struct backup_object_result *result) {
    struct backup_archive *archive = ctx;
    struct backup_load *load = &archive->load;
    if (result->status == STATUS_NOT_FOUND) {
        read_to_newest(archive);
    } else if (result->status != STATUS_OK) {
        backup_archive_fail(archive, result->status, "cannot read a manifest: %s", result->error);
    } else {
        if (load->sought == load->expected) load->expected = 0;
        load->newest = max_u64(load->newest, load->sought);
        seek_unlisted(archive);
    }
}

/* Skips most of a long listing: the stride doubles until it overshoots, and then halves. */
static void probe(struct backup_archive *archive) {
    struct backup_objects *objects = archive->config.objects;
    const struct backup_load *load = &archive->load;
    if (load->stride < BACKUP_LIST_NAMES_MAX / 2)
        list_after(archive, backup_manifest_name(load->newest).text);
    else
        objects->get(objects, backup_manifest_name(load->newest + load->stride).text,
                     (struct backup_extent){0, 1}, on_probed, archive);
}

static void on_probed(void *ctx, const struct backup_object_result *result) {
    struct backup_archive *archive = ctx;
    struct backup_load *load = &archive->load;
    if (result->status == STATUS_OK) {
        load->newest += load->stride;
    } else if (result->status == STATUS_NOT_FOUND) {
        load->overshot = true;
    } else {
        backup_archive_fail(archive, result->status, "cannot read a manifest: %s", result->error);
        return;
    }
    load->stride = load->overshot ? load->stride / 2 : load->stride * 2;
    probe(archive);
}

static void on_listed(void *ctx, const struct backup_object_result *result) {
    struct backup_archive *archive = ctx;
    struct backup_load *load = &archive->load;
    if (result->status != STATUS_OK) {
        backup_archive_fail(archive, result->status, "cannot list the backup: %s", result->error);
        return;
    }
    uint64_t number = 0;
    for (size_t i = 0; i < result->name_count; i++) {
        number = backup_manifest_name_parse(result->names[i]);
        load->newest = max_u64(load->newest, number);
        if (number == load->expected) load->expected = 0;
    }
    if (!result->more) {
        seek_unlisted(archive);
    } else if (number == 0) {
        list_after(archive, result->names[result->name_count - 1]);
    } else {
        load->stride = result->name_count;
        load->overshot = false;
        probe(archive);
    }
}

void backup_archive_load(struct backup_archive *archive, backup_step_fn *then) {
    const struct backup_head *head = &archive->head;
    /* The manifest before the last tells a writer that nobody has emptied the target under it. */
    uint64_t expected = head->number > head->first ? head->number - 1 : head->number;
    if (archive->catalog.sound_ts) expected = head->number; /* that one may be the damage */
    archive->load = (struct backup_load){.then = then, .expected = expected};
    struct backup_name after = {""};
    if (expected) after = backup_manifest_name(expected - 1);
    list_after(archive, after.text);
}

void backup_archive_open(struct backup_archive *archive, backup_done_cb *cb, void *ctx) {
    backup_archive_begin(archive, (struct backup_operation){cb, ctx});
    backup_archive_load(archive, backup_archive_succeed);
}

void backup_archive_open_to_write(struct backup_archive *archive,
                                  struct backup_passed_damage *passed, backup_done_cb *cb,
                                  void *ctx) {
    backup_archive_open(archive, cb, ctx);
    archive->load.passed = passed;
}
