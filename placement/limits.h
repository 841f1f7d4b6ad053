/* Bounds of the placement driver. What a caller hands in is checked against them and refused by
 * name. */
#ifndef FLOTILLA_PLACEMENT_LIMITS_H
#define FLOTILLA_PLACEMENT_LIMITS_H

#define PLACEMENT_MEMBERS_MAX 5u
#define PLACEMENT_REPLICAS_MAX 16u /* as RANGE_REPLICAS_MAX; rpc/ asserts that they agree */
#define PLACEMENT_PARTNERS_MAX 4u  /* of one range; a report of more is cut short */
#define PLACEMENT_NODES_MAX 4096u
#define PLACEMENT_NODE_RECORDS_MAX 65536u /* with those that are gone: their ids never return */
#define PLACEMENT_INITIAL_RANGES_MAX 16384u
#define PLACEMENT_KEY_BYTES_MAX 4096u                  /* as TXN_KEY_BYTES_MAX */
#define PLACEMENT_BOUND_BYTES_MAX 8256u                /* as TXN_RESERVED_KEY_BYTES_MAX */
#define PLACEMENT_SPLIT_KEYS_BYTES_MAX (1024u * 1024u) /* all split keys together */
#define PLACEMENT_ADDRESS_BYTES_MAX 256u               /* ADDRESS_BYTES_MAX */
#define PLACEMENT_VERSION_BYTES_MAX 64u
#define PLACEMENT_NAME_BYTES_MAX 64u    /* of a node */
#define PLACEMENT_LABELS_BYTES_MAX 256u /* "region=eu,zone=a,rack=7" */

/* What people set (options.h). */
#define PLACEMENT_SETTINGS_MAX 128u
#define PLACEMENT_SETTING_BYTES_MAX 256u /* of a key, and of a value */
#define PLACEMENT_RULES_MAX 256u
#define PLACEMENT_ISOLATIONS_MAX 32u
/* A node's weight, in thousandths. */
#define PLACEMENT_WEIGHT_MILLIS_MIN 10u
#define PLACEMENT_WEIGHT_MILLIS_MAX 100000u

/* Reports that one heartbeat may carry, and ranges that the map may hold. */
#define PLACEMENT_REPORTS_MAX 262144u
#define PLACEMENT_RANGES_MAX 1048576u
/* What one answer has of the map: as many ranges, and about so many bytes of keys. */
#define PLACEMENT_PAGE_RANGES 512u
#define PLACEMENT_PAGE_KEY_BYTES (512u << 10)
/* What a node puts into one heartbeat; the next one follows at once when there is more. */
#define PLACEMENT_REPORTS_PER_HEARTBEAT 512u
/* Creations and wanted descriptors in one heartbeat's answer: the node asks again at once. */
#define PLACEMENT_CREATES_MAX 512u
#define PLACEMENT_WANTED_MAX 512u
/* Orders in one answer, and refusals in one heartbeat: what is left over comes with the next. */
#define PLACEMENT_ORDERS_MAX 256u
#define PLACEMENT_REFUSALS_MAX 256u

/* As range/fitness.h has them; rpc/ asserts that they agree. */
#define PLACEMENT_LINKS_MAX 32u
#define PLACEMENT_LATE_S_MAX 12u
#define PLACEMENT_UNFIT_MAX 64u /* that nodes are told of; the schedulers obey for all */

/* Ids of ranges that are taken through the log at a time, for all nodes, and that one answer to a
 * heartbeat gives. */
#define PLACEMENT_RANGE_IDS_BATCH 4096u
#define PLACEMENT_RANGE_IDS_MAX 1024u

/* One request for timestamps; requests that wait for the bound to be extended; registrations on
 * their way through the log. */
#define PLACEMENT_TIMESTAMPS_MAX 65536u
#define PLACEMENT_TIMESTAMP_QUEUE_MAX 4096u
#define PLACEMENT_WAITERS_MAX 1024u
#define PLACEMENT_ADMIN_WAITS_MAX 64u /* people, and their programs */

#define PLACEMENT_EVENTS_MAX 1024u /* that a member remembers (events.h) */

/* How often what nodes have synced goes through the log, if a node does not stop meanwhile. */
#define PLACEMENT_NOTE_SYNCED_MS 10000u

/* Steps of the wall clock that are believed without a reason: what may be lost of the 24 hours for
 * which request ids are remembered. Clocks that differ by no more show the same time. */
#define PLACEMENT_CLOCK_STEP_MS 600000u

/* For so long after it has asked for the map, a router that accepts plaintext may begin keyed
 * writes (service/plaintext.c). */
#define PLACEMENT_PLAINTEXT_PERMIT_MS 3600000U

/* A command in the log, a state snapshot, a frame between members. */
#define PLACEMENT_COMMAND_BYTES_MAX (2u * 1024u * 1024u)
#define PLACEMENT_SNAPSHOT_BYTES_MAX (15u * 1024u * 1024u)

/* Applied entries kept for slow members, and how many go per turn once that is exceeded. */
#define PLACEMENT_LOG_ENTRIES_KEPT 1024u
#define PLACEMENT_COMPACT_ENTRIES_MAX 256u

_Static_assert(PLACEMENT_SPLIT_KEYS_BYTES_MAX < PLACEMENT_COMMAND_BYTES_MAX,
               "the settings with all split keys travel in one command");
_Static_assert(PLACEMENT_RANGE_IDS_MAX <= PLACEMENT_RANGE_IDS_BATCH,
               "one batch serves whoever asks");
_Static_assert(PLACEMENT_INITIAL_RANGES_MAX <= PLACEMENT_RANGES_MAX, "the map holds the birth");

#endif
