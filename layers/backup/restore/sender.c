#include "layers/backup/restore/sender.h"

#include "base/assert.h"
#include "base/memory.h"
#include "base/numbers.h"

#define STAGE_RETRIES 600U /* a node has so many pauses of `retry_us` for a part of a table */

struct call {
    struct list_node link;
    struct backup_sender *sender; /* NULL: it is gone, and the router's answer frees the call */
    uint64_t number;
    enum router_op op;
    struct buf start, end;
    struct buf bytes;  /* IMPORT: the import; WRITE, GET: the rows */
    size_t head_bytes; /* before the rows */
    uint64_t due_us;   /* UINT64_MAX: the router has it */
    struct buf why;    /* its last attempt failed */
    bool one_range, asks_time, is_record, is_guarded;
    bool has_answer; /* an enum range_import_answer */
    uint64_t to_node;
    struct backup_answers *answers;
};

static void call_free(struct call *call) {
    if (call->sender) call->sender->count--;
    if (call->sender && call->answers) call->answers->open--;
    list_remove(&call->link);
    buf_done(&call->start);
    buf_done(&call->end);
    buf_done(&call->bytes);
    buf_done(&call->why);
    memory_free(call);
}

void backup_sender_init(struct backup_sender *sender, struct backup_restoring *state) {
    *sender = (struct backup_sender){.state = state};
    list_init(&sender->calls);
}

void backup_sender_done(struct backup_sender *sender) {
    LIST_FOR_EACH_SAFE (node, &sender->calls) {
        struct call *call = CONTAINER_OF(node, struct call, link);
        list_remove(node);
        call->sender = NULL;
        if (call->due_us != UINT64_MAX) call_free(call);
    }
    sender->count = sender->open_imports = 0;
}

/* A guard makes a write cross ranges, at over three times the work. */
bool backup_sender_guards_all(const struct backup_sender *sender) {
    return sender->state->config.existing == BACKUP_EXISTING_OVERWRITE || sender->has_met_key;
}

void backup_sender_add(struct backup_sender *sender, const struct backup_send *send) {
    struct call *call = MEMORY_NEW(struct call);
    *call = (struct call){.sender = sender,
                          .number = ++sender->made,
                          .op = send->op,
                          .start = buf_from_slice(send->start),
                          .end = buf_from_slice(send->end),
                          .one_range = send->one_range,
                          .asks_time = send->asks_time,
                          .is_record = send->is_record,
                          .is_guarded = sender->state->record.key.len > 0 &&
                                        (send->is_record || backup_sender_guards_all(sender)),
                          .has_answer = sender->state->claimant || sender->state->is_increment ||
                                        send->table.number,
                          .to_node = send->to_node,
                          .answers = send->answers};
    const struct range_import head = {.begun_ts = sender->state->begun_ts,
                                      .seals = send->seals,
                                      .claimant = sender->state->claimant,
                                      .is_increment = sender->state->is_increment,
                                      .removes = send->removes,
                                      .table = send->table};
    if (call->answers) call->answers->open++;
    if (send->op == ROUTER_IMPORT) range_import_encode(&call->bytes, &head);
    call->head_bytes = call->bytes.len;
    buf_append(&call->bytes, send->rows);
    list_push_back(&sender->calls, &call->link);
    sender->count++;
}

bool backup_sender_passed(const struct backup_sender *sender, uint64_t number) {
    return sender->count == 0 ||
           CONTAINER_OF(sender->calls.next, struct call, link)->number > number;
}

/* ---- the window ---- */

/* A part of a table goes to one node, has its own deadline, and is not repeated after it. */
static bool counts_in_window(const struct call *call) {
    return call->op == ROUTER_IMPORT && !call->to_node;
}

static bool fits_in_window(const struct call *call) {
    const struct backup_sender *sender = call->sender;
    return !counts_in_window(call) || sender->import_window == 0 ||
           sender->open_imports + 1 <= sender->import_window;
}

static void leave_window(struct backup_sender *sender, bool has_succeeded) {
    ASSERT_CMP(sender->open_imports, >, 0);
    if (!has_succeeded)
        sender->import_window = (sender->open_imports + 1) / 2.0;
    else if (sender->import_window > 0)
        sender->import_window += 1 / sender->import_window;
    sender->open_imports--;
}

/* ---- answers ---- */

static void go_on_at(struct call *call, struct slice key) {
    if (call->op == ROUTER_IMPORT) {
        struct buf *bytes = &call->bytes;
        size_t left = range_import_bytes_from(slice_from_buf(bytes), key);
        memmove(bytes->data + call->head_bytes, bytes->data + bytes->len - left, left);
        bytes->len = call->head_bytes + left;
    }
    buf_assign(&call->start, key);
    buf_clear(&call->why);
    call->due_us = 0;
}

/* A tracked put costs work by the size of the value that it replaces, which only the range knows.
 * False: the write has a single row. */
static bool send_in_halves(const struct call *call) {
    const struct slice all = slice_from_buf(&call->bytes);
    struct decoder rows = decoder_make(all);
    struct range_export_row row;
    size_t cut = 0;
    while (cut < all.len / 2 && range_export_row_decode(&rows, &row) && !decoder_finished(&rows))
        cut = all.len - decoder_left(&rows);
    if (cut == 0) return false;
    const struct slice halves[] = {slice_make(all.data, cut),
                                   slice_make(all.data + cut, all.len - cut)};
    for (size_t i = 0; i < 2; i++)
        backup_sender_add(call->sender,
                          &(struct backup_send){.op = ROUTER_WRITE, .rows = halves[i]});
    return true;
}

/* The answer may be for the first keys only. The call then goes on with the others. */
static void write_missing(struct call *call, const struct router_reply *reply) {
    struct backup_restore_report *report = &call->sender->state->report;
    struct decoder rows = decoder_make(slice_from_buf(&call->bytes));
    struct range_export_row row;
    struct buf missing = {0};
    for (uint32_t i = 0; i < reply->row_count && range_export_row_decode(&rows, &row); i++) {
        if (reply->rows[i].version == 0) {
            range_export_row_encode(&missing, &row);
        } else {
            report->keys--;
            report->existing_keys++;
        }
    }
    const struct backup_send write = {.op = ROUTER_WRITE, .rows = slice_from_buf(&missing)};
    if (missing.len > 0) backup_sender_add(call->sender, &write);
    buf_done(&missing);
    size_t left = decoder_left(&rows);
    memmove(call->bytes.data, call->bytes.data + call->bytes.len - left, left);
    call->bytes.len = left;
    if (left > 0)
        go_on_at(call, SLICE_EMPTY);
    else
        call_free(call);
}

static void on_record_read(struct call *call, const struct router_reply *reply) {
    struct backup_restoring *state = call->sender->state;
    ASSERT_CMP(reply->row_count, ==, 1);
    buf_assign(&state->record.value, reply->rows[0].value);
    state->record.age_ts = reply->as_of - min_u64(reply->rows[0].version, reply->as_of);
    state->cluster_ts = reply->as_of;
    call_free(call);
}

/* The record is a write's only guard. A run that has written all its keys has succeeded. */
static void on_overtaken(struct call *call) {
    struct backup_restoring *state = call->sender->state;
    const bool has_finished = state->report.begun && call->is_record && call->bytes.len == 0;
    if (!has_finished)
        backup_restoring_fail(state, STATUS_LOCKED,
                              "another restore into this prefix has taken over; see how that ends");
    call_free(call);
}

/* The key that is in the way may be a successor's. Only a guard can tell. */
static void repeat_with_guard(const struct call *call) {
    call->sender->has_met_key = true;
    backup_sender_add(call->sender, &(struct backup_send){.op = ROUTER_WRITE,
                                                          .rows = slice_from_buf(&call->bytes)});
}

static void refuse_keys(struct backup_restoring *state) {
    const bool are_of_earlier_run = state->record.value.len > 0 && !state->report.begun;
    backup_restoring_fail(state, STATUS_EXISTS, "the prefix to restore into is not empty; %s",
                          are_of_earlier_run
                              ? "it has the keys of an unfinished restore, so delete them, or "
                                "replace them with --overwrite"
                              : "choose another with --into, add the keys that it lacks with "
                                "--missing-only, or replace its keys with --overwrite");
}

static void on_served(struct call *call, const struct router_reply *reply) {
    struct backup_sender *sender = call->sender;
    if (call->asks_time) {
        sender->state->cluster_ts = reply->as_of;
        call_free(call);
        return;
    }
    enum txn_result result = call->op == ROUTER_WRITE ? reply->outcome->result : TXN_DONE;
    if (result == TXN_REFUSED_GUARD) {
        on_overtaken(call);
        return;
    }
    if (result == TXN_DONE && call->is_record)
        buf_assign(&sender->state->record.value, slice_from_buf(&call->bytes));
    if (result == TXN_REFUSED_EXISTS && sender->state->config.existing == BACKUP_EXISTING_KEEP)
        backup_sender_add(
            sender, &(struct backup_send){.op = ROUTER_GET, .rows = slice_from_buf(&call->bytes)});
    else if (result == TXN_REFUSED_EXISTS && sender->state->record.key.len > 0 && !call->is_guarded)
        repeat_with_guard(call);
    else if (reply->row_count > 0 || result == TXN_REFUSED_EXISTS)
        refuse_keys(sender->state);
    else if (result != TXN_DONE && !(result == TXN_REFUSED_WORK && send_in_halves(call)))
        backup_restoring_fail(sender->state, STATUS_INVALID, "the cluster has refused a write: %s",
                              txn_result_text(result));
    sender->state->has_advanced = true;
    struct backup_answers *answers = call->answers;
    if (answers && call->has_answer) answers->worst = max_u64(answers->worst, reply->as_of);
    if (answers)
        buf_assign(&answers->reached, reply->more ? reply->resume : slice_from_buf(&call->end));
    if (reply->more && !call->one_range)
        go_on_at(call, reply->resume);
    else
        call_free(call);
}

static void on_failure(struct call *call, const struct router_reply *reply) {
    struct backup_restoring *state = call->sender->state;
    if (call->to_node && reply->code != ROUTER_BUSY) {
        call->answers->failed_node = call->to_node;
        call->answers->timed_out |= reply->code != ROUTER_UNAVAILABLE;
        call_free(call);
        return;
    }
    call->due_us = state->now_us + state->config.retry_us;
    buf_assign(&call->why, reply->text);
    if (reply->code != ROUTER_INVALID && reply->code != ROUTER_DENIED) return;
    state->report.denied = reply->code == ROUTER_DENIED;
    backup_restoring_fail_with(state, STATUS_INVALID, reply->text);
}

static void answered(void *ctx, const struct router_reply *reply) {
    struct call *call = ctx;
    if (!call->sender) {
        call_free(call);
        return;
    }
    /* An answer may come from inside the tick, which then has to run again. */
    call->sender->state->due_us = call->sender->state->now_us;
    if (counts_in_window(call)) leave_window(call->sender, reply->code == ROUTER_OK);
    if (reply->code != ROUTER_OK)
        on_failure(call, reply);
    else if (call->op == ROUTER_GET && call->is_record)
        on_record_read(call, reply);
    else if (call->op == ROUTER_GET)
        write_missing(call, reply);
    else
        on_served(call, reply);
}

/* ---- attempts ---- */

/* A tracked row may be too large for a plain put or an insert. It loses its lease, which may have
 * ended, and which does not know the new key. */
static void add_ops(struct txn_command *command, const struct range_export_row *row,
                    bool overwrites) {
    struct txn_op op = {.kind = overwrites ? TXN_OP_PUT : TXN_OP_INSERT,
                        .key = row->key,
                        .deadline_ms = range_export_row_deadline_ms(row)};
    if (row->kind == RANGE_EXPORT_TRACKED) {
        if (!overwrites) command->ops[command->op_count++] = op; /* refuses a key that exists */
        op.kind = TXN_OP_PUT;
        op.tracked = true;
    }
    bool readable = range_export_row_user_value(row, &op.value);
    ASSERT(readable); /* prefix.c has rehearsed it */
    command->ops[command->op_count++] = op;
}

static void add_all_ops(struct txn_command *command, const struct call *call) {
    const struct backup_restoring *state = call->sender->state;
    if (call->is_record) {
        command->ops = MEMORY_NEW(struct txn_op);
        command->ops[command->op_count++] =
            (struct txn_op){.kind = call->bytes.len > 0 ? TXN_OP_PUT : TXN_OP_DELETE,
                            .key = slice_from_buf(&state->record.key),
                            .value = slice_from_buf(&call->bytes)};
        return;
    }
    struct decoder rows = decoder_make(slice_from_buf(&call->bytes));
    struct range_export_row row;
    for (size_t cap = 0; range_export_row_decode(&rows, &row);) {
        MEMORY_RESERVE(command->ops, cap, command->op_count + 2);
        add_ops(command, &row, state->config.existing == BACKUP_EXISTING_OVERWRITE);
    }
}

/* The request id keeps a late attempt from undoing what a client has written since. */
static void submit_write(struct call *call) {
    const struct backup_restoring *state = call->sender->state;
    const uint64_t id[] = {state->config.entropy[0], state->config.entropy[1], call->number};
    struct txn_guard guard = {.kind =
                                  state->record.value.len > 0 ? TXN_GUARD_EQUALS : TXN_GUARD_ABSENT,
                              .key = slice_from_buf(&state->record.key),
                              .value = slice_from_buf(&state->record.value)};
    struct txn_command command = {
        .request_id = slice_make(id, sizeof id), .guard_count = call->is_guarded, .guards = &guard};
    add_all_ops(&command, call);
    const struct router_request request = {.op = ROUTER_WRITE, .command = &command};
    /* No row has a reserved key: prefix.c has rehearsed their lengths. */
    router_submit(state->config.router, &request, state->now_us, answered, call);
    memory_free(command.ops);
}

static void submit_record_get(struct call *call) {
    const struct backup_restoring *state = call->sender->state;
    const struct slice key = slice_from_buf(&state->record.key);
    const struct router_request request = {.op = ROUTER_GET,
                                           .read_mode = RANGE_READ_AT,
                                           .at = RANGE_AT_NOW,
                                           .key_count = 1,
                                           .keys = &key};
    router_submit(state->config.router, &request, state->now_us, answered, call);
}

static void submit_get(struct call *call) {
    const struct backup_restoring *state = call->sender->state;
    struct router_request request = {.op = ROUTER_GET, .per_range = true};
    struct decoder rows = decoder_make(slice_from_buf(&call->bytes));
    struct range_export_row row;
    struct slice *keys = NULL;
    for (size_t cap = 0; range_export_row_decode(&rows, &row);) {
        MEMORY_RESERVE(keys, cap, request.key_count + 1);
        keys[request.key_count++] = row.key;
    }
    request.keys = keys;
    router_submit_narrowed(state->config.router, &request, state->now_us, answered, call);
    memory_free(keys);
}

static void submit(struct call *call) {
    const struct backup_restoring *state = call->sender->state;
    const uint64_t stage_us = (uint64_t)STAGE_RETRIES * state->config.retry_us;
    const struct router_request request = {
        .op = call->op,
        .read_mode = call->asks_time ? RANGE_READ_AT : RANGE_READ_LINEARIZABLE,
        .at = call->asks_time ? RANGE_AT_NOW : 0,
        .deadline_us = call->to_node ? state->now_us + stage_us : 0,
        .to_node = call->to_node,
        .start = slice_from_buf(&call->start),
        .end = slice_from_buf(&call->end),
        .keys_only = true,
        .row_limit = 1,
        .split_key = slice_from_buf(&call->start),
        .import = slice_from_buf(&call->bytes)};
    call->due_us = UINT64_MAX;
    call->sender->open_imports += counts_in_window(call);
    if (call->op == ROUTER_WRITE)
        submit_write(call);
    else if (call->op == ROUTER_GET && call->is_record)
        submit_record_get(call);
    else if (call->op == ROUTER_GET)
        submit_get(call);
    else if (call->op == ROUTER_IMPORT)
        router_submit(state->config.router, &request, state->now_us, answered, call);
    else
        router_submit_narrowed(state->config.router, &request, state->now_us, answered, call);
}

static struct call *first_due(const struct backup_sender *sender) {
    LIST_FOR_EACH (node, &sender->calls) {
        struct call *call = CONTAINER_OF(node, struct call, link);
        const uint64_t due_us = fits_in_window(call) ? call->due_us : UINT64_MAX;
        if (due_us <= sender->state->now_us) return call;
        backup_restoring_wait(sender->state, due_us, slice_from_buf(&call->why));
    }
    return NULL;
}

/* Submitting one call may answer and free any other, so each search starts anew. */
void backup_sender_tick(struct backup_sender *sender) {
    struct call *call;
    while (!sender->state->report.over && (call = first_due(sender)) != NULL)
        submit(call);
}
