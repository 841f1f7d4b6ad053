/* The members of placement itself: who they are (replicated records), and what an operator or a
 * process that joins asks of them.
 *
 * Two things are kept apart. A *record* says who has an id: directory, address, name. The Raft
 * *configuration* says who votes and who only listens. The leading member makes the configuration
 * follow the records, one change at a time (member_plan.h), so that a step that was begun by one
 * leader is finished by the next.
 *
 * An id is given once. A directory that was lost comes back as a new member: under its old id it
 * could vote a second time in a term. */
#ifndef FLOTILLA_PLACEMENT_MEMBERS_H
#define FLOTILLA_PLACEMENT_MEMBERS_H

#include "placement/messages.h"

struct placement_driver;

/* Records at a time: PLACEMENT_MEMBERS_MAX voters, those that stand by, and those on their way out.
 */
#define PLACEMENT_MEMBER_RECORDS_MAX 9u
#define PLACEMENT_MEMBER_NAME_BYTES_MAX 64u

enum placement_member_fate {
    PLACEMENT_MEMBER_STAYS = 0,
    PLACEMENT_MEMBER_REPLACED = 1, /* another directory is at its address: that one takes its place
                                    * as soon as it has everything */
    PLACEMENT_MEMBER_REMOVED = 2,  /* by command */
    PLACEMENT_MEMBER_FORCED = 3,   /* likewise, although it may cost the majority */
};

struct placement_member {
    uint64_t member_id;
    struct placement_uuid uuid; /* of its data directory, for ever */
    uint32_t command_version;   /* newest command that its program understands */
    enum placement_member_fate fate;
    char address[PLACEMENT_ADDRESS_BYTES_MAX + 1]; /* "": it has not said yet */
    char name[PLACEMENT_MEMBER_NAME_BYTES_MAX + 1];
};

/* As replicated; ascending by id. */
struct placement_members {
    uint64_t next_id; /* every record's is below */
    uint32_t count;
    struct placement_member items[PLACEMENT_MEMBER_RECORDS_MAX];
};

struct placement_member *placement_member_of(struct placement_members *members, uint64_t member_id);
/* Bytes, in a record and in a snapshot: next id, count varints ‖ (member id varint ‖ uuid 16 bytes
 * ‖ command version varint ‖ fate u8 ‖ address, name: varint length ‖ bytes)* */
void placement_members_encode(struct buf *out, const struct placement_members *members);
/* Sets in->failed, and checks every field. */
void placement_members_decode(struct decoder *in, struct placement_members *ret_members);
void placement_members_check(const struct placement_members *members);

/* ---- the command (placement/state/command.h, PLACEMENT_MEMBER) ---- */
enum placement_member_change {
    PLACEMENT_MEMBER_SET = 1,   /* a directory gets its id, or tells its address, name, program */
    PLACEMENT_MEMBER_LEAVE = 2, /* it is to leave the group; `fate` says how */
    PLACEMENT_MEMBER_ERASE = 3, /* it has left */
};

struct placement_member_command {
    enum placement_member_change change;
    uint64_t member_id;              /* SET: 0 for a directory that has none yet */
    uint64_t id_floor;               /* SET: ids up to this are taken, with or without a record */
    bool founder;                    /* SET: it votes already, and has no record yet */
    enum placement_member_fate fate; /* LEAVE */
    struct placement_uuid uuid;
    uint32_t command_version;
    struct slice address, name;
};

void placement_member_command_encode(struct buf *out,
                                     const struct placement_member_command *command);
void placement_member_command_decode(struct decoder *in,
                                     struct placement_member_command *ret_command);
/* A refusal changes nothing. `ret_member_id`: SET. `text` may be NULL. */
enum status placement_members_apply(struct placement_members *members,
                                    const struct placement_member_command *command,
                                    uint64_t *ret_member_id, struct buf *text) MUST_CHECK;

/* ---- joining, and saying again who one is ---- */
struct placement_join_request {
    uint64_t cluster_id, member_id; /* 0: none yet */
    struct placement_uuid uuid;
    uint32_t command_version;
    struct slice address; /* empty: not known yet. Who has none takes no part */
    struct slice name;    /* empty: as the address */
};

struct placement_join_reply {
    /* OK; INVALID; MISMATCH: of another cluster, or removed; EXISTS: the address is that of a
     * member that is heard; TOO_LARGE: too many members; NOT_LEADER, BUSY, UNAVAILABLE: ask
     * again. */
    enum status status;
    struct slice text;
    uint32_t retry_after_ms; /* 0 on a refusal for good */
    uint64_t cluster_id, member_id;
};

/* The callback comes exactly once, when the record is durable or refused. */
typedef void placement_join_fn(void *ctx, const struct placement_join_reply *reply);
void placement_driver_join(struct placement_driver *driver,
                           const struct placement_join_request *request, uint64_t now_us,
                           placement_join_fn *done, void *ctx);

/* ---- what an operator asks ---- */
/* Each begins something; placement_driver_members shows when it is done, and asking again is
 * harmless. `ret_text` is borrowed until the next call. NOT_LEADER; NOT_FOUND: no such member;
 * INVALID: it would cost the majority, or is the only one; UNAVAILABLE: ask again. */
enum status placement_driver_remove_member(struct placement_driver *driver, uint64_t member_id,
                                           bool force, uint64_t now_us,
                                           struct slice *ret_text) MUST_CHECK;
enum status placement_driver_transfer_lead(struct placement_driver *driver, uint64_t member_id,
                                           uint64_t now_us, struct slice *ret_text) MUST_CHECK;
/* For a clean stop: hands the lead to whoever is fit for it, and takes none any more. False:
 * nothing has to be waited for (it does not lead, or there is nobody). */
bool placement_driver_hand_over(struct placement_driver *driver, uint64_t now_us);

/* A member that lacks at most so many entries is caught up. */
#define PLACEMENT_MEMBER_LAG_MAX 16U

struct placement_member_status {
    uint64_t member_id;
    struct slice address, name; /* empty: not known */
    bool voter, learner;        /* neither: joining, or on its way out */
    bool leads;
    enum placement_member_fate fate;
    /* As the leading member sees it; else false and UINT64_MAX. */
    bool alive;
    uint64_t behind_entries;
    uint64_t durable_index; /* of its log, as the leading member knows it; else 0 */
    uint64_t incarnation;   /* the newest that the transport has heard of; 0: none */
};

struct placement_member_list {
    uint64_t cluster_id; /* 0: not known yet */
    uint64_t self;       /* who answers */
    uint64_t leader;     /* 0: it knows none */
    bool serves;         /* the answer is the leading member's, whose word counts */
    /* Of the member that answers (placement/arrival.h); zero from an older program. */
    uint64_t incarnation, site, applied_index;
    bool moved;
    uint32_t count;
    const struct placement_member_status *members; /* borrowed until the next call */
};
/* Any member answers for what it knows. */
void placement_driver_members(struct placement_driver *driver, uint64_t now_us,
                              struct placement_member_list *ret_list);
/* Appends the members' addresses, comma-separated, as this member has applied them. Returns the
 * cluster's id, or 0 while this member moves and its site is open. `ret_current`: it leads and
 * holds its lease, so that no member knows better. */
uint64_t placement_driver_roster(const struct placement_driver *driver, struct buf *addresses,
                                 bool *ret_current);
uint64_t placement_driver_site(const struct placement_driver *driver);
/* Grows when a member's address changes, or who leads: cheap to look at after each turn. */
uint64_t placement_driver_members_version(const struct placement_driver *driver);

#endif
