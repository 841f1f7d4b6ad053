#include "base/resources/account.h"

#include <inttypes.h>
#include <stdatomic.h>

#include "base/access/caller.h"
#include "base/containers/hashmap.h"
#include "base/containers/list.h"
#include "base/memory.h"
#include "base/mutex.h"
#include "base/numbers.h"
#include "base/resources/answer_room.h"
#include "base/resources/reached.h"
#include "base/resources/tenants.h"

#define WHOLE_PERCENT 100U
#define STREAMS_MIN 1024U

/* What a whole share, or one user, holds. */
struct usage {
    _Atomic uint64_t bytes[ACCOUNT_POOLS];
    _Atomic uint64_t places[ACCOUNT_PLACES];
};

struct user {
    struct bytesmap_node by_name;
    struct buf name;
    size_t accounts; /* guarded by the share's mutex; the user goes with the last one */
    struct usage usage;
};

struct client_share {
    _Atomic size_t refs;
    struct client_share_config config;
    uint64_t places_max[ACCOUNT_PLACES];
    struct usage usage;
    pthread_mutex_t mutex; /* over `users` */
    struct bytesmap users;
    struct tenants *tenants;
    struct answer_room *answers;
};

struct account {
    _Atomic uint32_t refs;
    struct client_share *share; /* counted */
    struct user *user;          /* NULL: only the share's own limits apply */
    enum account_place place;   /* ACCOUNT_PLACES: none */
    struct tenant *tenant;      /* NULL: it was not identified */
    struct account_party party;
    struct caller caller;
    _Atomic uint64_t bytes[ACCOUNT_POOLS];
};

static const enum limit pool_limits[ACCOUNT_POOLS] = {[ACCOUNT_ANSWERS] = LIMIT_ANSWER_MEMORY,
                                                      [ACCOUNT_EVENTS] = LIMIT_EVENT_MEMORY,
                                                      [ACCOUNT_FETCHES] = LIMIT_ANSWER_MEMORY,
                                                      [ACCOUNT_REQUESTS] = LIMIT_REQUEST_MEMORY,
                                                      [ACCOUNT_STATE] = LIMIT_STATE_MEMORY};

static const struct {
    enum limit limit;
    const char *plural;
} kinds[ACCOUNT_PLACES] = {[ACCOUNT_STREAM] = {LIMIT_STREAMS, "streams"},
                           [ACCOUNT_WATCH] = {LIMIT_WATCHES, "watches"},
                           [ACCOUNT_TRANSACTION] = {LIMIT_TRANSACTIONS, "transactions"}};

static uint64_t left_of(uint64_t limit, uint64_t used) {
    return used < limit ? limit - used : 0;
}

/* ---- the share ---- */

struct client_share *client_share_new(const struct client_share_config *config) {
    ASSERT(config->user_percent >= 1 && config->user_percent <= WHOLE_PERCENT);
    struct client_share *share = MEMORY_NEW(struct client_share);
    uint64_t affordable = config->bytes / ACCOUNT_STREAM_BYTES;
    atomic_init(&share->refs, 1);
    share->config = *config;
    share->tenants = tenants_new();
    share->answers = answer_room_new(config);
    share->places_max[ACCOUNT_STREAM] = max_u64(affordable / 8, STREAMS_MIN);
    share->places_max[ACCOUNT_WATCH] = max_u64(affordable * 2 / 3, 1);
    share->places_max[ACCOUNT_TRANSACTION] = ACCOUNT_TRANSACTIONS_MAX;
    ASSERT(pthread_mutex_init(&share->mutex, NULL) == 0);
    return share;
}

struct client_share *client_share_ref(struct client_share *share) {
    atomic_fetch_add_explicit(&share->refs, 1, memory_order_relaxed);
    return share;
}

void client_share_unref(struct client_share *share) {
    if (!share || atomic_fetch_sub(&share->refs, 1) > 1) return;
    ASSERT(pthread_mutex_destroy(&share->mutex) == 0);
    bytesmap_done(&share->users);
    tenants_free(share->tenants);
    answer_room_free(share->answers);
    memory_free(share);
}

static uint64_t used_places(const struct client_share *share) {
    uint64_t used = 0;
    for (size_t place = 0; place < ACCOUNT_PLACES; place++)
        used += atomic_load(&share->usage.places[place]);
    return used;
}

struct client_share_view client_share_view(const struct client_share *share) {
    const struct answer_usage answers = answer_room_usage(share->answers);
    struct client_share_view view = {.bytes = share->config.bytes,
                                     .excess_bytes = answers.excess_bytes,
                                     .used_places = used_places(share)};
    view.used_bytes = view.used_places * ACCOUNT_STREAM_BYTES + answers.bytes;
    for (size_t pool = 0; pool < ACCOUNT_POOLS; pool++)
        view.used_bytes += atomic_load(&share->usage.bytes[pool]);
    for (size_t place = 0; place < ACCOUNT_PLACES; place++)
        view.places += share->places_max[place];
    return view;
}

/* Streams never leave the pools less than an eighth of the share. */
static uint64_t pool_bytes(const struct client_share *share) {
    uint64_t left = left_of(share->config.bytes, used_places(share) * ACCOUNT_STREAM_BYTES);
    return max_u64(left, share->config.bytes / 8) / ACCOUNT_POOLS;
}

/* ---- users ---- */

static uint64_t user_part(const struct client_share *share, uint64_t whole) {
    return max_u64(whole * share->config.user_percent / WHOLE_PERCENT, 1);
}

static struct user *user_join(struct client_share *share, struct slice name) {
    mutex_lock(&share->mutex);
    struct bytesmap_node *node = bytesmap_get(&share->users, name);
    struct user *user = node ? CONTAINER_OF(node, struct user, by_name) : MEMORY_NEW(struct user);
    if (!node) {
        user->name = buf_from_slice(name);
        bytesmap_put(&share->users, &user->by_name, slice_from_buf(&user->name));
    }
    user->accounts++;
    mutex_unlock(&share->mutex);
    return user;
}

static void user_leave(struct client_share *share, struct user *user) {
    mutex_lock(&share->mutex);
    bool last = --user->accounts == 0;
    if (last) ASSERT(bytesmap_remove(&share->users, slice_from_buf(&user->name)) != NULL);
    mutex_unlock(&share->mutex);
    if (!last) return;
    buf_done(&user->name);
    memory_free(user);
}

/* ---- an account's life ---- */

struct account *account_open(struct client_share *share, struct slice user) {
    struct account *account = MEMORY_NEW(struct account);
    atomic_init(&account->refs, 1);
    account->share = client_share_ref(share);
    account->place = ACCOUNT_PLACES;
    if (user.len > 0 && share->config.user_percent < WHOLE_PERCENT)
        account->user = user_join(share, user);
    return account;
}

struct account *account_ref(struct account *account) {
    if (account) atomic_fetch_add_explicit(&account->refs, 1, memory_order_relaxed);
    return account;
}

void account_unref(struct account *account) {
    if (!account || atomic_fetch_sub(&account->refs, 1) > 1) return;
    account_leave_place(account);
    for (enum account_pool pool = 0; pool < ACCOUNT_POOLS; pool++)
        account_release(account, pool, atomic_load(&account->bytes[pool]));
    if (account->user) user_leave(account->share, account->user);
    tenant_leave(account->tenant);
    client_share_unref(account->share);
    memory_free(account);
}

/* ---- who it is of ---- */

struct tenants *client_share_tenants(const struct client_share *share) {
    return share->tenants;
}

void account_identify(struct account *account, struct slice tenant, struct account_party party) {
    ASSERT(!account->tenant);
    account->tenant = tenant_join(account->share->tenants, tenant);
    account->party = party;
}

void account_set_caller(struct account *account, const struct caller *caller) {
    account->caller = *caller;
}

const struct caller *account_caller(const struct account *account) {
    static const struct caller nobody;
    return account ? &account->caller : &nobody;
}

struct tenant *account_tenant(const struct account *account) {
    return account ? account->tenant : NULL;
}

struct account_party account_party(const struct account *account) {
    return account->party;
}

/* ---- places ---- */

static bool take_one(_Atomic uint64_t *count, uint64_t count_max) {
    uint64_t seen = atomic_load(count);
    while (seen < count_max)
        if (atomic_compare_exchange_weak(count, &seen, seen + 1)) return true;
    return false;
}

bool account_take_further_place(struct account *account, enum account_place place,
                                struct buf *error) {
    if (!account) return true;
    struct client_share *share = account->share;
    struct user *user = account->user;
    uint64_t places_max = share->places_max[place];
    if (user && !take_one(&user->usage.places[place], user_part(share, places_max))) {
        limit_reached_by(LIMIT_USER_STREAMS, slice_from_buf(&user->name));
        buf_printf(error,
                   "busy: this user has %" PRIu64 " open %s, which is a user's share of this "
                   "server; close some, or use another router",
                   user_part(share, places_max), kinds[place].plural);
        return false;
    }
    if (!take_one(&share->usage.places[place], places_max)) {
        if (user) atomic_fetch_sub(&user->usage.places[place], 1);
        limit_reached(kinds[place].limit);
        buf_printf(error,
                   "busy: this server has %" PRIu64 " open %s; use another router, or retry after "
                   "a pause",
                   places_max, kinds[place].plural);
        return false;
    }
    return true;
}

void account_leave_further_place(struct account *account, enum account_place place) {
    if (!account) return;
    atomic_fetch_sub(&account->share->usage.places[place], 1);
    if (account->user) atomic_fetch_sub(&account->user->usage.places[place], 1);
}

bool account_take_place(struct account *account, enum account_place place, struct buf *error) {
    if (!account) return true;
    ASSERT_CMP(account->place, ==, ACCOUNT_PLACES);
    if (!account_take_further_place(account, place, error)) return false;
    account->place = place;
    return true;
}

void account_leave_place(struct account *account) {
    if (!account || account->place == ACCOUNT_PLACES) return;
    account_leave_further_place(account, account->place);
    account->place = ACCOUNT_PLACES;
}

/* ---- bytes ---- */

struct answer_room *account_answer_room(const struct account *account) {
    return account->share->answers;
}

void account_charge(struct account *account, enum account_pool pool, size_t bytes) {
    if (!account || bytes == 0) return;
    atomic_fetch_add(&account->share->usage.bytes[pool], bytes);
    if (account->user) atomic_fetch_add(&account->user->usage.bytes[pool], bytes);
    atomic_fetch_add(&account->bytes[pool], bytes);
}

void account_release(struct account *account, enum account_pool pool, size_t bytes) {
    if (!account || bytes == 0) return;
    uint64_t before = atomic_fetch_sub(&account->bytes[pool], bytes);
    ASSERT_CMP(before, >=, bytes);
    if (account->user) atomic_fetch_sub(&account->user->usage.bytes[pool], bytes);
    atomic_fetch_sub(&account->share->usage.bytes[pool], bytes);
}

void account_recharge(struct account *account, enum account_pool pool, size_t *charged_bytes,
                      size_t bytes) {
    if (bytes > *charged_bytes)
        account_charge(account, pool, bytes - *charged_bytes);
    else
        account_release(account, pool, *charged_bytes - bytes);
    *charged_bytes = bytes;
}

/* How far an amount may fill a pool, in eighths. */
enum reach { REACH_LARGE = 6, REACH_SPARE = 7, REACH_SMALL = 8 };

struct room {
    uint64_t bytes;
    bool of_user; /* the user's part is the narrower limit */
};

/* State cannot be given up piece by piece, so its holder is judged by what the others hold. */
static struct room room_of(const struct account *account, enum account_pool pool,
                           enum reach reach) {
    const struct client_share *share = account->share;
    uint64_t limit = pool_bytes(share) * reach / REACH_SMALL;
    uint64_t own = pool == ACCOUNT_STATE ? atomic_load(&account->bytes[pool]) : 0;
    struct room room = {.bytes = left_of(limit + own, atomic_load(&share->usage.bytes[pool]))};
    if (!account->user) return room;
    uint64_t user_bytes =
        left_of(user_part(share, limit) + own, atomic_load(&account->user->usage.bytes[pool]));
    return user_bytes < room.bytes ? (struct room){.bytes = user_bytes, .of_user = true} : room;
}

size_t account_held(const struct account *account, enum account_pool pool) {
    return account ? atomic_load(&account->bytes[pool]) : 0;
}

size_t account_room(const struct account *account, enum account_pool pool) {
    return account ? room_of(account, pool, REACH_LARGE).bytes : SIZE_MAX;
}

bool account_fits_spare(const struct account *account, enum account_pool pool, size_t bytes) {
    return !account || bytes <= room_of(account, pool, REACH_SPARE).bytes;
}

bool account_is_behind(const struct account *account, enum account_pool pool) {
    if (!account || pool == ACCOUNT_STATE) return false;
    uint64_t held = atomic_load(&account->bytes[pool]);
    if (held <= ACCOUNT_SMALL_BYTES) return false;
    if (pool != ACCOUNT_REQUESTS && held >= ACCOUNT_BACKLOG_BYTES_MAX) return true;
    return held >= account_room(account, pool);
}

bool account_admits(const struct account *account, enum account_pool pool, size_t bytes) {
    if (!account) return true;
    struct room room =
        room_of(account, pool, bytes <= ACCOUNT_SMALL_BYTES ? REACH_SMALL : REACH_LARGE);
    if (room.bytes > 0 && !account_is_behind(account, pool)) return true;
    /* A client that is only behind with its reading sets its own pace, which is no news. */
    if (room.bytes > 0 && pool != ACCOUNT_REQUESTS) return false;
    if (room.of_user)
        limit_reached_by(LIMIT_USER_MEMORY, slice_from_buf(&account->user->name));
    else
        limit_reached(pool_limits[pool]);
    return false;
}
