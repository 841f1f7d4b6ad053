/* Bounds and time constants of the router beyond its configuration. */
#ifndef FLOTILLA_ROUTER_LIMITS_H
#define FLOTILLA_ROUTER_LIMITS_H

#include "base/control/delays.h"
#include "range/protocol/request.h"

/* Defaults for zeros in struct router_config. */
#define ROUTER_TIMEOUT_US_DEFAULT 5000000u
#define ROUTER_BACKOFF_MIN_US_DEFAULT 2000u
#define ROUTER_BACKOFF_MAX_US_DEFAULT 200000u
#define ROUTER_ATTEMPT_TIMEOUT_US_DEFAULT 500000u
#define ROUTER_OUTSTANDING_MAX_DEFAULT 65536u
#define ROUTER_OUTSTANDING_BYTES_MAX_DEFAULT (256u << 20)

/* Longest pause between two rounds of questions about a range's leader. An election takes 150 to
 * 300 ms and ends at an unknown moment: what is lost on top of it is at most this. One range costs
 * its replicas' count of small requests per round, however many clients wait. */
#define ROUTER_SEARCH_PAUSE_US_MAX 25000u
/* Attempts that were given up and may still be answered, remembered for what that says. */
#define ROUTER_LATE_MAX 64u
/* A write with less time than that is not sent: no leader answers so soon, and its outcome would be
 * unknown for nothing. */
#define ROUTER_SEND_TIME_LEFT_US_MIN 100u
/* A request is not made to ask once more when less is left of its deadline. */
#define ROUTER_PROBE_TIME_LEFT_US_MIN 5000u
#define ROUTER_PROBES_LOOKED_AT_MAX 16u
/* Rounds without success after which placement is asked as well. */
#define ROUTER_SEARCH_ROUNDS_BEFORE_REFRESH 16u
/* So often a range may refuse a request for its epoch without saying a newer one. */
#define ROUTER_STALE_PAUSES_MAX 4u
/* How long a search waits for one replica before it asks the next one as well. */
#define ROUTER_SEARCH_PATIENCE_US 100000u
/* Reads from followers (core/modes/nearby.c): how often a node's round trip is measured; how much
 * farther than the nearest one is as good; and how long one that left a read unanswered is passed
 * over. */
#define ROUTER_NEARBY_PROBE_US 500000u
#define ROUTER_NEARBY_SLACK_US 500u
#define ROUTER_NEARBY_SHUN_US 2000000u
/* So many questions that went unanswered are asked again at once when the leader is found. */
#define ROUTER_PROBES_KEPT 8u
/* Hints ("not me, node 3") followed at once in a row without anyone answering as leader. */
#define ROUTER_HINTS_MAX 2u
/* A node that could not be reached is tried again after this, should nobody say that it is up. */
#define ROUTER_NODE_RETRY_US 100000u
/* What a write costs a range beside its bytes, in bytes: as the range counts it. */
#define ROUTER_WORK_PER_WRITE 512u
/* BUSY answers of a node that are waited out before the client hears BUSY: of one call, and of all
 * calls of a range by what is paid for with decided writes (overload.c). */
#define ROUTER_BUSY_MAX 5u
#define ROUTER_RETRY_COST 10u
#define ROUTER_RETRY_CREDIT_MAX 100u
/* A lock is in the way for the second time: its transaction may have nobody who ends it. (The first
 * time its range has waited for RANGE_LOCK_PATIENCE_US.) */
#define ROUTER_LOCKS_MET_MAX 2u
/* A transaction that goes out of the way of an older one does so as often, with growing pauses,
 * before it asks whether that one lives. */
#define ROUTER_LOCK_PAUSES_MAX 6u
/* A range that is silent for so long gets no new batches. */
#define ROUTER_SUSPECT_US 200000U
/* A part of a transaction whose range is silent for so many attempt time-outs is stalled: 2 s by
 * default, which outlasts an election. The time doubles for the next attempts of that write. */
#define ROUTER_STALL_ATTEMPT_TIMEOUTS 4u
#define ROUTER_STALL_DOUBLINGS_MAX 6u
/* From the answer to a heartbeat until the next one. */
#define ROUTER_HEARTBEAT_US (TXN_LOCK_TTL_MS * 1000u / 4)

/* Time stands still within a turn, so a call that fails at once, and is made again by its callback,
 * would fail in the same way for ever. After so many in a row, the next one waits. */
#define ROUTER_INSTANT_FAILURES_MAX 16U

/* What a client is told to wait after BUSY, unless a pace (base/pace.h) says otherwise. */
#define ROUTER_RETRY_AFTER_US 10000u

/* A node is given less time than the client by a sixteenth, at most by this: so that it can still
 * say "nothing was proposed" where the router alone would have to say "unknown". */
#define ROUTER_ANSWER_MARGIN_US_MAX 50000u

/* A range says after so long, at first, that nothing has happened to the keys of a watch, and up to
 * when; each time that is so the next time is twice as long, up to the maximum. It wakes a range
 * that rests, unless rounds have closed the watch; with rounds, the second wait is already the
 * maximum. The router waits a little longer. */
#define ROUTER_WATCH_WAIT_US_MIN 1000000u
#define ROUTER_WATCH_WAIT_US_MAX 16000000u
#define ROUTER_WATCH_MARGIN_US 3000000u
/* Where answers are slow it waits longer still, by a piece's slack (watching/pieces.c). */
#define ROUTER_WATCH_SLACK_US_MAX UINT64_C(3600000000)
/* Whoever asks until there is an answer doubles the deadline after each failure, so often at most.
 */
#define ROUTER_DEADLINE_DOUBLINGS_MAX 10U
/* After a failure it asks again after so long at most. */
#define ROUTER_WATCH_PAUSE_US_MAX 500000u
#define ROUTER_WATCH_PROGRESS_US 50000u /* how often it tells its progress, at most */
/* Rounds (watching/rounds.c) that events wait for begin at least so far apart. */
#define ROUTER_WATCH_ROUND_US_MIN 1000u
/* A round that asks more nodes than this is wide. The next wide one waits so long for each further
 * node. Other watches may join a round that has only just begun. */
#define ROUTER_WATCH_NARROW_NODES 3u
#define ROUTER_WATCH_NODE_COST_US 1000u
#define ROUTER_WATCH_JOIN_US 500u
/* An idle watch has a round so often. If the costs of the router's watches and of their pieces add
 * up to more, that sum is the pause, up to the maximum. In a crowd a watch costs more (rounds.c).
 */
#define ROUTER_WATCH_IDLE_US 100000u
#define ROUTER_WATCH_IDLE_US_MAX 10000000u
#define ROUTER_WATCH_COST_US 1000u
#define ROUTER_WATCH_PIECE_COST_US 2u
/* Events that an ordered watch holds back, and those of one transaction beyond that. */
#define ROUTER_WATCH_BACKLOG_BYTES_DEFAULT (32u << 20)
#define ROUTER_WATCH_TRANSACTION_BYTES_MAX (64u << 20)

_Static_assert(ROUTER_WATCH_IDLE_US_MAX < ROUTER_WATCH_WAIT_US_MAX,
               "a round speaks of every question before its time is over");

/* Keys of one GET request to one range. */
#define ROUTER_GET_BYTES_MAX (1u << 20)
/* A frame that has grown to this leaves before the flush. */
#define ROUTER_FRAME_BYTES (1u << 20)
/* Rows of one answer to a client, counted as range/protocol/request.h does. */
#define ROUTER_REPLY_BYTES_MAX RANGE_REPLY_BYTES_MAX
/* The page of a scan does not shrink below this for lack of memory (room.c). */
#define ROUTER_PAGE_BYTES_MIN (64u << 10)
/* Lines about single slow calls that are logged. */
#define ROUTER_TRACES_PER_S 10u
/* Finished calls whose memory is kept for new ones. */
#define ROUTER_SPARE_MAX 4096u
#define ROUTER_SPARE_BYTES_MAX 4096u

_Static_assert(ROUTER_FRAME_BYTES + TXN_COMMAND_BYTES_MAX + (1u << 20) <= (16u << 20),
               "the largest command still fits behind a frame that has not left");
_Static_assert(RANGE_ROW_BYTES + TXN_KEY_BYTES_MAX + TXN_TRACKED_VALUE_BYTES_MAX <=
                   ROUTER_REPLY_BYTES_MAX,
               "one row always fits");

/* After a read or a conflict, no clean-up that removes locks is delayed for so long. */
#define ROUTER_LINGER_SUSPEND_US 20000u

/* A node's admission queue has so many permits at least, if the node answers them in time. */
#define ROUTER_WINDOW_MIN_DEFAULT 128u

/* Batches (coordinator/batch/queue.h). More writes than these in a batch queue make it contended,
 * for a while. */
#define ROUTER_LONE_WRITES_MAX_DEFAULT 8u
#define ROUTER_BATCH_CONTENDED_US 100000u
/* After a batch with fewer members per range than these, the next waits for their clients to write
 * again (DELAY_CALLERS). */
#define ROUTER_BATCH_THIN_MEMBERS 8u
/* After a batch with more ranges than members, a batch queue's writes go in about so many batches
 * at once, of at least so many members. */
#define ROUTER_SPARSE_BATCHES 3U
#define ROUTER_SPARSE_MEMBERS_MIN 6U
#define ROUTER_DENSE_BATCHES 2U /* likewise after any other batch, of at least 128 members */
/* No batch is formed for so long after a range has refused one as invalid. */
#define ROUTER_BATCH_QUEUES_CLOSED_US 5000000u
/* All members of a batch wait for its slowest node. So it takes no further one once it has so many
 * nodes or ranges. */
#define ROUTER_BATCH_NODES_MAX 16u
#define ROUTER_BATCH_RANGES_MAX 240u
#define ROUTER_BATCH_TIMESTAMPS_MAX 65536U /* members times ranges: 16 ms of the oracle's */
/* Likewise once one of its parts has so many bytes of keys and values, or all have four times that.
 */
#define ROUTER_BATCH_PART_BYTES_MAX (256U << 10)
/* A key that the router has lately seen so often at most is cold, and needs no batch queue of its
 * own. */
#define ROUTER_COLD_KEY_HEAT_MAX 2U
/* A write commits unbatched when so many batches have not decided it. */
#define ROUTER_BATCH_MISSES_MAX 8u

#endif
