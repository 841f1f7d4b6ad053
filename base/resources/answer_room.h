/* Room for answers that are built from many pages, and whose size is known only at the end. Each
 * clients' share (account.h) has one beside its pools, so streams and watches take nothing from it.
 *
 * The room has two lanes. The main lane is as large as the share, and one answer at a time grows in
 * it. The side lane has a quarter of that size, and many grow in it at once.
 *
 * 1. An answer begins in the side lane. Large answers fill at most half of it, so small ones pass.
 * 2. An answer that cannot grow there waits in line, and the first in line gets the main lane.
 * 3. The answer in the main lane waits only for finished ones to be sent. So half-built answers
 *    never wait for each other in a circle, and whatever fits alone gets its turn.
 * 4. An answer that is alone in the main lane may exceed it, up to a bound of its own.
 *
 * Nothing here calls back: whoever waits asks again. Threads: any, but one for each ticket. */
#ifndef FLOTILLA_BASE_RESOURCES_ANSWER_ROOM_H
#define FLOTILLA_BASE_RESOURCES_ANSWER_ROOM_H

#include "base/resources/account.h"

#define ANSWER_ROOM_LINE_MAX 1024U

struct answer_room;
struct answer_ticket;

struct answer_sizes {
    size_t free_bytes;  /* so much needs no ticket */
    size_t small_bytes; /* up to this an answer is small */
    size_t lane_bytes;  /* of the main lane */
    size_t bytes_max;   /* of an answer that is alone there; no less */
};

struct answer_usage {
    size_t bytes;
    size_t excess_bytes; /* of those, what rule 4 allows beyond the main lane */
};

enum answer_turn { ANSWER_GRANTED, ANSWER_WAITS, ANSWER_LINE_FULL };

/* ---- for account.c, which owns the room ---- */

struct answer_room *answer_room_new(const struct client_share_config *share);
void answer_room_free(struct answer_room *room);
struct answer_usage answer_room_usage(struct answer_room *room);
struct answer_room *account_answer_room(const struct account *account);

/* ---- for answers ---- */

/* A NULL account needs no ticket for any size. */
struct answer_sizes answer_room_sizes(const struct account *account);
/* Whether any answer is in line. */
bool answer_room_is_awaited(const struct account *account);

/* It takes a reference to the account. */
struct answer_ticket *answer_ticket_new(struct account *account);
/* Asks to hold `bytes` in all, at most bytes_max. With ANSWER_WAITS, `ret_pause_us` says when to
 * ask again. */
enum answer_turn answer_ticket_grow(struct answer_ticket *ticket, size_t bytes,
                                    uint64_t *ret_pause_us);
/* The ticket holds so much whatever the room, and gives up its turn: the next answer may grow. */
void answer_ticket_finish(struct answer_ticket *ticket, size_t bytes);
void answer_ticket_free(struct answer_ticket *ticket); /* NULL is fine */

#endif
