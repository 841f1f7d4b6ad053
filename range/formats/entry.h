/* Log entries of a range: what a proposal is made of. The bytes stay in logs and travel between
 * versions, so the format is versioned and fuzzed.
 *
 *   entry    := version u8 (1) ‖ kind u8 ‖ body                           only read
 *             | version u8 (2) ‖ kind u8 ‖ cluster version u8 ‖ body      since cluster version 8
 *   commands := span_version varint ‖ count varint ‖ command* ‖ [clock]   body of kind 1
 *   command  := length varint ‖ encoded txn_command, stamped
 *   clock    := least_ms zigzag ‖ most_ms zigzag; not both 0                since cluster version
 * 11
 *
 * The bodies of the other kinds, admin commands, are laid out where each is applied
 * (entry_kinds.c).
 *
 * span_version is the one under which the leader checked the keys. When the range was split or
 * merged in between, every command of the entry is refused at apply, identically on every replica.
 *
 * The cluster version is the one that the leader knew. It switches every change to how entries are
 * applied, because nodes hear of a new version at different moments, and the log is all they share.
 */
#ifndef FLOTILLA_RANGE_ENTRY_H
#define FLOTILLA_RANGE_ENTRY_H

#include "base/codec.h"
#include "base/control/features.h"
#include "base/status.h"
#include "txn/rules.h"
#include "txn/ttl/lifetime.h"

#define RANGE_ENTRY_VERSION 1u
#define RANGE_ENTRY_VERSION_WITH_CLUSTER 2U

/* Never renumbered: they are in logs. */
enum range_entry_kind {
    RANGE_ENTRY_COMMANDS = 1,
    RANGE_ENTRY_SPLIT = 2,       /* split.c */
    RANGE_ENTRY_SAFE_POINT = 3,  /* safe_point.c */
    RANGE_ENTRY_MERGE_BEGIN = 4, /* of the left neighbour, which decides */
    RANGE_ENTRY_FREEZE = 5,      /* of the right one */
    RANGE_ENTRY_ABSORB = 6,
    RANGE_ENTRY_MERGE_END = 7, /* rolled back */
    RANGE_ENTRY_THAW = 8,
    RANGE_ENTRY_CHECKSUM = 9,      /* checksum.c */
    RANGE_ENTRY_RAISE_EPOCH = 10,  /* unsafe_recovery.c */
    RANGE_ENTRY_VERDICT = 11,      /* verdict.h */
    RANGE_ENTRY_EXPIRY = 12,       /* expiry.c */
    RANGE_ENTRY_IMPORT = 13,       /* import.c */
    RANGE_ENTRY_INCREMENT = 14,    /* increment.c; from cluster version 7 on */
    RANGE_ENTRY_COHESION = 15,     /* cohesion.c; from cluster version 9 on */
    RANGE_ENTRY_NO_DEADLINES = 16, /* expiring/mark.c; from cluster version 11 on */
    RANGE_ENTRY_KIND_COUNT,
};

/* Commands of clients. */
struct range_entry {
    uint64_t span_version;
    uint32_t count;
    struct txn_clock clock;
    struct decoder commands; /* for range_entry_next; borrows from the entry */
};

/* Begins an entry of any kind; its body follows. While `cluster_version` is unknown, the entry
 * states the oldest that serves. */
void range_entry_begin(struct buf *out, enum range_entry_kind kind, uint32_t cluster_version);
/* Begins the body of an entry of commands. */
void range_entry_begin_commands(struct buf *out, uint64_t span_version, uint32_t count);
/* Appends one command and returns where its encoded bytes begin in `out`, for the stamp. */
size_t range_entry_add(struct buf *out, struct slice command);
/* Behind the last command. */
void range_entry_add_clock(struct buf *out, struct txn_clock clock);

/* What is in the entry; the body borrows from it. UNSUPPORTED: written by a newer version;
 * CORRUPTION. */
enum status range_entry_open(struct slice bytes, enum range_entry_kind *ret_kind,
                             struct slice *ret_body) MUST_CHECK;
/* By which an entry that can be opened is evaluated. */
struct txn_rules range_entry_rules(struct slice bytes);
/* Checks a body of commands, all lengths included. CORRUPTION. */
enum status range_entry_decode(struct slice body, struct range_entry *ret_entry) MUST_CHECK;
/* The next command; to be called `count` times. */
struct slice range_entry_next(struct range_entry *entry);

#endif
