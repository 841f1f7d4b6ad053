/* Bounds of the range store: every queue, batch and in-flight count of the folder, and how they
 * relate. Reaching one of the queue bounds is answered with BUSY; the others shape the work. */
#ifndef FLOTILLA_RANGE_LIMITS_H
#define FLOTILLA_RANGE_LIMITS_H

#include <stdint.h>

#include "raft/raft.h"
#include "range/protocol/request.h"
#include "txn/limits.h"

#define RANGE_WORKERS_MAX 64u

/* A bound that tests may draw closer (range_store_config): 0 is as it is here. */
static inline uint32_t range_limit(uint32_t configured, uint32_t limit) {
    return configured > 0 && configured < limit ? configured : limit;
}

/* ---- a worker's share of range_store_config.queue_bytes ----
 * Both lanes of its mailbox, what waits and the frames that it holds take this much at their most.
 * With a smaller share, each of them shrinks in proportion, but always takes the largest frame. */
#define RANGE_WORKER_QUEUE_BYTES_MAX                                            \
    ((2 * (uint64_t)RANGE_MAILBOX_BYTES_MAX) + RANGE_WORKER_PENDING_BYTES_MAX + \
     RANGE_WORKER_HELD_BYTES_MAX)
#define RANGE_QUEUE_BYTES_MIN (RANGE_FRAME_BYTES_MAX + (1u << 20))

/* ---- a worker's mailbox: frames waiting for the next turn ---- */
/* Of each lane. */
#define RANGE_MAILBOX_ITEMS_MAX 8192u
#define RANGE_MAILBOX_BYTES_MAX (64u << 20)
/* What a turn takes out, and one frame more: work of some 20 ms for small commands, and enough that
 * what a disk write costs is shared by many. */
#define RANGE_TURN_NODES_BYTES (16u << 20)
#define RANGE_TURN_CLIENTS_BYTES (2u << 20)
/* One frame of requests, Raft messages or snapshot data: what rpc/ lets through in one message. */
#define RANGE_FRAME_BYTES_MAX (16u << 20)
/* An outgoing frame that has grown to this is sent before the turn ends. */
#define RANGE_FRAME_FLUSH_BYTES (1u << 20)

/* ---- commands and reads that wait for something, per range and per worker ---- */
/* Refusing a small write costs nearly as much as doing it, so a hot range may queue what it does in
 * a second. Its neighbours keep a quarter of the worker's room. */
#define RANGE_PENDING_MAX 49152u
#define RANGE_PENDING_BYTES_MAX (32u << 20)
#define RANGE_WORKER_PENDING_MAX 65536u
#define RANGE_WORKER_PENDING_BYTES_MAX (128u << 20)
/* Waiting requests borrow from the frames they came in, and one small request keeps its whole
 * frame: so the frames are bounded, too. */
#define RANGE_WORKER_HELD_BYTES_MAX (64u << 20)
#define RANGE_RETRY_AFTER_US 5000u
#define RANGE_TIMEOUT_US_DEFAULT 5000000u
#define RANGE_TIMEOUT_US_MAX 600000000u

/* Requests that wait for locks of transactions, per worker, and how long until their routers are
 * told whose they are: several round trips, which is what a transaction takes. */
#define RANGE_LOCK_WAITS_MAX 8192u
#define RANGE_LOCK_PATIENCE_US 100000u
/* Of the commands among them. The account is their own, so that they cannot keep out the command
 * that frees their key. */
#define RANGE_LOCK_WAIT_BYTES_MAX (16u << 20)
/* A lock of this age may be an orphan. A range names such locks to one router at a time, so often
 * and with so many bytes at most. */
#define RANGE_ORPHAN_AGE_MS TXN_LOCK_TTL_MS
#define RANGE_ORPHANS_EVERY_US 100000u
#define RANGE_ORPHANS_BYTES_MAX (256u << 10)
/* Locks for update: the memory of a node's claims, and the queue of one key; beyond: BUSY. And how
 * long a request waits before it is sent again, which is how deadlocks are seen. */
#define RANGE_CLAIM_BYTES_MAX (32u << 20)
#define RANGE_CLAIMS_PER_KEY_MAX 1024u
#define RANGE_CLAIM_PATIENCE_US 50000u
/* Requests that wait for locks and are shown to operators, per worker. */
#define RANGE_CONTENTION_WAITS_MAX 64u

/* Commands wait for a timestamp so long, then they are refused: less than a router's patience with
 * a silent node (ROUTER_ATTEMPT_TIMEOUT_US_DEFAULT), so that it hears the reason. An oracle that
 * has been slow gets more time (range_propose_oracle_allowance_us). */
#define RANGE_TIMESTAMP_PATIENCE_US 400000u

/* ---- overload (overload.c) ---- */
/* What a command costs beside its bytes, in bytes. */
#define RANGE_WORK_PER_COMMAND 512u
/* The log is given what it does in this part of an election time-out; more waits outside, where it
 * can be refused. A disk write that takes longer than a time-out costs leaders; and time-outs are a
 * few round trips long wherever nodes are, so the log never runs dry for it. */
#define RANGE_LOG_ELECTIONS_DIVISOR 2u
/* As much work a range's log is always given, and all of a worker together so many times that.
 * Until a queue has shown its rate, it is given more. */
#define RANGE_LOG_WORK_MIN (256u << 10)
#define RANGE_LOG_WORK_UNMEASURED (1u << 20)
#define RANGE_WORKER_LOG_WORK_FACTOR 2u

/* ---- log entries ---- */
/* While an entry of a range is on its way to a quorum nearby, commands gather for the next one
 * (group commit): until it is applied, until so many wait, or until it has been on its way for
 * DELAY_PREVIOUS_ENTRY. The last bound is for a quorum that stalls; it is looked at with the
 * worker's ticks. A worker with much to do is late by itself, and saves most by gathering: for it
 * the bound is so many of the turns that it makes of late. */
#define RANGE_GATHER_COMMANDS_MAX 128u
#define RANGE_GATHER_TURNS 64u
/* A round trip of up to two such steps may be nothing but the work at its ends. Each further step
 * is room for one more round under way, to a quorum or to the oracle (pipeline.c). */
#define RANGE_OVERLAP_STEP_US 500u
#define RANGE_OVERLAP_MAX 8u
/* A worker whose syncs take longer waits more than it works, and saves turns rather than work. */
#define RANGE_SLOW_SYNC_US 500u
/* Syncs that take longer are worth a thread of their own, and so many interim turns each. */
#define RANGE_DETACHED_SYNC_US 1000U
#define RANGE_INTERIM_TURNS_MAX 4U
/* A worker whose sync takes longer falls silent, and so loses its leaderships. */
#define RANGE_HUNG_SYNC_US 3000000U
/* A leader whose followers are silent, but still connected, steps down after so long. */
#define RANGE_QUORUM_PATIENCE_MS 2000U
#define RANGE_DISTANCES 256u /* nodes whose round trips a worker knows */
#define RANGE_ENTRY_COMMANDS_MAX 512u
/* Commands are packed together up to here; a larger one has an entry of its own. */
#define RANGE_ENTRY_BYTES_MAX (256u << 10)
#define RANGE_APPEND_BYTES_MAX (1u << 20)
#define RANGE_APPLY_BYTES_MAX (4u << 20)
#define RANGE_INFLIGHT_MESSAGES_MAX 256u
#define RANGE_INFLIGHT_BYTES_MAX (32u << 20)
#define RANGE_UNCOMMITTED_BYTES_MAX (64u << 20)
/* Of it, a follower that lacks what is committed has so much on the way, or twice what is not
 * committed: who catches up, a few seconds' worth of log perhaps, is fed beside those who write. */
#define RANGE_CATCH_UP_BYTES (1u << 20)
/* Log entries in memory, per range: until they are applied, and afterwards for followers that are a
 * little behind (older ones are read from the log). A thousand ranges that each keep what they
 * have done would fill memory with it, and every new entry would come to lie where none was before.
 */
#define RANGE_CACHE_BYTES_MAX (256u << 10)
#define RANGE_CACHE_APPLIED_BYTES_MAX 256u
/* A restore fills one range at a time, with entries that are too large for the bound above. */
#define RANGE_CACHE_RESTORING_BYTES_MAX (12u << 20)

/* ---- reads ---- */
#define RANGE_READ_ROUNDS_MAX 8u /* ReadIndex contexts of one range under way */
/* Work is counted in steps (storage/mvcc.h): rows of the engine that are looked at, whether a
 * client gets to see them or not. A read ends early after so many. Those that come in a turn are
 * answered at once until they have taken as much together; what is left waits, and is served until
 * all of the turn's have taken twice as much. So a turn makes three times as many at most, and
 * serves at least one that waits. A step takes a third of a microsecond from memory, two on a
 * machine that has other things to do: a write, which takes three turns, waits for tens of
 * milliseconds at worst, and a heartbeat for less. */
#define RANGE_READ_STEPS_MAX 4096u
/* The share of a snapshot scan beside writers: the worker takes so many steps for a page, until so
 * long after one found writes under way, and leaves a longer page to the disk pool. Beside so much
 * queued work, processors are likely to be scarce, and the page ends there instead. A scan's pages
 * are one cut however short they are. */
#define RANGE_SCAN_SHARE_STEPS 256u
#define RANGE_SCAN_SHARE_US 100000u
#define RANGE_SCAN_SHARE_WORK (UINT64_C(8) * RANGE_WORK_PER_COMMAND)
#define RANGE_GET_STEPS 2u /* of a key that is looked up */

/* ---- the disk pool (disk/pool.c), per store ---- */
#define RANGE_DISK_THREADS_MIN 2u /* one of them is not for clients */
#define RANGE_DISK_THREADS_MAX 256u
/* Clients' reads are refused while so many are under way, while their keys take so many bytes, or
 * while one has waited so long for a thread. */
#define RANGE_DISK_READS_MAX 4096u
#define RANGE_DISK_BYTES_MAX (8u << 20)
#define RANGE_DISK_QUEUE_US_MAX 250000u
/* Results that wait for their workers' next turns. */
#define RANGE_DISK_FINISHED_BYTES_MAX (16u << 20)
/* Rows that are kept for one replica's next round: more than one command may look at. */
#define RANGE_FETCH_BYTES_MAX (32u << 20)

/* ---- watches ---- */
#define RANGE_EFFECTS_BYTES (4u << 20)      /* remembered effects, per worker (effects.c) */
#define RANGE_WATCH_CLOSING_US_MAX 1000000u /* for the answer to one whose time is over */
#define RANGE_WATCHES_MAX 16384u            /* that wait, per worker */
/* Closing timestamps for them (read/closing.c): questions in the requests that wait at a worker,
 * those that a turn looks at, and how long a request waits for the oracle and the followers. */
#define RANGE_CLOSING_QUESTIONS_MAX (4 * RANGE_WATCHES_MAX)
#define RANGE_CLOSING_TURN_QUESTIONS 4096u
#define RANGE_CLOSING_US_MAX 500000u

/* ---- turns ---- */
#define RANGE_LATE_TICKS_MAX 3u   /* delivered after a pause, however long it was */
#define RANGE_LONG_TURN_TICKS 3U  /* after so many, a turn sends heartbeats before its sync */
#define RANGE_READY_ROUNDS_MAX 8u /* ready works taken of one range in one phase of a turn */
/* Keys that a leader looks at in one tick for those that were deleted, and that are looked at when
 * what it found is removed: more, since some may have come between. The latter is part of what the
 * entry means, as TXN_COMMAND_STEPS_MAX is of a command. */
#define RANGE_SWEEP_SEARCHED_MAX 512u
#define RANGE_SWEEP_APPLIED_MAX 1024u

#define RANGE_APPLY_ROUNDS_MAX 4u /* engine writes of effects in one turn */
/* A round that has applied so much is over, and the turn with it: the next one hears the others,
 * beats, and sends what is to be replicated before it goes on applying. */
#define RANGE_APPLY_ROUND_COMMANDS 4096u
#define RANGE_APPLY_ROUND_BYTES (8u << 20)
/* The same in steps of commands (txn/limits.h): rows and KiB that they look at. */
#define RANGE_APPLY_ROUND_STEPS 16384u
/* The same in keys that are looked up in the engine: each takes as long as dozens of steps. */
#define RANGE_APPLY_ROUND_SEEKS 1024u
/* The same in locks that come or go: each changes the worker's table of them, and most write rows.
 */
#define RANGE_APPLY_ROUND_LOCKS 1024u

/* ---- apply states (positions.c) ---- */
#define RANGE_POSITION_SLOTS 64u /* rows that hold the states of a round each, per worker */
#define RANGE_POSITION_ROW_MAX \
    4096u /* states in one of them; further ones have rows of their own */

/* ---- quiet ranges ---- */
#define RANGE_RESTING_LEADS_MIN 32u /* the heartbeats of fewer ranges cost little */
#define RANGE_RESTING_UNREAD_US                                                                 \
    60000000u                           /* since the last read, before a range goes quiet early \
                                         */
#define RANGE_RESTING_SHRINK_US 500000u /* for which a quiet replica keeps its buffers */
#define RANGE_WAKES_PER_TICK 256u       /* of those that lost their leader's node, per worker */
/* Beats that workers may have yet to read: one heartbeat interval of so many peers. */
#define RANGE_BEATS_KEPT 4096u
/* So often a worker looks which nodes it shares no range with any more. */
#define RANGE_PEERS_REVIEW_US 5000000u

/* ---- births by a split ---- */
/* Messages kept for ranges that are not here yet, one for each, and the size of one. */
#define RANGE_EARLY_MESSAGES_MAX 256u
#define RANGE_EARLY_BYTES_MAX (64u << 10)

/* ---- figures ---- */
/* Lines about single slow writes that a worker logs. */
#define RANGE_TRACES_PER_S 10u
/* Nodes that have figures of their own; those beyond count in the sums only. */
#define RANGE_LABELLED_NODES_MAX 32u

/* ---- log compaction ---- */
/* Of all workers of a node: about 25 small entries for each of a thousand ranges. */
#define RANGE_SHARED_LOG_BYTES_MAX (8u << 20)
#define RANGE_COMPACT_STEP 256u      /* compaction begins when at least so many entries may go */
#define RANGE_COMPACT_TURN_MAX 1024u /* point deletes of one range in one turn */
#define RANGE_LOG_TAIL 128u          /* applied entries a leader keeps although all have them */
/* A snapshot under way, and its receiver until it has caught up, protect the log from the
 * snapshot's index on up to this, or up to log_*_kept if that is more, per range: whichever of the
 * two is reached first. Beyond it writes come faster than the receiver can follow, and the log is
 * cut. */
#define RANGE_LOG_SNAPSHOT_ENTRIES_MAX 1000000u
#define RANGE_LOG_SNAPSHOT_BYTES_MAX (512u << 20)

/* ---- snapshots ---- */
#define RANGE_SNAPSHOT_CHUNK_BYTES (256u << 10)
#define RANGE_SNAPSHOT_WINDOW 4u       /* chunks on the way without acknowledgement */
#define RANGE_SNAPSHOT_SENDS_MAX 4u    /* per worker */
#define RANGE_SNAPSHOT_RECEIVES_MAX 4u /* per worker */
#define RANGE_SNAPSHOT_RESEND_US 300000u
#define RANGE_SNAPSHOT_ABANDON_US 10000000u
/* After so long without a chunk taken, a snapshot gives its place to one for another node. */
#define RANGE_SNAPSHOT_YIELD_US 1000000u

/* ---- where a new range's log begins ----
 * Every replica that is there at birth starts as if it had a snapshot at this position. A replica
 * that is added later starts at zero, below it, so it can only begin with a snapshot, never with a
 * log that lacks the range's initial state. */
#define RANGE_INITIAL_INDEX 10u
#define RANGE_INITIAL_TERM 5u
#define RANGE_INITIAL_CONF_VERSION 1u /* placement gives it to the ranges that it makes */

/* Leadership transfers are tried again after so many election time-outs. */
#define RANGE_TRANSFER_RETRY_ELECTIONS 2u

/* ---- imports ---- */
/* Of a worker: its last imports, whose copies get no entry while they are in the log. */
#define RANGE_IMPORTS_REMEMBERED 64u

/* ---- changes of replicas ---- */
/* Replicas that one which is behind remembers although its descriptor does not list them yet. */
#define RANGE_PEER_CACHE_MAX 4u
/* A learner may become a voter when it lacks at most so many committed entries. */
#define RANGE_PROMOTE_LAG_MAX 256u
/* A joint configuration that was not left after so many election time-outs is left again. */
#define RANGE_LEAVE_RETRY_ELECTIONS 2u

_Static_assert(RANGE_MAILBOX_ITEMS_MAX >= 16 * RANGE_SNAPSHOT_WINDOW,
               "snapshots must not crowd everybody else out of a mailbox");
_Static_assert(RANGE_REPLICAS_MAX <= RAFT_REPLICAS_MAX, "every replica of a range is in its group");
_Static_assert(TXN_COMMAND_BYTES_MAX <= RANGE_LOCK_WAIT_BYTES_MAX, "any command may wait");
_Static_assert(RANGE_PENDING_BYTES_MAX + RANGE_LOCK_WAIT_BYTES_MAX + TXN_COMMAND_BYTES_MAX <=
                   RANGE_UNCOMMITTED_BYTES_MAX,
               "what the range admits, its log takes: the queue is the bound that answers BUSY");
_Static_assert(TXN_COMMAND_BYTES_MAX + (1u << 20) <= RANGE_FRAME_BYTES_MAX,
               "the largest command travels in one frame, as a request and as a log entry");
_Static_assert(RANGE_REPLY_BYTES_MAX + TXN_TRACKED_VALUE_BYTES_MAX + RANGE_FRAME_FLUSH_BYTES <=
                   RANGE_FRAME_BYTES_MAX,
               "a frame that is not yet flushed has room for the largest reply");
_Static_assert(RANGE_REPLY_BYTES_MAX + TXN_VALUE_BYTES_MAX <= (4u << 20),
               "whatever a page ends with, a client with gRPC's own limit takes it");
_Static_assert(RANGE_SNAPSHOT_CHUNK_BYTES + 2u * TXN_TRACKED_VALUE_BYTES_MAX <=
                   RANGE_FRAME_BYTES_MAX,
               "a chunk may pass its size by one record");
_Static_assert(RANGE_APPEND_BYTES_MAX + TXN_COMMAND_BYTES_MAX + RANGE_FRAME_FLUSH_BYTES <=
                   RANGE_FRAME_BYTES_MAX,
               "an append with the largest entry still fits behind a frame not yet flushed");

/* Longer than any message is on its way, and than any report of a node is old (tombstone.c). */
#define RANGE_TOMBSTONE_PAUSE_US UINT64_C(3600000000)

#endif
