/* Whether a cluster serves clients or follows another one (docs/backup/internals.md). Placement
 * replicates this, and tells the nodes. */
#ifndef FLOTILLA_BASE_CONTROL_ROLE_H
#define FLOTILLA_BASE_CONTROL_ROLE_H

#include "base/codec.h"

#define ROLE_TROUBLE_BYTES_MAX 511U

/* Never renumbered: they are stored. */
enum cluster_role {
    CLUSTER_PRIMARY = 0,
    CLUSTER_STANDBY = 1, /* applies a backup's increments, and serves only reads */
    CLUSTER_DEMOTED = 2, /* a primary that hands over to its standby, and serves only its backup */
};

/* What nodes hear with every heartbeat and every timestamp. */
struct cluster_phase {
    uint64_t number; /* rises with each change of the role; odd while the cluster is closed */
    enum cluster_role role;
    uint64_t moment_ts; /* of a standby; it stays after the promotion */
    /* The id of the cluster that has replaced a demoted one; 0: none is known. */
    uint64_t successor;
    uint64_t promoted_ts; /* as in the record */
};

/* A promotion's owner has this bit, so that no follower takes over from it. */
#define ROLE_OWNER_PROMOTES (UINT64_C(1) << 63)

struct role_record {
    enum cluster_role role;
    uint64_t backup_id; /* that it has followed, or was demoted through; 0: it has done neither */
    /* A timestamp that names the process that follows, or the switch. A higher one takes over. */
    uint64_t owner;
    uint64_t beats;       /* counts its followers' requests, so a spare one sees that they live */
    uint64_t moment_ts;   /* every range has all rows up to here, so this is what reads see */
    uint64_t begun_ts;    /* no range has a row above this */
    uint64_t manifest;    /* earlier ones list nothing above `moment_ts` */
    uint64_t promoted_ts; /* when it was opened by a promotion; 0: it was not */
    bool is_planned;      /* it has all that its primary acknowledged before a switch */
    char trouble[ROLE_TROUBLE_BYTES_MAX + 1]; /* why the standby has stopped; empty: it has not */
};

/* What a follower tells placement's leader with its heartbeats. It is
 * not replicated. */
struct follower_report {
    bool is_given;
    /* The primary's present when it stored the newest manifest; 0: not known. By the follower's
     * steady clock, that was between these two ages ago. The greater one may be UINT64_MAX. */
    uint64_t primary_ts, age_ms_min, age_ms_max;
    struct slice stall; /* why it has got no further for some seconds; empty: it advances */
};

const char *cluster_role_name(enum cluster_role role); /* "standby" */

/* number varint ‖ role u8 ‖ moment ts, successor, promoted ts: varints */
void cluster_phase_encode(struct buf *out, struct cluster_phase phase);
/* A failure sticks to the decoder. */
struct cluster_phase cluster_phase_decode(struct decoder *in);

/* Cuts a text that is too long. */
void role_record_set_trouble(struct role_record *record, struct slice text);

/* role u8 ‖ backup id, owner, beats, moment ts, begun ts, manifest, promoted ts: varints ‖
 * planned u8 ‖ trouble bytes */
void role_record_encode(struct buf *out, const struct role_record *record);
/* A failure sticks to the decoder. */
void role_record_decode(struct decoder *in, struct role_record *record);

#endif
