/* Identities in metadata, and what makes two parties refuse each other. */
#include "rpc/link/handshake.h"

#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#include "base/control/features.h"
#include "base/numbers.h"
#include "rpc/grpc/core.h"

#define KEY_PROTOCOL "flotilla-protocol"
#define KEY_CLUSTER "flotilla-cluster"
#define KEY_NODE "flotilla-node"
#define KEY_TO_NODE "flotilla-to-node"
#define KEY_INCARNATION "flotilla-incarnation"
#define KEY_MEMBER "flotilla-member"
#define KEY_VERSION "flotilla-version"
#define KEY_REASONS "flotilla-reasons"
#define KEY_TLS_ONLY "flotilla-tls-only"
#define KEY_SUCCESSOR "flotilla-successor"
#define KEY_CERTIFICATE "flotilla-certificate"
#define KEY_HINTS "flotilla-hints"
#define KEY_HEARTBEATS "flotilla-heartbeats"
#define KEY_BRIEF "flotilla-brief"
#define KEY_PROGRAM "flotilla-program"
#define KEY_FOR_CLIENTS "flotilla-for-clients"
#define HINTS_ADVERTISED "advertised"
#define HINTS_ALL "all"
/* Of a caller that sends KEY_REASONS alone: the last release that does so understands it. */
#define UNSAID_VERSION 10U

static void add_text(struct rpc_handshake_metadata *metadata, const char *key, const char *text) {
    grpc_metadata *item = &metadata->items[metadata->count++];
    *item = (grpc_metadata){0};
    item->key = grpc_slice_from_static_string(key);
    item->value = grpc_slice_from_copied_string(text);
}

static void add(struct rpc_handshake_metadata *metadata, const char *key, uint64_t value) {
    char text[24];
    (void)snprintf(text, sizeof(text), "%" PRIu64, value); /* it fits */
    add_text(metadata, key, text);
}

static void add_version(struct rpc_handshake_metadata *metadata, uint32_t version) {
    add(metadata, KEY_VERSION, version);
    if (version >= UNSAID_VERSION) add(metadata, KEY_REASONS, 1);
}

void rpc_handshake_write(struct rpc_handshake_metadata *metadata,
                         const struct rpc_identity *identity, const uint64_t *to_node) {
    metadata->count = 0;
    add(metadata, KEY_PROTOCOL, RPC_PROTOCOL_VERSION);
    add(metadata, KEY_CLUSTER, identity->cluster_id);
    add(metadata, KEY_NODE, identity->node_id);
    add(metadata, KEY_INCARNATION, identity->incarnation);
    if (identity->member) add(metadata, KEY_MEMBER, 1);
    if (to_node) {
        add_version(metadata,
                    identity->relayed_version ? identity->relayed_version : CLUSTER_VERSION_NEWEST);
        add(metadata, KEY_TO_NODE, *to_node);
    } else if (identity->client_address && identity->client_address[0]) {
        add_text(metadata, KEY_FOR_CLIENTS, identity->client_address);
    }
}

void rpc_handshake_write_hints(struct rpc_handshake_metadata *metadata, enum rpc_hints hints) {
    add(metadata, KEY_PROGRAM, (uint64_t)getpid());
    if (hints != RPC_HINTS_NONE)
        add_text(metadata, KEY_HINTS, hints == RPC_HINTS_ALL ? HINTS_ALL : HINTS_ADVERTISED);
}

void rpc_handshake_write_release(struct rpc_handshake_metadata *metadata, bool is_tls_only) {
    add_version(metadata, CLUSTER_VERSION_NEWEST);
    if (is_tls_only) add(metadata, KEY_TLS_ONLY, 1);
}

void rpc_handshake_write_renewal(struct rpc_handshake_metadata *metadata, uint64_t certificate,
                                 bool successor) {
    if (certificate) add(metadata, KEY_CERTIFICATE, certificate);
    if (successor) add(metadata, KEY_SUCCESSOR, 1);
}

void rpc_handshake_metadata_done(struct rpc_handshake_metadata *metadata) {
    for (size_t i = 0; i < metadata->count; i++)
        grpc_slice_unref(metadata->items[i].value);
    metadata->count = 0;
}

bool rpc_metadata_number(struct slice text, uint64_t *ret_value) {
    if (text.len == 0 || text.len > 20) return false;
    uint64_t value = 0;
    for (size_t i = 0; i < text.len; i++) {
        if (text.data[i] < '0' || text.data[i] > '9') return false;
        if (__builtin_mul_overflow(value, 10, &value) ||
            __builtin_add_overflow(value, (uint64_t)(text.data[i] - '0'), &value))
            return false;
    }
    *ret_value = value;
    return true;
}

static enum rpc_hints read_hints(struct slice value) {
    if (slice_equal(value, SLICE_LITERAL(HINTS_ALL))) return RPC_HINTS_ALL;
    if (slice_equal(value, SLICE_LITERAL(HINTS_ADVERTISED))) return RPC_HINTS_ADVERTISED;
    return RPC_HINTS_NONE;
}

void rpc_handshake_read(const grpc_metadata_array *metadata, struct rpc_handshake *ret_handshake) {
    uint64_t protocol = 0, member = 0, successor = 0, reasons = 0, heartbeats = 0, brief = 0;
    uint64_t tls_only = 0, version = 0;
    *ret_handshake = (struct rpc_handshake){0};
    for (size_t i = 0; i < metadata->count; i++) {
        struct slice key = rpc_slice_view(&metadata->metadata[i].key);
        struct slice value = rpc_slice_view(&metadata->metadata[i].value);
        /* What cannot be read counts as not said: the check names it as 0. */
        if (slice_equal(key, SLICE_LITERAL(KEY_PROTOCOL)))
            (void)rpc_metadata_number(value, &protocol);
        else if (slice_equal(key, SLICE_LITERAL(KEY_CLUSTER)))
            (void)rpc_metadata_number(value, &ret_handshake->cluster_id);
        else if (slice_equal(key, SLICE_LITERAL(KEY_NODE)))
            (void)rpc_metadata_number(value, &ret_handshake->node_id);
        else if (slice_equal(key, SLICE_LITERAL(KEY_TO_NODE)))
            (void)rpc_metadata_number(value, &ret_handshake->to_node);
        else if (slice_equal(key, SLICE_LITERAL(KEY_INCARNATION)))
            (void)rpc_metadata_number(value, &ret_handshake->incarnation);
        else if (slice_equal(key, SLICE_LITERAL(KEY_MEMBER)))
            (void)rpc_metadata_number(value, &member);
        else if (slice_equal(key, SLICE_LITERAL(KEY_SUCCESSOR)))
            (void)rpc_metadata_number(value, &successor);
        else if (slice_equal(key, SLICE_LITERAL(KEY_VERSION)))
            (void)rpc_metadata_number(value, &version);
        else if (slice_equal(key, SLICE_LITERAL(KEY_REASONS)))
            (void)rpc_metadata_number(value, &reasons);
        else if (slice_equal(key, SLICE_LITERAL(KEY_TLS_ONLY)))
            (void)rpc_metadata_number(value, &tls_only);
        else if (slice_equal(key, SLICE_LITERAL(KEY_CERTIFICATE)))
            (void)rpc_metadata_number(value, &ret_handshake->certificate);
        else if (slice_equal(key, SLICE_LITERAL(KEY_PROGRAM)))
            (void)rpc_metadata_number(value, &ret_handshake->program);
        else if (slice_equal(key, SLICE_LITERAL(KEY_HEARTBEATS)))
            (void)rpc_metadata_number(value, &heartbeats);
        else if (slice_equal(key, SLICE_LITERAL(KEY_BRIEF)))
            (void)rpc_metadata_number(value, &brief);
        else if (slice_equal(key, SLICE_LITERAL(KEY_HINTS)))
            ret_handshake->hints = read_hints(value);
        else if (slice_equal(key, SLICE_LITERAL(KEY_FOR_CLIENTS)))
            ret_handshake->client_address = value;
    }
    ret_handshake->successor = successor != 0;
    ret_handshake->member = member != 0;
    if (version == 0) version = reasons ? UNSAID_VERSION : CLUSTER_VERSION_FIRST;
    ret_handshake->version = (uint32_t)min_u64(version, UINT32_MAX);
    ret_handshake->is_brief = brief != 0;
    ret_handshake->is_tls_only = tls_only != 0;
    ret_handshake->heartbeats = heartbeats < RPC_HEARTBEATS_ALWAYS ? (enum rpc_heartbeats)heartbeats
                                                                   : RPC_HEARTBEATS_ALWAYS;
    ret_handshake->protocol = protocol > UINT32_MAX ? UINT32_MAX : (uint32_t)protocol;
}

enum status rpc_handshake_check_version(uint32_t caller_version, uint32_t cluster_version,
                                        struct buf *error) {
    const uint32_t needed = (uint32_t)max_u64(cluster_version, CLUSTER_VERSION_OLDEST);
    if (caller_version >= needed) return STATUS_OK;
    buf_printf(error,
               "the router, command or libflotilla that talks to the nodes is too old for cluster "
               "version %" PRIu32 ": upgrade it (docs/upgrading.md)",
               needed);
    return STATUS_UNSUPPORTED;
}

static const char *noun_of(bool member) {
    return member ? "placement member" : "node";
}

enum status rpc_handshake_check_caller(const struct rpc_identity *self,
                                       const struct rpc_handshake *caller, struct buf *error) {
    if (caller->protocol == 0) {
        buf_printf(error, "this is an internal stream of Flotilla and the caller did not say who "
                          "it is; clients use flotilla.v1.KeyValue at a router");
        return STATUS_MISMATCH;
    }
    if (caller->protocol != RPC_PROTOCOL_VERSION) {
        buf_printf(error,
                   "the caller speaks internal protocol %" PRIu32 ", this process %u; run "
                   "versions of flotilla that speak the same one",
                   caller->protocol, RPC_PROTOCOL_VERSION);
        return STATUS_MISMATCH;
    }
    if (self->cluster_id == 0) {
        buf_printf(error, "this process does not know its cluster yet; is its placement driver "
                          "running?");
        return STATUS_UNAVAILABLE;
    }
    if (caller->cluster_id != self->cluster_id) {
        buf_printf(error,
                   "the caller belongs to cluster %016" PRIx64 ", %s %" PRIu64
                   " to cluster %016" PRIx64 "; check the placement address of both",
                   caller->cluster_id, noun_of(self->member), self->node_id, self->cluster_id);
        return STATUS_MISMATCH;
    }
    if (caller->to_node != 0 && self->node_id == 0) {
        buf_printf(error, "this process is still starting");
        return STATUS_UNAVAILABLE;
    }
    if (caller->to_node != 0 &&
        (caller->to_node != self->node_id || caller->member != self->member)) {
        buf_printf(error,
                   "the caller wants %s %" PRIu64 ", this is %s %" PRIu64
                   "; its address book is out of date, or two processes advertise one address",
                   noun_of(caller->member), caller->to_node, noun_of(self->member), self->node_id);
        return STATUS_MISMATCH;
    }
    if (caller->node_id != 0 && caller->node_id == self->node_id &&
        caller->member == self->member) {
        buf_printf(error,
                   "the caller says that it is %s %" PRIu64 ", and so is this process; give "
                   "each one a data directory of its own",
                   noun_of(self->member), caller->node_id);
        return STATUS_MISMATCH;
    }
    return STATUS_OK;
}

enum status rpc_handshake_check_server(const struct rpc_identity *self, uint64_t to_node,
                                       const struct rpc_handshake *server, struct buf *error) {
    if (server->protocol != RPC_PROTOCOL_VERSION) {
        buf_printf(error,
                   "the server speaks internal protocol %" PRIu32
                   " (0: none), this process %u; run "
                   "versions of flotilla that speak the same one",
                   server->protocol, RPC_PROTOCOL_VERSION);
        return STATUS_MISMATCH;
    }
    if (server->cluster_id != self->cluster_id) {
        buf_printf(error,
                   "the server belongs to cluster %016" PRIx64
                   ", this process to cluster %016" PRIx64 "; check the placement address of both",
                   server->cluster_id, self->cluster_id);
        return STATUS_MISMATCH;
    }
    if (to_node != 0 && (server->node_id != to_node || server->member != self->member)) {
        buf_printf(error,
                   "%s %" PRIu64 " is wanted, but %s %" PRIu64
                   " answers at its address; two processes advertise one address, or the address "
                   "book is out of date",
                   noun_of(self->member), to_node, noun_of(server->member), server->node_id);
        return STATUS_MISMATCH;
    }
    return STATUS_OK;
}
