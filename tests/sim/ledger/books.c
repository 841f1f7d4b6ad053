/* Each call is repeated through any router until it is answered, as by a plain stub. */
#include "base/numbers.h"
#include "layers/ledger/rows/catalog.h"
#include "layers/ledger/rows/catalog_requests.h"
#include "tests/sim/ledger/archiving.h"
#include "tests/sim/ledger/history.h"
#include "tests/sim/rules/rules.h"

#define RETRY_US 40000U
#define OPENING_US 100000U
#define BURST_PAUSE_US 150000U
#define LATE_US 600000U
#define OPEN_MAX 14U
#define NO_STORE_US 100000U

/* ---- servers ---- */

static uint64_t port_now_us(void *ctx) {
    return sim_host_now_us(&((const struct sim_router *)ctx)->host);
}

static void port_submit(void *ctx, const struct router_request *request, router_done_fn *done,
                        void *done_ctx) {
    const struct sim_router *router = ctx;
    if (!router->router) {
        done(done_ctx, &(struct router_reply){.code = ROUTER_UNAVAILABLE});
        return;
    }
    /* Here a new router takes its version from nodes, which may just have started too. */
    router_set_cluster_version(router->router, CLUSTER_VERSION_NEWEST);
    router_open_rows_submit(&ledger_catalog_rows, router->router, request, port_now_us(ctx), done,
                            done_ctx);
}

struct router_port books_port(struct sim_router *router) {
    return (struct router_port){router, port_submit, port_now_us};
}

/* Servers and expirers have the true time of day, so only the oracle is wrong. */
static uint64_t read_wall_ms(void *ctx) {
    return sim_wall_ms(ctx);
}

static void reset_servers(struct books_server *servers, struct sim *sim) {
    for (uint32_t i = 0; i < SIM_ROUTERS; i++) {
        ledger_memory_free(servers[i].memory);
        servers[i] = (struct books_server){.router = sim ? &sim->routers[i] : NULL,
                                           .clock = {.ctx = sim, .wall_ms = read_wall_ms}};
    }
}

/* A process that has ended has answered all its calls. */
static struct ledger_env env_of(struct books_server *server, const struct books_call *call) {
    const struct sim_host *host = &server->router->host;
    if (!server->memory || server->incarnation != host->incarnation) {
        ledger_memory_free(server->memory);
        server->memory = ledger_memory_new(prng_next(&host->sim->prng));
        server->incarnation = host->incarnation;
    }
    const struct slice user = call->contents[0] ? call->contents[0]->transfer.data : SLICE_EMPTY;
    return (struct ledger_env){.memory = server->memory,
                               .port = books_port(server->router),
                               .user = user,
                               .clock = &server->clock};
}

/* ---- expirers. Simulated nodes have no routers, so each borrows one. ---- */

/* It outlives its expirer, whose calls may go on. */
struct expirer_port {
    struct books *books;
    struct sim_router *router;
};

/* Only the replay knows which of the timeouts that were asked for is in force. */
static void judge_expiry(const struct expirer_port *port, const struct txn_command *write) {
    const struct sim *sim = port->router->host.sim;
    struct arena arena = {0};
    struct ledger_key end;
    bool is_due = false;
    ASSERT(ledger_key_decode(&arena, write->ops->key, &end) && end.row == LEDGER_ROW_END);
    for (uint32_t i = 0; i < port->books->content_count; i++) {
        const struct books_content *content = port->books->contents[i];
        struct books_content *pending =
            port->books->contents[books_adjusts(content) ? content->of : content->id];
        if (content->transfer.timeout_ms == 0 ||
            !slice_equal(ledger_hash(&arena, pending->transfer.id), end.hash))
            continue;
        pending->expiry_sent_ms = max_u64(pending->expiry_sent_ms, sim_wall_ms(sim));
        is_due |= content->asked_ms + content->transfer.timeout_ms <= sim_wall_ms(sim);
    }
    arena_done(&arena);
    if (!is_due) port->books->early_end = arena_copy(&port->books->arena, write->ops->key);
}

/* An expirer whose stale read has missed the catalog entry tries to make it, if it is absent. */
static bool makes_entry(const struct txn_command *write) {
    struct arena arena = {0};
    struct slice ledger;
    const bool is_entry = ledger_catalog_key_decode(&arena, write->ops->key, &ledger);
    arena_done(&arena);
    ASSERT(!is_entry || write->guard_count == write->op_count);
    return is_entry;
}

static void submit_for_expirer(void *ctx, const struct router_request *request,
                               router_done_fn *done, void *done_ctx) {
    const struct expirer_port *port = ctx;
    if (request->op == ROUTER_WRITE && request->command->op_count > 0 &&
        !makes_entry(request->command))
        judge_expiry(port, request->command);
    port_submit(port->router, request, done, done_ctx);
}

static uint64_t expirer_now_us(void *ctx) {
    return port_now_us(((const struct expirer_port *)ctx)->router);
}

static void start_expirer(struct site_job *job) {
    struct books_expirer *own = CONTAINER_OF(job, struct books_expirer, job);
    struct expirer_port *ctx = arena_alloc(&own->books->arena, sizeof(*ctx));
    *ctx = (struct expirer_port){own->books, job->home->control.router};
    const struct router_port port = {ctx, submit_for_expirer, expirer_now_us};
    own->expirer =
        ledger_expirer_new(&port, &own->books->servers->clock, prng_next(&job->site->sim->prng));
}

static uint64_t tick_expirer(struct site_job *job, uint64_t host_us) {
    const struct books_expirer *own = CONTAINER_OF(job, struct books_expirer, job);
    struct range_store *store = job->site->sim->nodes[own->node].store;
    return store ? ledger_expirer_turn(own->expirer, store) : host_us + NO_STORE_US;
}

static void stop_expirer(struct site_job *job) {
    ledger_expirer_free(CONTAINER_OF(job, struct books_expirer, job)->expirer);
}

/* ---- calls ---- */

uint64_t books_newest_ts(const struct books *books) {
    return max_u64(books->sim->rules->last_timestamp, books->moved_ts);
}

static void send_later(struct books_call *call, uint64_t pause_us) {
    struct sim *sim = call->books->sim;
    sim_timer_start(sim, &call->timer, sim->now_us + sim_around(sim, pause_us));
}

static void turn_to_primary(struct books_call *call) {
    call->books->for_standby--;
    call->is_for_standby = false;
    if (call->asked_ts == 0) call->asked_ts = books_newest_ts(call->books);
    call->request.cursor = SLICE_EMPTY;
    books_forget_pages(call);
}

static void hear_outcome(struct books *books, struct books_content *content, bool is_done) {
    content->is_declined = !is_done;
    if (is_done && content->transfer.kind == LEDGER_PENDING && !books_adjusts(content))
        books->authorized = content;
}

static void end_call(struct books_call *call, const struct ledger_reply *reply) {
    struct books *books = call->books;
    call->answer = books_keep_reply(books, &call->request, reply);
    call->told_ts = books_newest_ts(books);
    books->for_standby -= call->is_for_standby;
    books->open--;
    if (call->request.op == LEDGER_MAKE_TRANSFER)
        hear_outcome(books, books->contents[call->contents[0]->number],
                     reply->result == LEDGER_DONE);
    if (call->answer.transfer_count > 0 && !books_call_reports(call))
        books->told_version = call->answer.transfers->version;
    if (call->subject == books->guest && books->guest + 1 < BOOKS_ACCOUNTS &&
        call->request.op == LEDGER_UPDATE_ACCOUNT && call->answer.account_count > 0 &&
        call->answer.accounts->terms.state == LEDGER_CLOSED)
        books->guest++;
    if (books->sim->options.verbose)
        sim_note(books->sim, "call %d about %u: result %d, replayed %d. %.*s", call->request.op,
                 call->subject, reply->result, reply->replayed, (int)reply->text.len,
                 (const char *)reply->text.data);
}

/* Clients soon give such a call up, so that imports can go on. In the end they seal the accounts,
 * and it must then be answered. */
static bool waits_for_seal(struct books *books) {
    if (!books->is_stopping) return sim_chance(books->sim, 600);
    books_seal_some_account(books);
    return true;
}

static void on_reply(void *ctx, const struct ledger_reply *reply) {
    struct books_call *call = ctx;
    struct books *books = call->books;
    if (reply->result == LEDGER_FAILED) {
        if (call->is_for_standby) turn_to_primary(call);
        if (!reply->awaits_seal || waits_for_seal(books))
            send_later(call, RETRY_US);
        else
            books->open--;
        return;
    }
    if (reply->is_unused) { /* it has overtaken the first opening, and has stored nothing */
        send_later(call, RETRY_US);
        return;
    }
    if (reply->result >= LEDGER_DENIED ||
        (reply->result == LEDGER_INVALID && call->request.op != LEDGER_MAKE_TRANSFER &&
         call->request.op != LEDGER_LIST_PENDING))
        sim_broken(books->sim, "a sound ledger serves a valid call", "call %d about %u: %.*s",
                   call->request.op, call->subject, (int)reply->text.len,
                   (const char *)reply->text.data);
    if (reply->result == LEDGER_DONE) books_keep_page(call, reply);
    if (reply->result == LEDGER_DONE && reply->cursor.len > 0) {
        call->request.cursor = arena_copy(&books->arena, reply->cursor);
        send_later(call, 0);
        return;
    }
    end_call(call, reply);
}

static void on_duplicate_answered(void *ctx, const struct ledger_reply *reply) {
    ((struct books_call *)ctx)->books->duplicates--;
}

static void deliver_duplicate(struct sim *sim, struct sim_timer *timer) {
    struct books_call *copy = CONTAINER_OF(timer, struct books_call, timer);
    struct books_server *server = &copy->books->servers[prng_below(&sim->prng, SIM_ROUTERS)];
    if (!server->router->host.up || server->router->host.paused) {
        copy->books->duplicates--;
        return;
    }
    const struct ledger_env env = env_of(server, copy);
    copy->request.deadline_us = sim_deadline_us(server->router, SIM_SECOND_US);
    ledger_submit(&env, &copy->request, on_duplicate_answered, copy);
    sim_router_settle(server->router);
}

void books_maybe_duplicate(const struct books_call *call) {
    struct books *books = call->books;
    const uint32_t per_mille = call->request.change_id.len > 0 ? 500 : 50;
    if (books->duplicates == OPEN_MAX || !sim_chance(books->sim, per_mille)) return;
    struct books_call *copy = arena_alloc(&books->arena, sizeof(*copy));
    *copy = *call;
    copy->timer = (struct sim_timer){.fire = deliver_duplicate};
    books->duplicates++;
    send_later(copy, sim_chance(books->sim, 300) ? 1000 : LATE_US);
}

static void send_call(struct sim *sim, struct sim_timer *timer) {
    struct books_call *call = CONTAINER_OF(timer, struct books_call, timer);
    struct books *books = call->books;
    struct books_server *servers = call->is_for_standby ? books->standby_servers : books->servers;
    struct books_server *server = &servers[prng_below(&sim->prng, SIM_ROUTERS)];
    if (books->gives_up) {
        books->for_standby -= call->is_for_standby;
        books->open--;
        return;
    }
    if (!server->router->host.up || server->router->host.paused) {
        on_reply(call, &(struct ledger_reply){.result = LEDGER_FAILED});
        return;
    }
    const uint64_t patience_us = sim->hurting && sim_chance(sim, 150) ? 10000 : 2 * SIM_SECOND_US;
    const struct ledger_env env = env_of(server, call);
    if (books_call_writes(call) && !call->is_for_standby) books_maybe_duplicate(call);
    call->request.deadline_us = sim_deadline_us(server->router, sim_around(sim, patience_us));
    ledger_submit(&env, &call->request, on_reply, call);
    sim_router_settle(server->router);
}

void books_begin(struct books *books, const struct books_call *asked) {
    struct books_call *call = arena_alloc(&books->arena, sizeof(*call));
    *call =
        (struct books_call){.books = books,
                            .timer.fire = send_call,
                            .request = asked->request,
                            .subject = asked->subject,
                            .is_for_standby = books->tries_standby && sim_chance(books->sim, 150)};
    memcpy((void *)call->contents, (const void *)asked->contents, sizeof(call->contents));
    call->request.ledger = SLICE_LITERAL(BOOKS_NAME);
    call->request.cursor = call->request.change_id = SLICE_EMPTY;
    if (books_call_writes(call) && call->request.op != LEDGER_MAKE_TRANSFER &&
        !call->request.dry_run && sim_chance(books->sim, 850))
        call->request.change_id = books_numbered(&books->arena, "c", (uint32_t)books->call_count);
    /* A standby may answer a read from the past, but no call that writes. */
    if (!call->is_for_standby || (books_call_writes(call) && !call->request.dry_run))
        call->asked_ts = books_newest_ts(books);
    MEMORY_RESERVE(books->calls, books->call_cap, books->call_count + 1);
    books->calls[books->call_count++] = call;
    books->for_standby += call->is_for_standby;
    books->open++;
    send_later(call, 1000);
}

/* ---- life ---- */

static void repeat_more(struct books *books) {
    while (books->repeated < books->first_call && books->open < OPEN_MAX / 2) {
        const struct books_call *earlier = books->calls[books->repeated++];
        if (books_call_writes(earlier)) books_begin(books, earlier);
    }
}

/* In bursts: calls race, ranges go quiet in between, and a seed stays cheap. */
static void act(struct sim *sim, struct sim_timer *timer) {
    struct books *books = CONTAINER_OF(timer, struct books, timer);
    const bool repeats = books->repeated < books->first_call;
    if (books->is_stopping && !repeats) return;
    repeat_more(books);
    if (!books->is_stopping && books->open < OPEN_MAX) books_ask_something(books);
    const uint64_t pause_us = repeats ? RETRY_US / 2 : BURST_PAUSE_US;
    sim_timer_start(sim, timer,
                    sim->now_us + sim_around(sim, sim_chance(sim, 800) ? 2000 : pause_us));
}

void books_start(struct books *books, struct site *site) {
    static const struct site_job_kind kind = {"expirer", start_expirer, tick_expirer, stop_expirer};
    struct sim *sim = site->sim;
    books->sim = sim;
    books->is_stopping = books->gives_up = false;
    reset_servers(books->servers, sim);
    for (uint32_t i = 0; i < sim->config.nodes; i++) {
        books->expirers[i] = (struct books_expirer){
            .job = {&kind, .life_us = UINT64_C(6) * SIM_SECOND_US, .pause_us = 200000},
            .node = i,
            .books = books};
        site_add(site, &books->expirers[i].job);
    }
    archiving_start(books, site);
    books_open_accounts(books);
    books->timer = (struct sim_timer){.fire = act};
    sim_timer_start(sim, &books->timer, sim->now_us + OPENING_US);
}

void books_try_standby(struct books *books, struct site *standby) {
    books->tries_standby = standby != NULL;
    if (standby) reset_servers(books->standby_servers, standby->sim);
}

bool books_await_standby(const struct books *books) {
    return books->for_standby > 0;
}

void books_stop(struct books *books, bool gives_up) {
    books->is_stopping = true;
    books->gives_up = gives_up;
}

bool books_are_idle(const struct books *books) {
    return books->open == 0 && books->duplicates == 0 && books->repeated == books->first_call;
}

void books_read_all(struct books *books) {
    for (uint32_t account = 0; account <= books->guest; account++)
        books_begin(books, &(struct books_call){.subject = account,
                                                .request = {.op = LEDGER_STATEMENT,
                                                            .id = books->names[account],
                                                            .newest_first = account % 2,
                                                            .with_pending = true,
                                                            .with_transfers = true}});
    books_begin(books, &(struct books_call){.request.op = LEDGER_LIST_ACCOUNTS});
    books_begin(books, &(struct books_call){.request.op = LEDGER_TRIAL_BALANCE});
    books_begin(books, &(struct books_call){
                           .request = {.op = LEDGER_LIST_TRANSFERS, .with_pending = true}});
}

void books_judge(struct books *books) {
    struct history *history = history_new(books);
    history_free(books->history);
    books->history = history;
    if (books->early_end.len > 0)
        sim_broken(books->sim, HISTORY_RULE_EARLY, "%.*s", (int)books->early_end.len,
                   (const char *)books->early_end.data);
    for (size_t i = books->first_call; i < books->call_count; i++)
        if (books->calls[i]->answer.result != 0) history_judge_answer(history, books->calls[i]);
    const uint64_t newest_ts = books_newest_ts(books);
    const size_t some = prng_below(&books->sim->prng, history->row_count + 1);
    history_check_snapshot(history, newest_ts);
    if (some < history->row_count)
        history_check_snapshot(history, max_u64(history->rows[some].ts, books->moved_ts));
}

bool books_have_expired(const struct books *books, uint64_t moment_ms) {
    for (uint32_t id = 0; id < books->history->id_count; id++) {
        const struct history_fate *fate = &books->history->fates[id];
        if (history_is_open(fate, UINT64_MAX) && fate->last_step->deadline_ms > 0 &&
            fate->last_step->deadline_ms <= moment_ms)
            return false;
    }
    return true;
}

void books_move(struct books *books, struct site *site, uint64_t at_ts) {
    ASSERT(books_are_idle(books));
    books->moved_ts = at_ts;
    books->first_call = books->call_count;
    books->told_version = 0;
    for (uint32_t i = 0; i < books->content_count; i++)
        books->contents[i]->asked_ts = min_u64(books->contents[i]->asked_ts, at_ts);
    books_start(books, site);
}

uint64_t books_call_count(const struct books *books) {
    return books->call_count;
}

uint64_t books_history_bytes(const struct books *books) {
    return books->history->row_bytes;
}

struct books *books_new(void) {
    struct books *books = MEMORY_NEW(struct books);
    for (uint32_t account = 0; account < BOOKS_ACCOUNTS; account++)
        books->names[account] = books_account_name(&books->arena, account);
    books->guest = BOOKS_FIRST_GUEST;
    books->import_ms = 2 * LEDGER_IMPORT_TIME_MS_MIN;
    return books;
}

void books_free(struct books *books) {
    sim_timer_stop(books->sim, &books->timer);
    reset_servers(books->servers, NULL);
    reset_servers(books->standby_servers, NULL);
    for (size_t i = 0; i < books->call_count; i++)
        books_forget_pages(books->calls[i]);
    history_free(books->history);
    archiving_free(books->archiving);
    memory_free((void *)books->calls);
    arena_done(&books->arena);
    memory_free(books);
}
