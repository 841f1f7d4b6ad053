/* Questions about a span, and the current version. */
#include "clients/c/internal.h"

static enum flotilla_code ask(struct flotilla *db, const struct kv_question *question,
                              uint32_t timeout_ms) {
    const enum router_code code =
        library_ask(&db->questions, question, library_timeout_us(timeout_ms));
    const struct library_answer *answer = &db->questions.answer;
    if (library_report_text(db, library_code(code), answer->text) == FLOTILLA_OK)
        db->reports.last.version = answer->version;
    library_report_ending(db, answer->reason);
    return db->reports.code;
}

static enum flotilla_code ask_about(struct flotilla *db, const struct flotilla_interval *interval,
                                    struct kv_question question, uint32_t timeout_ms) {
    if (interval->reverse || interval->row_limit > 0)
        return library_report_invalid(
            db, "`reverse` and `row_limit` are for scans; this call covers the whole span");
    struct buf end = {0};
    const struct router_interval keys = library_interval(interval, &end);
    question.start = keys.start;
    question.end = keys.end;
    const enum flotilla_code code = ask(db, &question, timeout_ms);
    buf_done(&end);
    return code;
}

enum flotilla_code flotilla_count(struct flotilla *db, const struct flotilla_interval *interval,
                                  uint64_t at, uint32_t timeout_ms, uint64_t *ret_count) {
    const struct kv_question question = {.kind = KV_QUESTION_COUNT, .at = at};
    const enum flotilla_code code = ask_about(db, interval, question, timeout_ms);
    if (code == FLOTILLA_OK) *ret_count = db->questions.answer.rows;
    return code;
}

enum flotilla_code flotilla_estimate(struct flotilla *db, const struct flotilla_interval *interval,
                                     uint32_t timeout_ms, struct flotilla_size *ret_size) {
    const struct kv_question question = {.kind = KV_QUESTION_ESTIMATE};
    const enum flotilla_code code = ask_about(db, interval, question, timeout_ms);
    if (code == FLOTILLA_OK)
        *ret_size = (struct flotilla_size){.bytes = db->questions.answer.bytes,
                                           .rows = db->questions.answer.rows};
    return code;
}

enum flotilla_code flotilla_split_keys(struct flotilla *db,
                                       const struct flotilla_interval *interval, uint32_t parts,
                                       uint32_t timeout_ms, struct flotilla_keys *ret_keys) {
    const struct kv_question question = {.kind = KV_QUESTION_SPLIT_KEYS, .parts = parts};
    const enum flotilla_code code = ask_about(db, interval, question, timeout_ms);
    if (code != FLOTILLA_OK) return code;
    const struct library_answer *answer = &db->questions.answer;
    struct arena *arena = library_report_arena(db);
    struct flotilla_bytes *keys =
        ARENA_NEW_ARRAY(arena, struct flotilla_bytes, answer->key_count + 1);
    for (uint32_t i = 0; i < answer->key_count; i++)
        keys[i] = library_copy_terminated(arena, answer->keys[i]);
    *ret_keys = (struct flotilla_keys){.keys = keys, .count = answer->key_count};
    return code;
}

enum flotilla_code flotilla_current_version(struct flotilla *db, uint32_t timeout_ms,
                                            uint64_t *ret_version) {
    const struct kv_question question = {.kind = KV_QUESTION_VERSION};
    const enum flotilla_code code = ask(db, &question, timeout_ms);
    if (code == FLOTILLA_OK) *ret_version = db->questions.answer.version;
    return code;
}
