#include "cmd/kv/import_overlap.h"

#include <stdlib.h>

#include "base/assert.h"
#include "clients/c/piece.h"
#include "clients/c/retry.h"
#include "layers/ledger/rows/copy.h"

struct comparison {
    struct kv_session *session;
    struct txn_op *ops;
    uint32_t compared, kept; /* the operations that stay move to the front */
    struct buf *why;
    int exit_code;
};

void import_overlap_protect(struct txn_command *write) {
    for (struct txn_op *op = write->ops; op < write->ops + write->op_count; op++)
        if (ledger_copy_kind_of(&(struct ledger_copy_row){op->key, op->value}) == LEDGER_COPY_OTHER)
            op->kind = TXN_OP_INSERT;
}

static void append_key(const struct kv_session *session, struct slice key, struct buf *why) {
    buf_printf(why, "the key ");
    kv_append_key(why, key, kv_key_form(kv_session_options(session)));
}

void import_overlap_explain_stored(const struct kv_session *session, struct slice key,
                                   struct buf *why) {
    append_key(session, key, why);
    buf_printf(why, " already has another value, which would be lost; give --overwrite to replace "
                    "values");
}

void import_overlap_explain_repeated(const struct kv_session *session, struct slice key,
                                     struct buf *why) {
    append_key(session, key, why);
    buf_printf(why,
               " is in two rows with different values, so one would be lost; --key-column takes "
               "several columns, and with --overwrite the last row wins");
}

static int compare_keys(const void *left, const void *right) {
    return slice_compare(((const struct txn_op *)left)->key, ((const struct txn_op *)right)->key);
}

static int leave_out_repeats(const struct kv_session *session, struct txn_command *write,
                             struct buf *why) {
    qsort(write->ops, write->op_count, sizeof(*write->ops), compare_keys);
    uint32_t kept = 1;
    for (uint32_t i = 1; i < write->op_count; i++) {
        const struct txn_op *op = &write->ops[i], *last = &write->ops[kept - 1];
        if (!slice_equal(op->key, last->key)) {
            write->ops[kept++] = *op;
        } else if (!slice_equal(op->value, last->value)) {
            import_overlap_explain_repeated(session, op->key, why);
            return CMD_FAILED;
        }
    }
    write->op_count = kept;
    return CMD_OK;
}

static void on_values(void *ctx, const struct router_reply *reply) {
    struct comparison *comparison = ctx;
    if (reply->code != ROUTER_OK) {
        buf_append(comparison->why, reply->text);
        comparison->exit_code = kv_exit_code(reply->code);
        return;
    }
    ASSERT_CMP(reply->row_count, >, 0);
    for (uint32_t i = 0; i < reply->row_count && comparison->exit_code == CMD_OK; i++) {
        const struct txn_op *op = &comparison->ops[comparison->compared++];
        if (op->kind != TXN_OP_INSERT || reply->rows[i].version == 0) {
            comparison->ops[comparison->kept++] = *op;
        } else if (!slice_equal(reply->rows[i].value, op->value)) {
            import_overlap_explain_stored(comparison->session, op->key, comparison->why);
            comparison->exit_code = CMD_FAILED;
        }
    }
}

int import_overlap_leave_out(struct kv_session *session, struct txn_command *write,
                             struct buf *why) {
    ASSERT(write->op_count > 0 && write->op_count <= LIBRARY_BATCH_ROWS);
    struct comparison comparison = {session, write->ops, .why = why,
                                    .exit_code = leave_out_repeats(session, write, why)};
    struct slice keys[LIBRARY_BATCH_ROWS];
    for (uint32_t i = 0; i < write->op_count; i++)
        keys[i] = write->ops[i].key;
    while (comparison.exit_code == CMD_OK && comparison.compared < write->op_count) {
        const struct router_request get = {.op = ROUTER_GET,
                                           .read_mode = RANGE_READ_LINEARIZABLE,
                                           .per_range = true,
                                           .key_count = write->op_count - comparison.compared,
                                           .keys = keys + comparison.compared};
        library_read(kv_library(session), &get, kv_session_options(session)->timeout_ms * 1000,
                     on_values, &comparison);
    }
    write->op_count = comparison.kept;
    return comparison.exit_code;
}
