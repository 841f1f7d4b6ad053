/* What server.c and client.c need of a stream beyond its public face. */
#ifndef FLOTILLA_RPC_STREAM_INTERNAL_H
#define FLOTILLA_RPC_STREAM_INTERNAL_H

#include <pthread.h>
#include <stdarg.h>
#include <stdio.h>

#include "rpc/grpc/server/carrier.h"
#include "rpc/grpc/stream.h"
#include "rpc/security/authenticate.h"

/* A ring of messages that wait to be sent. */
struct rpc_send_queue {
    grpc_slice *slices;
    size_t head, count, cap; /* cap is a power of two, or 0 */
};

/* States of the sending half, in `send_state`, guarded by `lock`:
 *
 *   OPEN ──close(OK) at a server, half_close at a client──▶ DRAINING ──queue empty──▶ CLOSED
 *     └──close with an error, a failed send, the end of the call──────────────────────▲
 *
 * In DRAINING nothing more is taken; in CLOSED nothing more is started. */
enum rpc_send_state { RPC_SEND_OPEN, RPC_SEND_DRAINING, RPC_SEND_CLOSED };

struct rpc_stream {
    _Atomic uint32_t refs; /* one is the core's, dropped when the call is over */
    struct rpc_loop *loop;
    bool is_server;
    struct rpc_stream_options options;  /* constant; bounds filled in */
    struct rpc_handshake handshake;     /* what the peer said; loop thread, constant once open */
    bool needs_leader, holds_lock;      /* likewise */
    bool logs_in_again;                 /* likewise */
    struct rpc_credentials credentials; /* what it has proved; likewise */
    const char *path;                   /* server: the method's */
    enum rpc_role role;                 /* likewise */
    bool is_established;                /* server: counted in compat/call_count.h; loop thread */
    gpr_timespec deadline;              /* server: the caller's */
    struct account *account;            /* server: counted, or NULL; constant */
    char *peer; /* with an account; owned, since a cancelled call forgets it */

    pthread_mutex_t lock;
    /* ---- guarded by lock ---- */
    struct rpc_carrier call; /* unset once the call is over */
    uint32_t pending;        /* batches under way; 0 after the start means that the call is over */
    enum rpc_send_state send_state;
    bool sending;   /* a SEND_MESSAGE is under way */
    bool closing;   /* rpc_stream_close was called */
    bool reading;   /* a RECV_MESSAGE is under way */
    bool held_back; /* by options.hold_back */
    bool held;      /* by rpc_stream_hold */
    struct rpc_send_queue queue;
    size_t queued_bytes;       /* in the queue and under way, with each message's overhead */
    size_t sending_bytes;      /* under way, likewise */
    uint64_t sending_since_us; /* with an account: when that began; 0: nothing is under way */
    grpc_byte_buffer *send_buffer;
    enum rpc_code local_code; /* of rpc_stream_close */
    enum reason local_reason;
    struct buf local_text;

    /* ---- loop thread ---- */
    const struct rpc_stream_events *events; /* NULL: nobody is told any more */
    void *ctx;
    void (*on_over)(struct rpc_stream *stream); /* the owner unlinks it */
    void *owner;
    struct list_node owner_node; /* in the server's or the client's list of streams */
    struct rpc_tag open_tag, message_tag, send_tag, finish_tag, close_tag;
    grpc_byte_buffer *receive_buffer;
    int was_cancelled;                     /* server */
    struct rpc_channel *channel;           /* client: counted; NULL once finished */
    grpc_status_code status;               /* client */
    grpc_slice status_text;                /* client */
    grpc_metadata_array initial, trailing; /* client */
    uint64_t announced_certificate;        /* server: its digest, as the client was told */
    bool outlives_token;                   /* server: rpc_stream_outlive_token */
    bool unauthorized;                     /* server: closed for that */
    bool dismissed;                        /* server: rpc_server_dismiss_clients has met it */
    uint64_t cut_us;              /* server: when it was ended for not reading; 0: it was not */
    bool finished;                /* close_tag has come */
    bool opened;                  /* client: the peer has taken the call */
    bool half_closed;             /* the peer will send nothing more */
    struct rpc_identity expected; /* client, handshake: own identity */
    bool expects_handshake;
    uint64_t expected_node;
};

/* Refs 1: the core's. `call` is taken over. */
struct rpc_stream *rpc_stream_new(struct rpc_loop *loop, bool is_server, struct rpc_carrier call,
                                  const struct rpc_stream_options *options);
/* Counts and starts a batch under the lock. */
void rpc_stream_start(struct rpc_stream *stream, const grpc_op *ops, size_t count,
                      struct rpc_tag *tag);
void rpc_stream_start_locked(struct rpc_stream *stream, const grpc_op *ops, size_t count,
                             struct rpc_tag *tag);
/* As rpc_stream_send, for bytes that are in a slice of the core already; takes it. */
enum status rpc_stream_send_slice(struct rpc_stream *stream, grpc_slice message) MUST_CHECK;
/* Posts the first receive. */
void rpc_stream_receive(struct rpc_stream *stream);
/* A batch came home; the last one ends the stream (on_close, on_over, the core's reference). */
void rpc_stream_settled(struct rpc_stream *stream);
/* The owner goes away: on_close now, with CANCELLED, and nothing after it. The client of a server's
 * stream hears UNAVAILABLE. */
void rpc_stream_abandon(struct rpc_stream *stream, const char *why);
/* Ends the call at once, also when it is closing already and its status waits to be sent. */
void rpc_stream_cut(struct rpc_stream *stream, enum rpc_code code, const char *text);
uint64_t rpc_stream_sending_since_us(struct rpc_stream *stream);
static inline enum account_pool rpc_stream_pool(const struct rpc_stream *stream) {
    return stream->options.place == ACCOUNT_WATCH ? ACCOUNT_EVENTS : ACCOUNT_ANSWERS;
}
/* The call is finished as far as the peer is concerned: nothing more is sent. */
void rpc_stream_mark_finished(struct rpc_stream *stream);
void rpc_stream_vclose(struct rpc_stream *stream, enum rpc_code code, const char *format,
                       va_list arguments);

#endif
