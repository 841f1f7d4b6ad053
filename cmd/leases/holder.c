#include "cmd/leases/holder.h"

#include "clients/c/lock_caller.h"
#include "rpc/kv/watch_client.h"

#define WATCH_REFUSED_PAUSE_US 500000U

/* ---- looking at the key ---- */

static void on_read(void *ctx, const struct router_reply *reply) {
    struct holder_sighting *sighting = ctx;
    sighting->token = reply->rows[0].version;
    sighting->as_of = reply->as_of;
    buf_assign(&sighting->value, reply->rows[0].value);
}

int holder_look(struct lease_asker *asker, struct slice key, struct holder_sighting *sighting) {
    struct router_request get = {.op = ROUTER_GET,
                                 .read_mode = RANGE_READ_AT,
                                 .at = RANGE_AT_NOW,
                                 .key_count = 1,
                                 .keys = &key};
    return kv_read(asker->session, &get, on_read, sighting);
}

struct waiting {
    struct lease_asker *asker;
    bool over, refused, ended;
};

static void on_changed(void *ctx, const struct range_event *event) {
    ((struct waiting *)ctx)->over = true;
}

static void on_progress(void *ctx, uint64_t version) {
    /* The next look has a timestamp of its own. */
}

/* The next look meets the same refusal, if it lasts, and reports it. */
static void on_denied(void *ctx, struct slice why) {
    struct waiting *waiting = ctx;
    waiting->over = waiting->refused = true;
}

static void on_wait_ended(void *ctx, struct slice why) {
    struct waiting *waiting = ctx;
    common_complain_text(waiting->asker->name, "%.*s", (int)why.len, (const char *)why.data);
    waiting->over = waiting->ended = true;
}

static void on_over(void *ctx, uint64_t compacted, struct slice why) {
    on_denied(ctx, why);
}

static struct watch_client *watch_key(struct lease_asker *asker, struct slice key, uint64_t after,
                                      const struct watch_client_events *events, void *ctx) {
    struct buf end = buf_from_slice(key);
    buf_append_byte(&end, 0);
    const struct router_interval interval = {key, slice_from_buf(&end)};
    struct watch_client *watch =
        watch_client_new(kv_loop(asker->session), kv_session_options(asker->session)->router,
                         &interval, 1, after, false, events, ctx);
    buf_done(&end);
    return watch;
}

int holder_await_change(struct lease_asker *asker, struct slice key,
                        const struct holder_sighting *sighting, uint64_t timeout_us) {
    static const struct watch_client_events events = {.changed = on_changed,
                                                      .progress = on_progress,
                                                      .over = on_over,
                                                      .ended = on_wait_ended,
                                                      .denied = on_denied};
    struct waiting waiting = {.asker = asker};
    struct watch_client *watch = watch_key(asker, key, sighting->as_of, &events, &waiting);
    (void)library_client_wait(kv_library(asker->session), &waiting.over, timeout_us); /* or not */
    watch_client_free(watch);
    if (waiting.refused) lease_pause(asker, WATCH_REFUSED_PAUSE_US);
    return waiting.ended ? CMD_FAILED : CMD_OK;
}

/* ---- holding it ---- */

static void on_taken_away(void *ctx, const struct range_event *event) {
    ((struct holder *)ctx)->gone = true;
}

/* Without its watch, a holder could not tell whether it still has the key. */
static void on_blinded(void *ctx, struct slice why) {
    ((struct holder *)ctx)->gone = true;
}

static void on_watch_ended(void *ctx, struct slice why) {
    struct holder *holder = ctx;
    holder->was_ended = !holder->gone;
    on_blinded(holder, why);
}

static void on_watch_over(void *ctx, uint64_t compacted, struct slice why) {
    on_blinded(ctx, why);
}

static void watch_own_key(struct holder *holder) {
    static const struct watch_client_events events = {.changed = on_taken_away,
                                                      .progress = on_progress,
                                                      .over = on_watch_over,
                                                      .ended = on_watch_ended,
                                                      .denied = on_blinded,
                                                      .holds_lock = true};
    holder->watch = watch_key(&holder->asker, holder->key, holder->token, &events, holder);
}

int holder_keep(struct holder *holder) {
    if (holder->gone) return CMD_FAILED;
    uint64_t now_us = lease_now_us();
    uint64_t last_us = holder->renewed_us + holder->ttl_us / 4 * 3;
    if (now_us < holder->renewed_us + holder->ttl_us / 4) return CMD_OK;
    if (holder->acts && now_us >= last_us) return CMD_UNAVAILABLE;
    const struct lease_question question = {.op = LEASE_KEEP_ALIVE,
                                            .id = holder->lease,
                                            .despite_signal = holder->acts,
                                            .timeout_us = holder->acts ? last_us - now_us : 0};
    int exit_code = lease_demand(&holder->asker, "lease", question);
    if (exit_code == CMD_OK) holder->renewed_us = now_us;
    if (exit_code == CMD_FAILED) holder->gone = true;
    return exit_code;
}

static int say_held(const struct holder *holder) {
    common_complain_text(holder->asker.name, "the lock is held, or others are waiting for it");
    return CMD_FAILED;
}

/* One round, which ends when the next renewal is due. Ending the lease settles any doubt. */
static int stand_in_line(struct holder *holder, struct library_lock *lock, bool waits) {
    struct lease_asker *asker = &holder->asker;
    uint64_t due_us = holder->renewed_us + holder->ttl_us / 4, now_us = lease_now_us();
    uint64_t wait_us = due_us > now_us ? due_us - now_us : 1;
    enum router_code code =
        library_lock_round(&asker->caller, lock, waits ? wait_us : 0,
                           kv_session_options(asker->session)->timeout_ms * 1000);
    if (kv_signalled(asker->session)) return CMD_OK;
    if (code != ROUTER_OK) {
        common_complain_text(asker->name, "%s", buf_text(&asker->caller.text));
        return asker->caller.was_ended ? CMD_FAILED : kv_exit_code(code);
    }
    const struct kv_lease_answer *answer = asker->caller.answer;
    if (answer->result == LEASE_DONE && answer->outcome) holder->token = answer->outcome->commit_ts;
    if (answer->result == LEASE_NOT_FOUND) holder->renewed_us = 0; /* the renewal says so */
    return answer->result == LEASE_REFUSED && !waits ? say_held(holder) : CMD_OK;
}

int holder_acquire(struct holder *holder, const char *ttl, bool waits) {
    struct lease_question grant = {.op = LEASE_GRANT};
    if (!lease_parse_ttl(&holder->asker, ttl, &grant.ttl_ms)) return CMD_USAGE;
    holder->renewed_us = lease_now_us();
    holder->ttl_us = grant.ttl_ms * 1000;
    int exit_code = lease_demand(&holder->asker, "lease", grant);
    if (exit_code == CMD_OK) holder->lease = holder->asker.answer->lease.id;
    struct library_lock lock = {holder->lease, holder->key, holder->value};
    while (exit_code == CMD_OK && !holder->acts) {
        if (holder->token == 0) exit_code = stand_in_line(holder, &lock, waits);
        if (exit_code == CMD_OK && kv_signalled(holder->asker.session)) return CMD_UNAVAILABLE;
        if (exit_code == CMD_OK) exit_code = holder_keep(holder);
        /* A slow renewal may be out of date when it is answered. */
        holder->acts =
            holder->token != 0 && lease_now_us() < holder->renewed_us + holder->ttl_us / 2;
    }
    if (exit_code == CMD_OK) watch_own_key(holder);
    return exit_code;
}

void holder_end(struct holder *holder) {
    const struct lease_question revoke = {
        .op = LEASE_REVOKE, .id = holder->lease, .despite_signal = true};
    if (holder->watch) watch_client_free(holder->watch);
    if (holder->lease != 0 && lease_ask(&holder->asker, revoke) != CMD_OK && holder->token != 0)
        common_complain_text(holder->asker.name, "the key is released when its lease expires");
    lease_asker_done(&holder->asker);
}
