/* Who a data directory of placement belongs to: the record in the engine that names the directory,
 * counts its starts, and says which member of which cluster it has become by joining one.
 *
 *   family meta, key 0x00 ‖ 'm'
 *   value  version u8 (1, 2) ‖ cluster id u64 ‖ member id u64 ‖ uuid 16 bytes ‖ starts u64 ‖
 *          2: cluster version u32 ‖ checksum64 of all before
 *
 * Version 2 is written once an upgrade is finalized. An older binary then stops at this record and
 * asks for the newer one, instead of taking placement's state for damaged.
 *
 * The ids are 0 in a fresh directory, and in that of the member that has founded the group: it is
 * member 1, and has a log. */
#ifndef FLOTILLA_CMD_MEMBER_IDENTITY_H
#define FLOTILLA_CMD_MEMBER_IDENTITY_H

#include "placement/messages.h"
#include "server/identity/security_past.h"
#include "storage/engine.h"

struct member_identity {
    uint64_t cluster_id, member_id;
    struct placement_uuid uuid;
    uint64_t starts;          /* this one too */
    uint32_t cluster_version; /* that was finalized last; 0: none */
    bool fresh;               /* not kept: it belongs to nobody yet */
};

/* How the directory has been served. MISMATCH: the directory is a node's; CORRUPTION, IO; `error`
 * says what and the way out. */
enum status member_identity_past(struct storage_engine *engine, struct buf *error,
                                 enum security_past *ret_past) MUST_CHECK;
/* The record, or a new one. Errors as above. */
enum status member_identity_load(struct storage_engine *engine, struct buf *error,
                                 struct member_identity *ret_identity) MUST_CHECK;
/* Whether the directory has neither created a cluster nor joined one. Errors as above. */
enum status member_identity_is_fresh(struct storage_engine *engine, struct buf *error,
                                     bool *ret_is_fresh) MUST_CHECK;
/* The record, or a new one, with this start counted and `past` beside it. Durable on return. Errors
 * as above. */
enum status member_identity_start(struct storage_engine *engine, enum security_past past,
                                  struct buf *error,
                                  struct member_identity *ret_identity) MUST_CHECK;
/* Takes back the count of a start that was refused. A supervisor that starts an old copy again and
 * again would otherwise make it look like the newest. Durable on return. */
enum status member_identity_undo_start(struct storage_engine *engine, enum security_past past,
                                       struct member_identity *identity) MUST_CHECK;
void member_identity_put(struct storage_batch *batch, const struct member_identity *identity);
/* Durable on return. */
enum status member_identity_save(struct storage_engine *engine,
                                 const struct member_identity *identity) MUST_CHECK;
/* Notes a cluster version that was finalized, if it is new. Durable on return. */
enum status member_identity_follow_version(struct storage_engine *engine,
                                           struct member_identity *identity,
                                           uint32_t cluster_version) MUST_CHECK;

#endif
