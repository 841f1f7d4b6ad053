/* One store, turn by turn. The test plays everybody else: clients, the oracle, the clock, and nodes
 * 2 and 3, which agree to all that they are asked. For what happens at one exact moment or bound;
 * cluster.h is for what comes of many nodes. script.h has steps that lead to rare states.
 *
 * The store is node 1. It leads three ranges, which meet at the keys "g" and "p". The invariants
 * are checked after every turn. A test has its process, and so `solo`, to itself. */
#ifndef FLOTILLA_TESTS_RANGE_SOLO_H
#define FLOTILLA_TESTS_RANGE_SOLO_H

#include <criterion/criterion.h>

#include "range/formats/raft_frame.h"
#include "range/formats/snapshot.h"
#include "range/worker/worker.h"
#include "storage/mvcc.h"
#include "tests/memory_engine/memory_engine.h"

#define SOLO_SUITE(name) TestSuite(name, .init = solo_init, .fini = solo_done, .timeout = 120)
#define SOLO_TICK_US UINT64_C(10000)
#define SOLO_SECOND_US UINT64_C(1000000)
#define SOLO_WAITS 99 /* as the code of a reply that has not come */
#define SOLO_NODES 6u
#define SOLO_SENT_MAX 8192u
#define SOLO_COUNT(array) (sizeof(array) / sizeof((array)[0]))

enum { SOLO_LEFT = 1, SOLO_MIDDLE, SOLO_RIGHT };

struct solo_peer {
    unsigned ignores;     /* 1 << enum raft_message_kind: gets no answer */
    uint64_t incarnation; /* of the beat that it sends with every tick; 0: it sends none */
    uint32_t echoes;      /* among the beats */
    uint32_t frames, beats, got[RAFT_MSG_FORGET_LEADER + 1]; /* so far */
    struct raft_message last;                                /* without its entries */
    struct buf answers;                                      /* a frame yet to be delivered */
    struct slice probe; /* the last probe or answer to one that it got; it answers none */
};

/* A Raft message without its entries, or (kind 0) a notice of removal. */
struct solo_sent {
    uint64_t node, range_id;
    struct raft_message message;
    struct range_removed_notice notice;
};

struct solo {
    struct range_store_config config; /* may be changed before a start */
    struct storage_engine *engine;
    struct range_store *store;
    struct range_worker *worker; /* the first one */
    struct range_session session;
    struct arena arena; /* lives as long as the test */
    uint64_t now_us;
    uint64_t append_us;                     /* passes while an append is sent */
    uint64_t first_range_id;                /* of those that splits make */
    uint64_t conf_version;                  /* that peers put on their messages */
    struct solo_peer peers[SOLO_NODES + 1]; /* by node */
    bool silent[SOLO_NODES + 1]; /* by node: it answers nothing; at first, those above 3 */
    bool peers_held;             /* their answers wait */
    bool oracle_held;
    bool placement_held;  /* a store that opens gets the cluster version, but is not informed */
    bool disk_held;       /* the disk pool reads nothing */
    bool background_held; /* script_run leaves that work undone */
    uint32_t timestamps_wanted[RANGE_WORKERS_MAX]; /* by worker */
    uint64_t next_ts;                              /* or that of the time, if it is greater */
    bool oracle_ignores_time;
    uint32_t syncs, reply_frames, refusals, session_refs;
    /* What the store has sent, if it is recorded. */
    bool records;
    uint32_t sent_count, frame_count;
    struct solo_sent sent[SOLO_SENT_MAX];
    struct range_snapshot_frame frames[SOLO_SENT_MAX];
};

extern struct solo solo;

void solo_init(void);
void solo_done(void);
enum status solo_open(void); /* the store, with what the engine has; an open one is closed first */
void solo_close(void);
void solo_start(void); /* opens it, and makes it lead the three ranges */
void solo_create(uint64_t range_id, const char *start, const char *end, bool campaign);
struct range_replica *solo_replica(uint64_t range_id);
struct range_status solo_status(uint64_t range_id); /* without its descriptor */

/* ---- driving ---- */
void solo_turn(void); /* one of each worker, with its sync */
void solo_turn_of(struct range_worker *worker);
void solo_deliver(void); /* what peers, oracle and disk have to say, into the mailboxes */
void solo_settle(void);  /* both, until nothing more happens; time stands still */
void solo_run_us(uint64_t us);
void solo_resume(void);                        /* nothing is held or ignored any more; settles */
void solo_ignore(enum raft_message_kind kind); /* both peers do */
/* Whether the action ends the process by fatal(), with these words. Tried in a child process. */
bool solo_dies(void (*action)(void), const char *words);
void solo_expect_fatal(const char *words); /* settling does */
void solo_expect_fatal_in(void (*action)(void), const char *words);

/* ---- peers; `from` and `to` are 2 and 1 unless they are given ---- */
void solo_message(uint64_t range_id, struct raft_message message);
void solo_message_of(uint64_t node, uint64_t range_id, struct raft_message message);
void solo_beat(uint64_t node, struct range_beat beat);
void solo_depose(uint64_t range_id); /* node 2 leads in the next term; settles */
void solo_elect(uint64_t range_id);  /* the store does; settles */
void solo_propose(uint64_t range_id, struct slice entry); /* unchecked, into the leader's log */
/* Logs a write as the first releases did, and applies it in a later term. Returns its timestamp. */
uint64_t solo_propose_old(uint64_t range_id, struct slice command);
void solo_safe_point(uint64_t range_id, uint64_t safe_point); /* settles */
void solo_migrate(uint64_t range_id);                         /* to the other worker; settles */

/* ---- requests; a key says which range is meant ---- */
struct slice solo_keep(struct buf *bytes);          /* moves them into the arena */
struct buf solo_borrow(struct slice bytes);         /* never freed */
const char *solo_text(char letter, size_t len);     /* so many of it */
const char *solo_key(char letter, unsigned number); /* "a00017" */
struct range_request solo_command(struct txn_command command);
struct range_request solo_put(const char *key, const char *value); /* NULL deletes */
struct range_request solo_get(const char *key, enum range_read_mode mode);
struct range_request solo_get_at(const char *key, uint64_t at);
struct range_request solo_scan(const char *start, const char *end);
struct range_request solo_watch(const char *start, const char *end, uint64_t after);
struct range_request solo_lock(const char *key); /* its transaction writes "1" */
struct range_request solo_release(const char *key, uint64_t commit_ts); /* 0 rolls back */
/* One command for solo_key(letter, 0) and those behind it. */
struct range_request solo_put_many(char letter, uint32_t count, const char *value);

/* Adds it to a frame, under the range's epoch if it has none. The reply is filled when it comes. */
const struct range_reply *solo_encode(struct buf *frame, struct range_request request);
const struct range_reply *solo_send(struct range_request request); /* into the mailbox */
const struct range_reply *solo_ask(struct range_request request);  /* and settles */
uint64_t solo_write(struct range_request request); /* it must be done; its commit timestamp */
uint32_t solo_unanswered(void);
const char *solo_value(const char *key); /* "": absent */

#define SOLO_EXPECT(reply, expected)                                            \
    do {                                                                        \
        int code_ = (int)(reply)->code;                                         \
        cr_assert_eq(code_, (int)(expected), "code %d, not " #expected, code_); \
    } while (0)

#endif
