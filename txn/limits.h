/* Limits of keys, values and commands: checked, documented, stated in errors. */
#ifndef FLOTILLA_TXN_LIMITS_H
#define FLOTILLA_TXN_LIMITS_H

#define TXN_KEY_BYTES_MAX 4096u
/* A bound of an interval may be the smallest key behind the longest one. */
#define TXN_CLEARS_MAX 100U /* of one command */
#define TXN_BOUND_BYTES_MAX (TXN_KEY_BYTES_MAX + 1u)
#define TXN_VALUE_BYTES_MAX (1024u * 1024u)
#define TXN_TTL_MS_MIN 1000U /* of an operation */
#define TXN_TTL_MS_MAX UINT64_C(9000000000000)
/* Of an absolute deadline. A time in seconds or microseconds lies outside, and is refused. */
#define TXN_DEADLINE_MS_MIN UINT64_C(1000000000000)
#define TXN_DEADLINE_MS_MAX (UINT64_C(1) << 45)
/* Of a tracked put and a COMPARE guard: what etcd takes. */
#define TXN_TRACKED_VALUE_BYTES_MAX (1536u * 1024u)
#define TXN_REQUEST_ID_BYTES_MAX 64u
#define TXN_NOTE_BYTES_MAX 1024U                                /* of a journal entry */
#define TXN_COMMAND_PARTS_MAX 10000u                            /* guards plus operations */
#define TXN_ATTEMPT_PARTS_MAX (2u * TXN_COMMAND_PARTS_MAX + 1u) /* txn_command_parts_max */
#define TXN_COMMAND_BYTES_MAX (10u * 1024u * 1024u)
/* Work of one command, in steps: every guard and operation is one, and each TXN_STEP_BYTES of a
 * value that any of them looks at one more. UNCHANGED, VERSION and ANCHOR look at no value. All
 * replicas do this work while everybody else of their worker waits, so it is bounded; being counted
 * in what the command finds, not in time, the bound refuses the same commands everywhere. It is
 * part of what a command means: another figure is another version of the format (command.c). */
#define TXN_COMMAND_STEPS_MAX 20000u
#define TXN_STEP_BYTES 1024u
/* Before cluster version 10, those three guards pay for values too. An interval costs so many steps
 * more, and each key that is looked at in it one. From version 5, deleted keys cost none in the
 * first TXN_FREE_INTERVALS intervals of a command. */
#define TXN_INTERVAL_STEPS 16u
#define TXN_FREE_INTERVALS 8u
/* FINISH and RELEASE stop once they have taken this share of those steps: one for each lock, for
 * each TXN_STEP_BYTES of its value, and for each add that it held back. */
#define TXN_RELEASE_SHARE 10u
/* Adds of one key that are open or held back (escrow.c); the next one waits. One command may have
 * to turn them all into versions. Part of what a command means, too. */
#define TXN_ESCROWS_MAX 16000u
/* Likewise their weight: one for each lock, and one more for so many bytes of a group's adds. The
 * smaller limits here and below are those of entries before cluster version 8. */
#define TXN_ESCROW_WEIGHT_MAX 65536U
#define TXN_SMALL_ESCROW_WEIGHT_MAX 2048U
#define TXN_ESCROW_MEMBER_BYTES 32u
/* A greater delta takes its key alone, so that the sums of all open ones fit in 128 bits. */
#define TXN_ESCROW_DELTA_BITS 113
/* Of a group (group/group.h), and of one part of it. Before cluster version 7, a whole group has
 * no more members than a part. */
#define TXN_GROUP_MEMBERS_MAX 1024u
#define TXN_PART_MEMBERS_MAX 128U
/* Of a member: its operations, and as many guards; their keys and values; a value that it reads. */
#define TXN_MEMBER_OPS_MAX 16u
#define TXN_MEMBER_BYTES_MAX 8192u
#define TXN_MEMBER_READ_BYTES_MAX 8192U
#define TXN_SMALL_MEMBER_OPS_MAX 8U
#define TXN_SMALL_MEMBER_BYTES_MAX 2048U
#define TXN_SMALL_MEMBER_READ_BYTES_MAX 1023U
/* Time to live of a transaction after a prewrite or heartbeat, by commit timestamps. Part of what
 * PUSH means. It outlasts an election. */
#define TXN_LOCK_TTL_MS 500u
#define TXN_HEARTBEATS_MAX 1024u /* transactions of one command */
/* Request records and marks are honoured for this long at most, by commit timestamps (so
 * identically on every replica). A range's expiry may end them sooner (expiry.h). */
#define TXN_REQUEST_WINDOW_MS (24u * 60u * 60u * 1000u)
#define TXN_MARK_LIFE_MS (24u * 60u * 60u * 1000u)
/* The prewrites of a dated attempt are accepted for at least this long, unless the window of
 * request ids is very short. Only leaders look at it, when they propose an expiry. */
#define TXN_ATTEMPT_LIFE_MS 60000u

_Static_assert(TXN_ESCROWS_MAX <= TXN_COMMAND_STEPS_MAX, "one command can end all adds of a key");
_Static_assert(TXN_ESCROWS_MAX < 1U << (127 - TXN_ESCROW_DELTA_BITS), "their sums fit in 128 bits");
_Static_assert(TXN_COMMAND_PARTS_MAX + TXN_TRACKED_VALUE_BYTES_MAX / TXN_STEP_BYTES <=
                   TXN_COMMAND_STEPS_MAX,
               "as many guards and operations as there may be leave room for the largest value");

#endif
