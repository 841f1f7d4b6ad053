/* What a backup's agent tells its cluster before each manifest, as the note of its history hold.
 *
 *   ts u64, big-endian ‖ place u64 ‖ pause in ms u32 ‖ followed version u32 ‖ standby id u64
 *
 * Releases up to 0.5.0 write only the first field. Every release ignores what follows the fields
 * that it knows, so these need no cluster version: the last two matter only before finalizing. */
#ifndef FLOTILLA_BASE_CONTROL_BACKUP_NOTE_H
#define FLOTILLA_BASE_CONTROL_BACKUP_NOTE_H

#include "base/codec.h"

/* A standby counts as live for so long after its last sign, beyond the backup's pauses. */
#define BACKUP_STANDBY_SILENCE_MS UINT64_C(600000)

struct backup_note {
    uint64_t ts;       /* above all timestamps of the manifests */
    uint64_t place;    /* a hash of the target's location; 0: the note has only `ts` */
    uint32_t pause_ms; /* until a continuous backup's next cut, at most; 0: none follows */
    /* The newest cluster version that all live standbys can follow; 0: the agent has not looked. */
    uint32_t followed_version;
    uint64_t standby_id; /* the cluster that can follow no newer one; 0: none is behind */
};

static inline void backup_note_encode(struct buf *out, const struct backup_note *note) {
    encode_u64_be(out, note->ts);
    if (!note->place) return;
    encode_u64(out, note->place);
    encode_u32(out, note->pause_ms);
    encode_u32(out, note->followed_version);
    encode_u64(out, note->standby_id);
}

/* What the bytes lack is 0. */
static inline struct backup_note backup_note_decode(struct slice bytes) {
    struct decoder in = decoder_make(bytes);
    struct backup_note note = {.ts = decode_u64_be(&in)};
    note.place = decode_u64(&in);
    note.pause_ms = decode_u32(&in);
    note.followed_version = decode_u32(&in);
    note.standby_id = decode_u64(&in);
    return in.failed || !note.place ? (struct backup_note){.ts = note.ts} : note;
}

#endif
