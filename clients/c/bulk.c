/* flotilla_put_bulk: the program's rows become pieces, and their batches plain writes. */
#include "base/memory.h"
#include "clients/c/internal.h"
#include "clients/c/piece.h"
#include "clients/c/retry.h"

#define WRITES_AT_ONCE 8U

struct batch {
    struct bulk *bulk;
    struct library_request_id id;
    struct txn_command command;
    struct txn_op ops[LIBRARY_BATCH_ROWS];
};

struct bulk {
    struct flotilla *db;
    uint64_t timeout_us;
    const struct flotilla_expiry *expiry, *expiries; /* as in the options */
    bool has_expiry;                                 /* a row of the piece has, so it is no load */
    enum flotilla_code code;                         /* of the failure that is reported */
    struct library_piece piece;
    struct batch batches[WRITES_AT_ONCE];
};

/* Reports the first failure, or else an unknown outcome, which matters more. */
static void on_written(void *ctx, const struct router_reply *reply) {
    const struct batch *batch = ctx;
    struct bulk *bulk = batch->bulk;
    if (reply->code == ROUTER_OK && reply->outcome->result == TXN_DONE) return;
    if (bulk->code == FLOTILLA_OK || reply->code == ROUTER_UNKNOWN)
        bulk->code = library_report_write(bulk->db, &batch->command, reply);
}

static struct txn_op put_of(const struct bulk *bulk, const struct library_piece_row *row) {
    const struct txn_op put = {.kind = TXN_OP_PUT, .key = row->key, .value = row->value};
    return library_op_with_expiry(put,
                                  bulk->expiries ? &bulk->expiries[row->number] : bulk->expiry);
}

static struct library_write prepare(struct bulk *bulk, struct batch *batch,
                                    const struct library_piece_batch *cut) {
    for (uint32_t i = 0; i < cut->count; i++)
        batch->ops[i] = put_of(bulk, &cut->rows[i]);
    batch->bulk = bulk;
    batch->id = library_request_id_new();
    batch->command = (struct txn_command){
        .request_id = slice_from_text(batch->id.text), .op_count = cut->count, .ops = batch->ops};
    return (struct library_write){.command = &batch->command,
                                  .timeout_us = bulk->timeout_us,
                                  .done = on_written,
                                  .ctx = batch};
}

static void cut_piece(struct bulk *bulk) {
    struct library_piece *piece = &bulk->piece;
    struct library_bounds bounds = {0};
    library_piece_sort(piece);
    if (piece->count == 0) return;
    const struct slice least = piece->rows[0].key;
    const struct slice greatest = piece->rows[piece->count - 1].key;
    library_bounds_learn(&bounds, &bulk->db->questions, least, greatest, bulk->timeout_us);
    const bool is_load =
        (piece->count > LIBRARY_SMALL_BATCH.rows || piece->bytes > LIBRARY_SMALL_BATCH.bytes) &&
        !bounds.has_failed && !bulk->has_expiry &&
        library_span_takes_load(bulk->db->client, least, greatest, bulk->timeout_us);
    library_piece_cut(piece, &bounds, is_load ? LIBRARY_LOAD : LIBRARY_SMALL_BATCH);
    library_bounds_done(&bounds);
}

static void write_piece(struct bulk *bulk) {
    struct library_piece *piece = &bulk->piece;
    cut_piece(bulk);
    const size_t rounds = library_piece_rounds(piece, WRITES_AT_ONCE);
    for (size_t round = 0; round < rounds && bulk->code == FLOTILLA_OK; round++) {
        struct library_write writes[WRITES_AT_ONCE];
        uint32_t count = 0;
        for (size_t i = round; i < piece->batch_count; i += rounds, count++)
            writes[count] = prepare(bulk, &bulk->batches[count], &piece->batches[i]);
        library_write_all(bulk->db->client, writes, count);
    }
    library_piece_done(piece);
    bulk->has_expiry = false;
}

/* Reports the row unless it is valid. */
static bool check_put(struct flotilla *db, struct txn_op put) {
    const struct txn_command command = {
        .request_id = SLICE_LITERAL("any"), .op_count = 1, .ops = &put};
    return library_check_command(db, &command);
}

/* Returns the number of rows at the start that are written. */
static size_t write_rows(struct bulk *bulk, const struct flotilla_pair *rows, size_t count) {
    size_t written = 0;
    for (size_t next = 0; next < count && bulk->code == FLOTILLA_OK;) {
        bool is_valid = true;
        for (; next < count && !library_piece_is_full(&bulk->piece); next++) {
            const struct library_piece_row row = {library_slice(rows[next].key),
                                                  library_slice(rows[next].value), next};
            const struct txn_op put = put_of(bulk, &row);
            is_valid = check_put(bulk->db, put);
            if (!is_valid) break;
            bulk->has_expiry |= txn_op_has_ttl(&put);
            library_piece_add(&bulk->piece, &row);
        }
        write_piece(bulk);
        if (bulk->code != FLOTILLA_OK) break;
        written = next;
        if (!is_valid) bulk->code = bulk->db->reports.code;
    }
    return written;
}

enum flotilla_code flotilla_put_bulk(struct flotilla *db, const struct flotilla_pair *rows,
                                     size_t count, const struct flotilla_bulk_options *options,
                                     size_t *ret_written) {
    struct flotilla_bulk_options own = {0};
    if (ret_written) *ret_written = 0;
    const char *problem = library_copy_sized(&own, sizeof(own), options);
    if (!problem && !rows && count > 0) problem = "the rows are NULL, but their count is not 0";
    if (!problem && own.expiry && own.expiries)
        problem = "give either the option `expiry` or `expiries`";
    if (problem) return library_report_invalid(db, problem);
    struct bulk *bulk = MEMORY_NEW(struct bulk);
    bulk->db = db;
    bulk->expiry = own.expiry;
    bulk->expiries = own.expiries;
    bulk->timeout_us = library_timeout_us(own.timeout_ms);
    const size_t written = write_rows(bulk, rows, count);
    const enum flotilla_code code = bulk->code;
    memory_free(bulk);
    if (ret_written) *ret_written = written;
    return code == FLOTILLA_OK ? library_report_text(db, FLOTILLA_OK, SLICE_EMPTY) : code;
}
