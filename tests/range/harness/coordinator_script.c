#include "tests/range/harness/coordinator_script.h"

#include <inttypes.h>

#include "base/log.h"

#define QUESTIONS_MAX 256u
#define WORDS_MAX 16u

/* Of txn/participant/phases.h, whose private names clash with those of the router. */
void txn_prewritten_encode(struct buf *out, const struct txn_command *command,
                           const struct txn_outcome *outcome);

struct question {
    uint64_t call_id; /* 0: answered */
    struct txn_command command;
};

struct router *leader_router;
static struct arena arena;
static struct question questions[QUESTIONS_MAX];
static uint32_t question_count, shown_count, open_clients;
static uint64_t now_us = 1000000;
static struct buf claims; /* since the last look */
static struct range_request newest_acquire;

static void take_claim(const struct range_request *request) {
    static const char *const actions[] = {"",          "acquire", "renew", "blocked",
                                          "unblocked", "release", "await"};
    buf_printf(&claims, "%s%s ", claims.len > 0 ? "; " : "", actions[request->claim->action]);
    for (uint32_t i = 0; i < request->key_count; i++)
        buf_append(&claims, request->keys[i]);
    if (request->claim->action == RANGE_CLAIM_ACQUIRE ||
        request->claim->action == RANGE_CLAIM_AWAIT)
        newest_acquire = *request;
}

static enum status take_frame(void *ctx, uint64_t node_id, struct slice frame) {
    struct decoder calls;
    struct slice call;
    ASSERT(range_frame_open(arena_copy(&arena, frame), &calls) == STATUS_OK);
    while (range_frame_next(&calls, &call)) {
        struct range_request request;
        ASSERT(range_request_decode(call, &arena, &request) == STATUS_OK);
        if (request.kind == RANGE_GET && request.claim) take_claim(&request);
        if (request.kind != RANGE_WRITE) continue;
        ASSERT_CMP(question_count, <, QUESTIONS_MAX);
        struct question *question = &questions[question_count++];
        question->call_id = request.call_id;
        ASSERT(txn_command_decode(request.command, &arena, &question->command) == STATUS_OK);
    }
    return STATUS_OK;
}

static void ignore_lack(void *ctx, const struct router_lack *lack) {}

void leader_set_range(uint64_t range_id, const char *start, const char *end) {
    static uint64_t span_version;
    struct router_range range = {
        .descriptor = {.range_id = range_id,
                       .start = buf_from_slice(slice_from_text(start)),
                       .end = buf_from_slice(slice_from_text(end)),
                       .epoch = {.conf_version = 1, .span_version = ++span_version},
                       .replica_count = 1,
                       .replicas = {{.replica_id = 1, .node_id = 1, .role = RANGE_VOTER}},
                       .next_replica_id = 2},
        .leader_node = 1};
    router_set_ranges(leader_router, &range, 1, now_us);
    range_descriptor_done(&range.descriptor);
}

void leader_init(void) {
    const struct router_config config = {.default_timeout_us = LEADER_TIMEOUT_US,
                                         .attempt_timeout_us = 10 * LEADER_TIMEOUT_US,
                                         .lone_writes_max = UINT32_MAX,
                                         .backoff_min_us = DELAY_CLEAN_UP_US / 2,
                                         .backoff_max_us = DELAY_CLEAN_UP_US / 2};
    log_set_level(LOG_NONE);
    arena_init(&arena, 0);
    leader_router = router_new(&config, &(struct router_io){NULL, take_frame, ignore_lack});
    leader_set_range(1, "", "g");
    leader_set_range(2, "g", "p");
    leader_set_range(3, "p", "");
}

void leader_done(void) {
    router_free(leader_router);
    cr_expect_eq(open_clients, 0);
    buf_done(&claims);
    arena_done(&arena);
}

void leader_pass(uint64_t us) {
    router_flush(leader_router, now_us);
    now_us += us;
    router_tick(leader_router, now_us);
}

struct slice leader_keep(struct buf *bytes) {
    struct slice kept = arena_copy(&arena, slice_from_buf(bytes));
    buf_done(bytes);
    return kept;
}

/* ---- clients ---- */

static void tell_client(void *ctx, const struct router_reply *reply) {
    struct client *client = ctx;
    struct buf bytes = {0};
    ASSERT(!client->answered);
    open_clients--;
    *client = (struct client){
        .answered = true, .code = reply->code, .text = arena_copy(&arena, reply->text)};
    if (!reply->outcome) return;
    ASSERT_CMP(reply->outcome->result, <, TXN_LOCKED);
    txn_outcome_encode(&bytes, reply->outcome);
    struct decoder in = decoder_make(leader_keep(&bytes));
    ASSERT(txn_outcome_decode(&in, &arena, &client->outcome) == STATUS_OK);
}

const struct client *leader_submit(struct router_request request) {
    struct client *client = arena_alloc(&arena, sizeof(*client));
    *client = (struct client){0};
    open_clients++;
    router_submit(leader_router, &request, now_us, tell_client, client);
    return client;
}

static const struct client *submit_words(const char *request_id, enum txn_priority priority,
                                         const char *words) {
    struct txn_guard guards[WORDS_MAX];
    struct txn_op ops[WORDS_MAX];
    struct txn_command command = {
        .request_id = slice_from_text(request_id), .guards = guards, .ops = ops};
    for (size_t len; (len = strcspn(words, " ")) > 0; words += len + (words[len] == ' ')) {
        char sign = words[0];
        if (sign == '@' || sign == '?')
            guards[command.guard_count++] =
                (struct txn_guard){.kind = sign == '@' ? TXN_GUARD_ANCHOR : TXN_GUARD_UNCHANGED,
                                   .key = slice_make(words + 1, 1),
                                   .end = slice_make(words + 2, len - 2)};
        else
            ops[command.op_count++] = (struct txn_op){.kind = sign == '='   ? TXN_OP_PUT
                                                              : sign == '!' ? TXN_OP_INSERT
                                                                            : TXN_OP_ADD,
                                                      .escrow = sign == '~',
                                                      .key = slice_make(words + 1, 1)};
    }
    return leader_submit(
        (struct router_request){.op = ROUTER_WRITE, .command = &command, .priority = priority});
}

const struct client *leader_write(const char *request_id, const char *command) {
    return submit_words(request_id, TXN_PRIORITY_NORMAL, command);
}

const struct client *leader_write_as(enum txn_priority priority, const char *command) {
    return submit_words("", priority, command);
}

/* ---- questions ---- */

static void show(struct buf *out, const struct txn_command *command) {
    static const char *const phases[] = {"write",   "prewrite", "check",     "finish",
                                         "release", "forget",   "heartbeat", "push"};
    const struct txn_part *part = command->part;
    buf_printf(out, "%s%s %c", out->len > 0 ? "; " : "", phases[part ? part->phase : 0],
               txn_command_anchor(command).data[0]);
    if (part && part->commit_ts > 0) buf_printf(out, " %" PRIu64, part->commit_ts);
    for (uint32_t i = 0; i < command->guard_count; i++) {
        const struct txn_guard *guard = &command->guards[i];
        buf_printf(out, " %c%c", guard->kind == TXN_GUARD_ANCHOR ? '@' : '?', guard->key.data[0]);
        buf_append(out, guard->end);
    }
    for (uint32_t i = 0; i < command->op_count; i++) {
        const struct txn_op *op = &command->ops[i];
        buf_printf(out, " %c%c", op->escrow ? '~' : " =-!+"[op->kind], op -> key.data[0]);
    }
}

const char *leader_questions(void) {
    struct buf text = {0};
    router_flush(leader_router, now_us);
    while (shown_count < question_count)
        show(&text, &questions[shown_count++].command);
    buf_append_byte(&text, 0);
    return (const char *)leader_keep(&text).data;
}

const char *leader_claims(void) {
    router_flush(leader_router, now_us);
    buf_append_byte(&claims, 0);
    return (const char *)leader_keep(&claims).data;
}

static struct question *find(char key) {
    for (uint32_t i = shown_count;; i--) {
        cr_assert_gt(i, 0, "nothing was asked at %c", key);
        struct question *question = &questions[i - 1];
        if (question->call_id != 0 &&
            txn_command_anchor(&question->command).data[0] == (uint8_t)key)
            return question;
    }
}

static uint64_t take_call_id(char key) {
    struct question *question = find(key);
    uint64_t call_id = question->call_id;
    question->call_id = 0;
    return call_id;
}

const struct txn_command *leader_command(char key) {
    return &find(key)->command;
}

struct txn_outcome leader_outcome_to_keep(char key) {
    struct decoder in = decoder_make(leader_command(key)->part->outcome);
    struct txn_outcome outcome;
    cr_assert_eq(txn_outcome_decode(&in, &arena, &outcome), STATUS_OK);
    return outcome;
}

/* ---- answers ---- */

static void deliver(struct range_reply reply) {
    struct buf frame = {0};
    range_frame_begin(&frame);
    range_reply_encode(&frame, &reply);
    ASSERT(router_replies(leader_router, 1, slice_from_buf(&frame), now_us) == STATUS_OK);
    explicit_bzero(frame.data, frame.len); /* what is needed later must have been copied */
    buf_done(&frame);
}

static void send_reply(char key, struct range_reply reply) {
    reply.call_id = take_call_id(key);
    deliver(reply);
}

const struct range_claim *leader_answer_claim(enum range_claim_answer answer) {
    const struct range_claim *asked = newest_acquire.claim;
    struct range_row row = {.version = answer};
    deliver((struct range_reply){
        .call_id = newest_acquire.call_id, .kind = RANGE_GET, .row_count = 1, .rows = &row});
    return asked;
}

void leader_refuse_claim(enum range_reply_code code, struct txn_lock lock) {
    struct buf text = {0};
    txn_lock_encode(&text, &lock);
    encode_u8(&text, (uint8_t)lock.kind);
    deliver((struct range_reply){
        .call_id = newest_acquire.call_id, .code = code, .text = leader_keep(&text)});
}

void leader_answer(char key, struct txn_outcome outcome) {
    send_reply(key, (struct range_reply){.kind = RANGE_WRITE, .outcome = outcome});
}

void leader_say(char key, enum txn_result result, uint64_t commit_ts) {
    leader_answer(key, (struct txn_outcome){.result = result, .commit_ts = commit_ts});
}

void leader_say_span(char key, enum txn_result result, const char *start, const char *end) {
    struct buf detail = {0};
    encode_bytes(&detail, slice_from_text(start));
    encode_bytes(&detail, slice_from_text(end));
    leader_answer(key, (struct txn_outcome){.result = result,
                                            .commit_ts = leader_command(key)->part->commit_ts,
                                            .detail = leader_keep(&detail)});
}

void leader_say_added(char key, uint64_t lock_ts, txn_amount sum) {
    leader_answer(key,
                  (struct txn_outcome){.commit_ts = lock_ts, .number_count = 1, .numbers = &sum});
}

void leader_say_locked(char key, struct txn_lock lock) {
    struct buf text = {0};
    txn_lock_encode(&text, &lock);
    send_reply(key, (struct range_reply){.code = RANGE_REPLY_LOCKED, .text = leader_keep(&text)});
}

void leader_say_prewritten(char key, const struct txn_command *prewrite, uint64_t lock_ts,
                           txn_amount sum) {
    struct buf detail = {0};
    txn_prewritten_encode(&detail, prewrite,
                          &(struct txn_outcome){.number_count = 1, .numbers = &sum});
    leader_answer(key, (struct txn_outcome){.commit_ts = lock_ts, .detail = leader_keep(&detail)});
}

void leader_fail(char key, enum router_code code) {
    struct idmap_node *attempt = idmap_get(&leader_router->attempts, take_call_id(key));
    ASSERT(attempt);
    bool outermost = router_enter(leader_router, now_us);
    router_call_fail(CONTAINER_OF(attempt, struct router_part, attempt)->call, code,
                     slice_make(&key, 1));
    router_leave(leader_router, outermost);
}
