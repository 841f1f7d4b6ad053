/* The replicated state of placement: what its log's commands have made of an empty cluster. Equal
 * on every member at equal applied index. No I/O of its own: it leaves records in a batch.
 *
 * Invariants (placement_state_check):
 * 1. Ids are handed out once: every node id is below next_node_id, every range id below
 *    next_range_id, no uuid has two ids.
 * 2. The cluster id and the settings, once there, never change. (FORM: the first one wins.)
 * 3. Ranges come into being once (BIRTH: the first one wins); then they cover the key space.
 * 4. timestamp_bound never goes back.
 * 5. range_version never goes back, and no registered node understands less. Ranges write what
 *    only it has, so who understands less is refused from then on. Only FINALIZE raises it, or a
 *    node's, beyond CLUSTER_VERSION_AUTOMATIC (cluster_version.h).
 * 6. A node that is gone stays in the list: its id and its directory never return. Nothing else
 *    counts it: not the version of ranges, not the address book, not names.
 *
 * Records in STORAGE_META, all under the prefix 0x00 ‖ 'p':
 *   's'                      small state (layout in state_records.c)
 *   'h'                      history holds and restores (history.h), from their first command on
 *   'u'                      when the cluster was up (history.h), from cluster version 9 on
 *   'j'                      join tokens, from the first one on
 *   'k'                      split keys, until birth
 *   'n' ‖ node id (8, BE)    a node
 *   'q'                      how many answers are forgotten (answers.h), once one is
 *   'q' ‖ number (8, BE)     an answer to a request with an id
 *   'r' ‖ range id (8, BE)   an initial range: descriptor and confirmed replicas
 *   'w'                      when settings last changed (stamps.h), once one has
 *   'a'                      users and roles, from their first change on
 *   'a' ‖ index + 1 (8, BE)  in its place from cluster version 7 on: one part of them
 *   'm'                      the members of placement (members.h), once one has a record
 *   'o'                      the version of commands that all members understand, and what people
 *                            have set; from the first command on that needs it */
#ifndef FLOTILLA_PLACEMENT_STATE_H
#define FLOTILLA_PLACEMENT_STATE_H

#include "placement/state/command.h"
#include "placement/state/stamps.h"
#include "storage/engine.h"

struct placement_node {
    uint64_t node_id;
    struct placement_uuid uuid; /* of its data directory, for ever */
    uint64_t incarnation;       /* of the process that registered last */
    uint64_t predecessor;       /* that it named; 0: none, or not known since a restore */
    bool unconfirmed;           /* its address is from before a move or a restore of placement */
    uint64_t synced_sequence;   /* highest that was noted of its engine; never goes back */
    uint32_t range_version;     /* placement_node_program has what its process understands */
    struct buf address, version;
    enum placement_node_state state;
    struct buf name;        /* empty: it is called by its address */
    struct buf labels;      /* "region=eu,zone=a"; empty: not said */
    uint32_t weight_millis; /* for its share of leaders; 0: that follows its processors */
    uint64_t certified_s;   /* of its newest certificate (certificates.h); 0: none is known */
    /* What its own start said last of its name and labels. Only what is new at a start counts: else
     * the next one would undo what a person has set meanwhile. */
    struct buf said_name, said_labels;
};

/* A range as it was born. Where it is now, its own replicas tell (placement/view/view.h). */
struct placement_birth_range {
    struct placement_descriptor descriptor;
    uint32_t confirmed; /* bit i: descriptor.replicas[i] was made; never to be made again, because a
                           replica that comes back empty could vote twice in a term */
};

struct placement_state {
    uint64_t cluster_id; /* 0: not formed */
    uint64_t site;       /* placement_site */
    uint32_t replication_factor, birth_nodes;
    uint32_t split_key_count;
    struct buf split_keys; /* until birth */
    bool born;
    uint64_t next_node_id, next_range_id;
    uint32_t range_version;       /* that every node understands; 1 until the birth */
    uint64_t timestamp_bound;     /* exclusive: everything handed out is below */
    uint64_t plaintext_expiry_ms; /* plaintext.h */
    uint64_t book_version; /* grows with every change of a node's address, and every new process */
    struct placement_node *nodes; /* ascending by id */
    uint32_t node_count, node_cap;
    struct placement_birth_range *ranges; /* range i has id i + 1 */
    uint32_t range_count;
    uint32_t unconfirmed;         /* replicas, over all ranges */
    struct access_policy *policy; /* users and roles; NULL: never changed */
    struct placement_members members;
    uint32_t command_version; /* the highest that was ever applied: all members understand it */
    struct placement_option_set options;
    struct placement_stamps stamps;
    struct placement_join_tokens join_tokens;
    struct placement_history history;
    struct placement_answers answers;
};

/* What the member that proposed a command tells whoever waits for it. */
struct placement_outcome {
    enum status status;
    uint64_t node_id;        /* REGISTER */
    uint64_t first_range_id; /* RANGE_IDS */
    uint64_t member_id;      /* MEMBER */
    struct buf *text;        /* refusals: appended to; may be NULL */
};

void placement_state_init(struct placement_state *state);
void placement_state_done(struct placement_state *state);
void placement_node_done(struct placement_node *node);

/* Applies one command and puts the records it changed into `batch`. Deterministic. A refusal
 * changes nothing but the kept answers. */
void placement_state_apply(struct placement_state *state, const struct placement_command *command,
                           struct storage_batch *batch, struct placement_outcome *outcome);

/* The rules of registration that need no liveness: refused ones never enter the log. MISMATCH with
 * `known_sequence` (of the node's heartbeats; the state's own is looked at anyhow) above the
 * request's: the directory was set back in time. */
enum status placement_state_check_registration(const struct placement_state *state,
                                               const struct placement_register_request *request,
                                               uint64_t known_sequence,
                                               struct buf *text) MUST_CHECK;
/* The request's directory has been set back in time: its node is unfit until it is replaced. */
bool placement_state_is_set_back(const struct placement_state *state,
                                 const struct placement_register_request *request,
                                 uint64_t known_sequence);
struct placement_node *placement_state_node(const struct placement_state *state, uint64_t node_id);
struct placement_node *placement_state_node_by_uuid(const struct placement_state *state,
                                                    const struct placement_uuid *uuid);
/* Its record has only a skipped id, which a range has named (service/late_nodes.c). */
static inline bool placement_node_is_placeholder(const struct placement_node *node) {
    return node->unconfirmed && !node->incarnation && node->state != PLACEMENT_NODE_GONE;
}
/* A restore has skipped this id (backup.h): records are never removed otherwise. It belongs to the
 * first directory of this cluster that comes with it, even if it has a placeholder. */
bool placement_state_skipped(const struct placement_state *state, uint64_t node_id);
/* The skipped id that `text` is; 0: it is none, or has a placeholder. */
uint64_t placement_state_find_skipped(const struct placement_state *state, struct slice text);
/* A record with a skipped id, or for 0 with the next one. Moves the others in memory. */
struct placement_node *placement_state_add_node(struct placement_state *state, uint64_t node_id,
                                                const struct placement_uuid *uuid);
bool placement_uuid_equal(const struct placement_uuid *a, const struct placement_uuid *b);

/* ---- what people set (state_people.c) ---- */
/* What a node is called: by its name, else by its address. */
struct slice placement_node_name(const struct placement_node *node);
/* By name, address, or id; one that is gone by id only. NULL: there is none. */
struct placement_node *placement_state_find_node(const struct placement_state *state,
                                                 struct slice text);
uint64_t placement_parse_node_id(struct slice text); /* 0: it is no number */
/* Whether a certificate for node:`certified` (not empty) is this node's: it has the id, or the name
 * that the node registered with. A name that a person has given it since does not count. */
bool placement_node_is_certified(const struct placement_node *node, struct slice certified);
/* Nodes that are not gone. */
uint32_t placement_state_present(const struct placement_state *state);
/* INVALID: `text` says what a name, or a list of labels, looks like. Both may be empty. */
enum status placement_check_name(struct slice name, struct buf *text) MUST_CHECK;
enum status placement_check_labels(struct slice labels, struct buf *text) MUST_CHECK;
/* The value of a label; empty: it has none. */
struct slice placement_label(struct slice labels, struct slice key);
/* EXISTS: another node is called so. `node` may be NULL. */
enum status placement_check_name_free(const struct placement_state *state,
                                      const struct placement_node *node, struct slice name,
                                      struct buf *text) MUST_CHECK;
/* The part of a registration that says what the node is called and where it is. */
enum status placement_check_said_name(const struct placement_state *state,
                                      const struct placement_node *node,
                                      const struct placement_register_request *request,
                                      struct buf *text) MUST_CHECK;
void placement_hear_said(struct placement_node *node,
                         const struct placement_register_request *request);
void placement_apply_node_change(struct placement_state *state,
                                 const struct placement_node_change *change,
                                 struct storage_batch *batch, struct placement_outcome *outcome);
void placement_apply_setting(struct placement_state *state, const struct placement_command *command,
                             struct placement_outcome *outcome);
void placement_apply_kept_split(struct placement_state *state,
                                const struct placement_command *command,
                                struct placement_outcome *outcome);
void placement_apply_isolation(struct placement_state *state,
                               const struct placement_command *command,
                               struct placement_outcome *outcome);
void placement_apply_rule(struct placement_state *state, const struct placement_command *command,
                          struct placement_outcome *outcome);

/* What the process runs that registered last. */
struct placement_program placement_node_program(const struct placement_node *node);
/* What the node with the oldest program understands. */
void placement_raise_range_version(struct placement_state *state);

void placement_state_check(const struct placement_state *state);

/* ---- records (state_records.c) ---- */
typedef void placement_record_fn(void *ctx, struct slice key, struct slice value);
void placement_state_records(const struct placement_state *state, placement_record_fn *record,
                             void *ctx);
void placement_put_small(const struct placement_state *state, struct storage_batch *batch);
void placement_put_node(const struct placement_node *node, struct storage_batch *batch);
void placement_put_range(const struct placement_birth_range *range, struct storage_batch *batch);
void placement_put_options(const struct placement_state *state, struct storage_batch *batch);
void placement_put_stamps(const struct placement_state *state, struct storage_batch *batch);
/* What has changed after the revision `since`. With 0 it replaces all that is stored. */
void placement_put_policy(const struct placement_state *state, uint64_t since,
                          struct storage_batch *batch);
void placement_put_split_keys(const struct placement_state *state, struct storage_batch *batch);
void placement_put_members(const struct placement_state *state, struct storage_batch *batch);
void placement_put_history(const struct placement_state *state, struct storage_batch *batch);
void placement_put_join_tokens(const struct placement_state *state, struct storage_batch *batch);
/* The newest answer, in place of the one that was forgotten for it. */
void placement_put_answer(const struct placement_state *state, struct storage_batch *batch);

/* Reads the state back from the engine into an initialised, empty one. CORRUPTION, IO. */
enum status placement_state_load(struct placement_state *state,
                                 struct storage_engine *engine) MUST_CHECK;
/* The whole state as bytes, for members too far behind; and back, into an empty one. CORRUPTION. */
void placement_state_snapshot(const struct placement_state *state, struct buf *out);
enum status placement_state_restore(struct placement_state *state, struct slice bytes) MUST_CHECK;
/* The same, but the parts of the policy are appended to `parts` unread, unless that is NULL. */
enum status placement_state_restore_apart(struct placement_state *state, struct slice bytes,
                                          struct buf *parts) MUST_CHECK;
/* Replaces every record in the engine by this state's. */
void placement_state_replace_records(const struct placement_state *state,
                                     struct storage_batch *batch);

#endif
