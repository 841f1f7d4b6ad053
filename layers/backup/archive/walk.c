#include "layers/backup/archive/walk.h"

#include "layers/backup/archive/names.h"

static void on_fetched(void *ctx, const struct backup_object_result *result) {
    struct backup_walk_slot *slot = ctx;
    slot->arrived = true;
    slot->status = result->status;
    if (result->status == STATUS_OK)
        buf_assign(&slot->bytes, result->bytes);
    else if (result->status != STATUS_NOT_FOUND)
        buf_assign(&slot->bytes, slice_from_text(result->error));
    slot->walk->wake(slot->walk->ctx);
}

static void fetch_ahead(struct backup_walk *walk) {
    while (walk->unrequested <= walk->last && walk->unrequested - walk->next < BACKUP_WALK_AHEAD) {
        struct backup_walk_slot *slot = &walk->slots[walk->unrequested % BACKUP_WALK_AHEAD];
        *slot = (struct backup_walk_slot){.walk = walk};
        walk->objects->get(walk->objects, backup_manifest_name(walk->unrequested++).text,
                           (struct backup_extent){0, BACKUP_MANIFEST_BYTES_MAX}, on_fetched, slot);
    }
}

void backup_walk_stop(struct backup_walk *walk) {
    for (uint64_t number = walk->next; number < walk->unrequested; number++) {
        struct backup_walk_slot *slot = &walk->slots[number % BACKUP_WALK_AHEAD];
        if (!slot->arrived) walk->objects->cancel(walk->objects, slot);
        buf_done(&slot->bytes);
    }
    buf_done(&walk->error);
    backup_manifest_done(&walk->manifest);
    *walk = (struct backup_walk){.objects = walk->objects, .sealer = walk->sealer};
}

void backup_walk_start(struct backup_walk *walk, uint64_t first, uint64_t last,
                       void (*wake)(void *ctx), void *ctx) {
    backup_walk_stop(walk);
    walk->next = walk->unrequested = first;
    walk->last = last;
    walk->wake = wake;
    walk->ctx = ctx;
    fetch_ahead(walk);
}

/* Why an intact manifest does not belong here, or NULL. */
static const char *misplaced(const struct backup_walk *walk) {
    const struct backup_head *head = &walk->manifest.head;
    if (head->number != walk->next) return "was written under another name";
    if (walk->backup_id && head->backup_id != walk->backup_id) return "belongs to another backup";
    if (walk->has_previous && memcmp(head->previous, walk->previous, sizeof walk->previous) != 0)
        return "does not follow the manifest before it; one of the two was replaced";
    return NULL;
}

static enum status open_slot(struct backup_walk *walk, struct backup_walk_slot *slot) {
    struct backup_name name = backup_manifest_name(walk->next);
    const char *why = "is missing";
    enum status status = STATUS_CORRUPTION;
    if (slot->status == STATUS_OK) {
        status =
            backup_manifest_open(walk->sealer, slice_from_buf(&slot->bytes), &walk->manifest, &why);
    } else if (slot->status != STATUS_NOT_FOUND) {
        buf_printf(&walk->error, "cannot read %s: %s", name.text, buf_text(&slot->bytes));
        return slot->status;
    }
    if (status == STATUS_OK) {
        why = misplaced(walk);
        if (!why) return STATUS_OK;
        status = STATUS_CORRUPTION;
    }
    buf_printf(&walk->error, "%s %s", name.text, why);
    backup_manifest_done(&walk->manifest);
    return status;
}

bool backup_walk_next(struct backup_walk *walk) {
    struct backup_walk_slot *slot = &walk->slots[walk->next % BACKUP_WALK_AHEAD];
    if (backup_walk_ended(walk) || !slot->arrived) return false;
    backup_manifest_done(&walk->manifest);
    buf_clear(&walk->error);
    walk->status = open_slot(walk, slot);
    buf_done(&slot->bytes);
    walk->has_previous = walk->status == STATUS_OK;
    memcpy(walk->previous, walk->manifest.sha256, sizeof walk->previous);
    walk->next++;
    fetch_ahead(walk);
    return true;
}
