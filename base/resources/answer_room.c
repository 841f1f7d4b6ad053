#include "base/resources/answer_room.h"

#include "base/assert.h"
#include "base/containers/list.h"
#include "base/memory.h"
#include "base/mutex.h"
#include "base/numbers.h"
#include "base/resources/reached.h"

#define SMALL_BYTES_MAX (4U << 20)
/* A ticket asks again after this pause for each place in line, up to PLACES_COUNTED. */
#define PAUSE_US 2000U
#define PLACES_COUNTED 64U

struct answer_room {
    struct answer_sizes sizes;
    pthread_mutex_t mutex; /* over the rest, and over the tickets' fields */
    size_t main_bytes, side_bytes;
    const struct answer_ticket *head; /* the one that may grow in the main lane, or NULL */
    struct list_node line;            /* tickets from their first wait until they are finished */
    uint32_t line_count;
};

struct answer_ticket {
    struct account *account;
    struct answer_room *room;
    struct list_node in_line;
    size_t bytes;
    bool in_main; /* the lane that `bytes` count in */
    bool waits;   /* its last wish was not granted */
};

struct answer_room *answer_room_new(const struct client_share_config *share) {
    size_t bytes = share->bytes;
    struct answer_room *room = MEMORY_NEW(struct answer_room);
    room->sizes = (struct answer_sizes){.free_bytes = min_u64(bytes / 2048, ACCOUNT_SMALL_BYTES),
                                        .small_bytes = min_u64(bytes / 8, SMALL_BYTES_MAX),
                                        .lane_bytes = bytes,
                                        .bytes_max = max_u64(bytes, share->answer_bytes_max)};
    list_init(&room->line);
    ASSERT(pthread_mutex_init(&room->mutex, NULL) == 0);
    return room;
}

void answer_room_free(struct answer_room *room) {
    ASSERT(!room->head && room->line_count == 0 && room->main_bytes + room->side_bytes == 0);
    ASSERT(pthread_mutex_destroy(&room->mutex) == 0);
    memory_free(room);
}

struct answer_usage answer_room_usage(struct answer_room *room) {
    mutex_lock(&room->mutex);
    size_t bytes = room->main_bytes + room->side_bytes;
    size_t allowed = min_u64(room->main_bytes, room->sizes.bytes_max);
    mutex_unlock(&room->mutex);
    return (struct answer_usage){bytes, allowed - min_u64(allowed, room->sizes.lane_bytes)};
}

struct answer_sizes answer_room_sizes(const struct account *account) {
    if (!account) return (struct answer_sizes){SIZE_MAX, SMALL_BYTES_MAX, SIZE_MAX, SIZE_MAX};
    return account_answer_room(account)->sizes;
}

bool answer_room_is_awaited(const struct account *account) {
    struct answer_room *room = account_answer_room(account);
    bool awaited = false;
    mutex_lock(&room->mutex);
    LIST_FOR_EACH (at, &room->line)
        awaited |= CONTAINER_OF(at, struct answer_ticket, in_line)->waits;
    mutex_unlock(&room->mutex);
    return awaited;
}

/* ---- tickets. The static functions need the mutex. ---- */

struct answer_ticket *answer_ticket_new(struct account *account) {
    struct answer_ticket *ticket = MEMORY_NEW(struct answer_ticket);
    ticket->account = account_ref(account);
    ticket->room = account_answer_room(account);
    list_init(&ticket->in_line);
    return ticket;
}

static void hold(struct answer_ticket *ticket, bool in_main, size_t bytes) {
    struct answer_room *room = ticket->room;
    *(ticket->in_main ? &room->main_bytes : &room->side_bytes) -= ticket->bytes;
    *(in_main ? &room->main_bytes : &room->side_bytes) += bytes;
    ticket->in_main = in_main;
    ticket->bytes = bytes;
}

static uint32_t count_waiting_ahead(const struct answer_ticket *ticket) {
    uint32_t count = 0;
    LIST_FOR_EACH (at, &ticket->room->line) {
        if (at == &ticket->in_line || count == PLACES_COUNTED) break;
        count += CONTAINER_OF(at, struct answer_ticket, in_line)->waits;
    }
    return count;
}

static bool fits_side(const struct answer_ticket *ticket, size_t bytes) {
    const struct answer_room *room = ticket->room;
    size_t limit = room->sizes.lane_bytes / (bytes <= room->sizes.small_bytes ? 4 : 8);
    return !ticket->in_main && room->side_bytes - ticket->bytes + bytes <= limit;
}

static bool try_to_grow(struct answer_ticket *ticket, size_t bytes) {
    struct answer_room *room = ticket->room;
    if (bytes <= ticket->bytes) return true;
    if (fits_side(ticket, bytes)) {
        hold(ticket, false, bytes);
        return true;
    }
    if (!room->head && count_waiting_ahead(ticket) == 0) room->head = ticket;
    size_t others = room->main_bytes - (ticket->in_main ? ticket->bytes : 0);
    if (room->head != ticket || (others > 0 && others + bytes > room->sizes.lane_bytes))
        return false;
    hold(ticket, true, bytes);
    return true;
}

/* False: it is full. */
static bool join_line(struct answer_ticket *ticket) {
    struct answer_room *room = ticket->room;
    if (!list_empty(&ticket->in_line)) return true;
    if (room->head != ticket && room->line_count >= ANSWER_ROOM_LINE_MAX) return false;
    if (room->head == ticket)
        list_push_front(&room->line, &ticket->in_line);
    else
        list_push_back(&room->line, &ticket->in_line);
    room->line_count++;
    return true;
}

enum answer_turn answer_ticket_grow(struct answer_ticket *ticket, size_t bytes,
                                    uint64_t *ret_pause_us) {
    struct answer_room *room = ticket->room;
    ASSERT_CMP(bytes, <=, room->sizes.bytes_max);
    enum answer_turn turn = ANSWER_GRANTED;
    mutex_lock(&room->mutex);
    bool waited = ticket->waits;
    if (!try_to_grow(ticket, bytes)) turn = join_line(ticket) ? ANSWER_WAITS : ANSWER_LINE_FULL;
    ticket->waits = turn == ANSWER_WAITS;
    if (ticket->waits) *ret_pause_us = (uint64_t)PAUSE_US * (1 + count_waiting_ahead(ticket));
    mutex_unlock(&room->mutex);
    if (turn != ANSWER_GRANTED && !waited) limit_reached(LIMIT_ANSWER_MEMORY);
    return turn;
}

void answer_ticket_finish(struct answer_ticket *ticket, size_t bytes) {
    struct answer_room *room = ticket->room;
    mutex_lock(&room->mutex);
    hold(ticket, ticket->in_main || bytes > room->sizes.lane_bytes / 8, bytes);
    if (room->head == ticket) room->head = NULL;
    if (!list_empty(&ticket->in_line)) room->line_count--;
    list_remove(&ticket->in_line);
    ticket->waits = false;
    mutex_unlock(&room->mutex);
}

void answer_ticket_free(struct answer_ticket *ticket) {
    if (!ticket) return;
    answer_ticket_finish(ticket, 0);
    account_unref(ticket->account);
    memory_free(ticket);
}
