/* The commands of placement's replicated state machine: what its log entries hold. Every member
 * evaluates them when they are applied, against the same state, and gets the same answer. */
#ifndef FLOTILLA_PLACEMENT_COMMAND_H
#define FLOTILLA_PLACEMENT_COMMAND_H

#include "base/access/access_change.h"
#include "placement/state/answers.h"
#include "placement/state/cluster_version.h"
#include "placement/state/history.h"
#include "placement/state/join_tokens.h"
#include "placement/state/members.h"
#include "placement/state/options.h"

/* The newest; each command is written in the oldest that has it. From CLUSTER_VERSION_AUTOMATIC on,
 * each cluster version has one version of commands, which only FINALIZE brings into use
 * (placement_driver_understood): a member that cannot apply what is committed has to stop. */
#define PLACEMENT_COMMAND_VERSION_OF(cluster_version) ((cluster_version) + 1u)
#define PLACEMENT_CLUSTER_VERSION_OF(command_version) ((command_version)-1u)
#define PLACEMENT_COMMAND_VERSION PLACEMENT_COMMAND_VERSION_OF(CLUSTER_VERSION_NEWEST)
#define PLACEMENT_COMMAND_VERSION_AUTOMATIC PLACEMENT_COMMAND_VERSION_OF(CLUSTER_VERSION_AUTOMATIC)
#define PLACEMENT_COMMAND_VERSION_RETIRE 12u /* retired names of users */
#define PLACEMENT_COMMAND_VERSION_JOIN_TOKEN 5u
#define PLACEMENT_COMMAND_VERSION_FOLLOWERS 5u /* rules that pin only the followers */
#define PLACEMENT_COMMAND_VERSION_ACCESS 5u    /* users and roles */
#define PLACEMENT_COMMAND_VERSION_ADMIN 4u     /* names, labels, states of nodes, settings, rules */
#define PLACEMENT_COMMAND_VERSION_FIRST 3u

enum placement_command_kind {
    PLACEMENT_FORM = 1,      /* the cluster gets its id and settings; the first one wins */
    PLACEMENT_REGISTER = 2,  /* a node gets its id, or comes back at this address */
    PLACEMENT_BIRTH = 3,     /* all initial ranges come into being; the first one wins */
    PLACEMENT_CONFIRM = 4,   /* a node has made these replicas: never tell it to make them again */
    PLACEMENT_EXTEND = 5,    /* timestamps below the bound may be handed out */
    PLACEMENT_SYNCED = 6,    /* what nodes have synced: who comes back with less has lost it */
    PLACEMENT_RANGE_IDS = 7, /* so many ids are taken, for ranges that nodes split off */
    PLACEMENT_MEMBER = 32,   /* a member of placement comes, goes, or says where it is */
    PLACEMENT_NODE_SET = 8,  /* a person names a node, says where it is, or what it shall do */
    PLACEMENT_JOIN_TOKEN = 17,
    PLACEMENT_SETTING_SET = 9,
    PLACEMENT_RULE_SET = 10,
    PLACEMENT_ACCESS = 16,      /* a user or a role changes */
    PLACEMENT_FINALIZE = 18,    /* the cluster version rises, and older programs are refused */
    PLACEMENT_PERMIT = 19,      /* ranges may forget more */
    PLACEMENT_CONTROL = 20,     /* a history hold changes, or a restore begins or ends */
    PLACEMENT_RELOCATE = 21,    /* placement has moved: no recorded address is to be trusted */
    PLACEMENT_RECALL = 22,      /* a restored placement adopts a node's copy of the role */
    PLACEMENT_PLAINTEXT = 23,   /* servers may accept plaintext again, or no longer */
    PLACEMENT_ANSWER = 24,      /* only keeps the answer to a request with an id */
    PLACEMENT_ISOLATE = 25,     /* a prefix is isolated, or no longer */
    PLACEMENT_RULE_WITHIN = 26, /* some keys of a rule get one of their own */
    PLACEMENT_CERTIFICATE = 27, /* a node has presented a newer certificate with its name */
    PLACEMENT_KEEP_SPLIT = 28,  /* no scheduler merges at a key for some time */
};

struct placement_form {
    uint64_t cluster_id;
    uint32_t replication_factor, birth_nodes;
    uint32_t split_key_count;
    struct slice split_keys; /* (varint length ‖ bytes)*, ascending */
};

enum placement_node_field {
    PLACEMENT_NODE_NAME = 1,
    PLACEMENT_NODE_LABELS,
    PLACEMENT_NODE_STATE,
    PLACEMENT_NODE_WEIGHT,
};

struct placement_node_change {
    uint64_t node_id;
    enum placement_node_field field;
    struct slice text;               /* NAME, LABELS */
    enum placement_node_state state; /* STATE */
    uint32_t weight_millis;          /* WEIGHT; 0: as if it had never been set */
};

struct placement_certificate {
    struct placement_uuid uuid; /* of the node, which may have no id yet */
    uint64_t issued_s;          /* Unix time at which it became valid; above 0 */
};

struct placement_command {
    enum placement_command_kind kind;
    union {
        struct placement_form form;
        struct placement_permit permit;
        struct placement_control control;
        struct placement_join_token_command join_token;
        struct placement_register_request registration;
        struct {
            uint64_t node_id;
            uint64_t range_count;
            struct slice range_ids; /* varint*, checked when decoded */
        } confirm;
        struct {
            uint32_t node_count;
            struct slice node_ids; /* varint*, ascending: who is alive and gets the ranges */
        } birth;
        uint64_t timestamp_bound; /* EXTEND: exclusive */
        struct {
            uint32_t node_count;
            struct slice nodes; /* (node id varint ‖ synced sequence varint)*, ids ascending */
        } synced;
        uint32_t range_id_count;      /* RANGE_IDS: 1..PLACEMENT_RANGE_IDS_BATCH */
        uint32_t cluster_version;     /* FINALIZE */
        uint64_t plaintext_expiry_ms; /* PLAINTEXT: plaintext.h */
        uint64_t site;                /* RELOCATE */
        struct slice role_copy;       /* RECALL: role_copy.h, checked when decoded */
        struct placement_member_command member;
        struct placement_node_change node;
        struct placement_certificate certificate;
        struct placement_split_change split;
        struct access_change access;
        struct {
            struct slice key, value; /* value empty: as if it had never been set */
        } setting;
        struct {
            struct slice prefix;
            bool is_isolated;
        } isolation;
        struct placement_rule rule;     /* replicas 0: the rule that begins there ends */
        struct placement_result result; /* ANSWER */
    };
    struct placement_request_id request_id; /* if it has one, applying keeps the answer */
};

/* A varint within the limits, or 0. A failure sticks to the decoder. */
uint32_t placement_weight_decode(struct decoder *in);

/* The oldest version that has everything of it. */
uint32_t placement_command_version(const struct placement_command *command);
void placement_command_encode(struct buf *out, const struct placement_command *command);
/* Slices borrow from `bytes`. CORRUPTION; UNSUPPORTED: written by a newer version. */
enum status placement_command_decode(struct slice bytes,
                                     struct placement_command *ret_command) MUST_CHECK;

#endif
