/* Watches that wait for memory for their events (base/resources/account.h).
 *
 * Events that find no room are dropped: they stay in the store, as versions. The watch then stands
 * in line until room for as many bytes is reserved for it, and only then asks for them again.
 *
 * Watches that stop reading usually do so a connection at a time. So a watch whose connection holds
 * no events goes first, and does not even stand in line while the pool has room to spare.
 *
 * The line is served from both ends in turn. From the front, nobody waits for ever. From the back,
 * a client that reads and comes again does not stand behind thousands that have stopped.
 *
 * Threads: the loop thread. The line polls, because other loops free the same memory. */
#ifndef FLOTILLA_RPC_KV_WATCH_LINE_H
#define FLOTILLA_RPC_KV_WATCH_LINE_H

#include "rpc/grpc/loop.h"
#include "rpc/grpc/stream.h"

/* Connections that share a bucket only lose their precedence to each other. */
#define WATCH_LINE_BUCKETS 4096U

struct watch_line {
    struct rpc_loop *loop;
    struct list_node waiting; /* tickets */
    struct rpc_timer poll;    /* runs while any waits */
    bool from_back;
    uint32_t holders[WATCH_LINE_BUCKETS]; /* tickets that hold events, by connection */
};

/* One watch's place in the line. */
struct watch_ticket {
    struct watch_line *line;
    struct rpc_stream *stream;
    void (*resume)(struct watch_ticket *ticket); /* the watch may ask again */
    struct list_node link;
    size_t wanted_bytes, reserved_bytes;
    struct rpc_timer expiry; /* of the reservation */
    uint32_t *holders;       /* its connection's, in the line */
    bool holds; /* it is counted there: its account has more than a small amount of events */
};

void watch_line_init(struct watch_line *line, struct rpc_loop *loop);
void watch_line_done(struct watch_line *line); /* after its tickets */

void watch_ticket_init(struct watch_ticket *ticket, struct watch_line *line,
                       struct rpc_stream *stream, void (*resume)(struct watch_ticket *ticket));
void watch_ticket_done(struct watch_ticket *ticket);
/* Whether the client has so much to read that it should get nothing more. */
bool watch_ticket_is_behind(const struct watch_ticket *ticket);
/* Whether events of this size may be sent now. If not, `resume` follows. */
bool watch_ticket_admits(struct watch_ticket *ticket, size_t bytes);
/* Events have been sent or held back, which has changed what the account holds. */
void watch_ticket_recount(struct watch_ticket *ticket);
/* The client has taken a message. This may call `resume`. */
void watch_ticket_drained(struct watch_ticket *ticket);

#endif
