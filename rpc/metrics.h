/* What rpc/ counts (rendered by base/telemetry/metrics.h). */
#ifndef FLOTILLA_RPC_METRICS_H
#define FLOTILLA_RPC_METRICS_H

#include "base/telemetry/metrics.h"

#define RPC_METRICS(X)                                                                            \
    X(rpc_loop_turns_total, COUNTER, "turns", "iterations of the event loop")                     \
    X(rpc_loop_events_total, COUNTER, "events", "completions handled by the event loop")          \
    X(rpc_loop_wakes_total, COUNTER, "wakes", "wake-ups of a sleeping loop by other threads")     \
    X(rpc_connections_refused_total, COUNTER, "connections",                                      \
      "connections refused for lack of file descriptors")                                         \
    X(rpc_server_calls_total, COUNTER, "calls", "unary calls accepted by the server")             \
    X(rpc_server_calls_open, GAUGE, "calls", "unary calls being served")                          \
    X(rpc_server_streams_total, COUNTER, "streams", "streams accepted by the server")             \
    X(rpc_server_streams_open, GAUGE, "streams", "streams open at the server")                    \
    X(rpc_server_refused_total, COUNTER, "calls", "calls and streams refused by the server")      \
    X(rpc_client_memory_bytes, GAUGE, "bytes", "memory that clients' calls and streams hold")     \
    X(rpc_client_memory_limit_bytes, GAUGE, "bytes", "the clients' share of --memory")            \
    X(rpc_access_denied_total, COUNTER, "calls",                                                  \
      "calls refused by authentication or authorization")                                         \
    X(rpc_unauthenticated_closed_total, COUNTER, "connections",                                   \
      "unauthenticated connections closed at a limit")                                            \
    X(rpc_headers_refused_total, COUNTER, "connections",                                          \
      "connections that were closed for oversized, malformed or too many headers")                \
    X(rpc_peer_certificates_parsed_total, COUNTER, "certificates",                                \
      "certificates of peers that were parsed for a call")                                        \
    X(rpc_client_calls_total, COUNTER, "calls", "unary calls made")                               \
    X(rpc_client_retries_total, COUNTER, "calls", "unary calls retried because no answer came")   \
    X(rpc_stream_messages_sent_total, COUNTER, "messages", "stream messages sent")                \
    X(rpc_client_messages_sent_total, COUNTER, "messages",                                        \
      "stream messages sent to clients; the others go to servers")                                \
    X(rpc_hints_total, COUNTER, "hints", "replies that gave a client a leader hint")              \
    X(rpc_stream_merged_total, COUNTER, "messages", "stream messages coalesced into another one") \
    X(rpc_stream_bytes_sent_total, COUNTER, "bytes", "bytes of stream messages sent")             \
    X(rpc_stream_messages_received_total, COUNTER, "messages", "stream messages received")        \
    X(rpc_stream_bytes_received_total, COUNTER, "bytes", "bytes of stream messages received")     \
    X(rpc_stream_queue_full_total, COUNTER, "messages", "messages refused by a full queue")       \
    X(rpc_tls_certificate_expiry_s, GAUGE, "s",                                                   \
      "Unix time at which the certificate or its CA expires; 0: no TLS")                          \
    X(rpc_insecure, GAUGE, "flag", "1 if this server accepts plaintext")                          \
    X(rpc_tls_handshakes_failed_total, COUNTER, "handshakes", "TLS handshakes that failed")       \
    X(rpc_tls_reloads_total, COUNTER, "reloads", "reloads of changed certificate files")          \
    X(rpc_tls_reload_failures_total, COUNTER, "reloads",                                          \
      "reloads that found unusable certificate files")                                            \
    X(rpc_tls_plaintext_connections_total, COUNTER, "connections",                                \
      "plaintext connections accepted on a port that also has TLS")                               \
    X(rpc_logins_total, COUNTER, "logins", "password logins that succeeded")                      \
    X(rpc_logins_failed_total, COUNTER, "logins", "logins that failed or were throttled")         \
    X(rpc_policy_age_ms, GAUGE, "ms", "time since placement last confirmed the users and roles")  \
    X(rpc_link_up_total, COUNTER, "links", "links to other servers that came up")                 \
    X(rpc_link_down_total, COUNTER, "links", "links to other servers that were lost")             \
    X(rpc_relay_up_total, COUNTER, "relays",                                                      \
      "relays established, to reach a node through another one")                                  \
    X(rpc_relay_down_total, COUNTER, "relays", "relays that were lost")                           \
    X(rpc_node_raft_frames_dropped_total, COUNTER, "frames",                                      \
      "Raft frames dropped for lack of a stream to their node")                                   \
    X(rpc_node_raft_queued_bytes, GAUGE, "bytes", "Raft entries that wait for a link to a node")  \
    X(rpc_node_snapshot_frames_dropped_total, COUNTER, "frames",                                  \
      "snapshot frames dropped for lack of a stream to their node")                               \
    X(rpc_member_frames_dropped_total, COUNTER, "frames",                                         \
      "Raft frames dropped for lack of a stream to their placement member")                       \
    X(rpc_node_sessions_open, GAUGE, "sessions", "open request streams from routers")             \
    X(rpc_node_relays_open, GAUGE, "relays",                                                      \
      "open streams from routers that are relayed to another node")                               \
    X(rpc_node_request_frames_refused_total, COUNTER, "frames",                                   \
      "request frames refused as busy because the mailbox was full")

METRICS_DECLARE(RPC_METRICS)
void rpc_metrics_register(void); /* once per process, before threads start */

#endif
