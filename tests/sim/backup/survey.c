#include "tests/sim/backup/survey.h"

#include <inttypes.h>

#include "storage/mvcc.h"
#include "tests/sim/rules/rules.h"

#define RULE_RECORD_DATE "a backup has a request's record exactly when it has its effects"
#define RULE_DEADLINE "a copy of a key has its deadline"

static _Noreturn void fail(const struct survey *survey, const struct model_version *version,
                           const char *what) {
    sim_broken(survey->ledger->sim, survey->rule, "at %" PRIu64 ": the %s %" PRIu64 " of %.*s %s",
               survey->at_ts, version->deleted ? "deletion" : "version", version->ts,
               (int)version->key.len, (const char *)version->key.data, what);
}

static void check_deadline(const struct survey *survey, const struct model_version *row,
                           const struct model_version *version) {
    if (row->deadline_ms + version->slack_ms < version->deadline_ms ||
        row->deadline_ms > version->deadline_ms + version->slack_ms)
        sim_broken(survey->ledger->sim, RULE_DEADLINE,
                   "%.*s at %" PRIu64 " has %" PRIu64 " for %" PRIu64 " (%s)", (int)row->key.len,
                   (const char *)row->key.data, row->ts, row->deadline_ms, version->deadline_ms,
                   survey->rule);
}

void survey_add(struct survey *survey, const struct model_version *row) {
    const struct model_version *version = model_at(survey->model, row->key, row->ts);
    if (!version || version->ts != row->ts) fail(survey, row, "was never written");
    check_deadline(survey, row, version);
    if (version->deleted != row->deleted || !slice_equal(version->value, row->value))
        fail(survey, row, "has another value");
    if (row->ts > survey->at_ts) fail(survey, row, "is too new");
    survey->has_version[version - survey->model->versions] = true;
}

static void add_record(struct survey *survey, const struct range_export_row *row) {
    struct slice id = slice_make(row->id.data + 1, row->id.len - 1); /* behind its tag */
    const struct ledger_request *request = ledger_find(survey->ledger, id);
    if (!request || !slice_equal(row->key, txn_command_anchor(&request->command)))
        sim_broken(survey->ledger->sim, "a backup has only records of requests", "tag %c at %.*s",
                   row->id.data[0], (int)row->key.len, (const char *)row->key.data);
    if (row->ts > survey->at_ts || model_record_at(request, row->ts) == MODEL_ABSENT ||
        model_record_at(request, row->ts - 1) == MODEL_PRESENT)
        sim_broken(survey->ledger->sim, RULE_RECORD_DATE,
                   "%.*s has a record from %" PRIu64 " on; committed at %" PRIu64
                   ", answered by %" PRIu64,
                   (int)id.len, (const char *)id.data, row->ts, request->first.commit_ts,
                   request->first.told_ts);
    survey->has_record[request->number] = true;
}

void survey_add_exported(struct survey *survey, const struct range_export_row *row) {
    if (row->kind == RANGE_EXPORT_RECORD) {
        add_record(survey, row);
        return;
    }
    struct model_version version = {row->key, .ts = row->ts,
                                    .deleted = row->kind == RANGE_EXPORT_DELETION,
                                    .deadline_ms = range_export_row_deadline_ms(row)};
    if (!version.deleted && !range_export_row_user_value(row, &version.value))
        fail(survey, &version, "cannot be read");
    survey_add(survey, &version);
}

void survey_require_record(const struct survey *survey, const struct ledger_request *request,
                           const char *rule) {
    struct slice id = request->command.request_id;
    if (!survey->has_record[request->number])
        sim_broken(survey->ledger->sim, rule,
                   "at %" PRIu64 ": %.*s; committed at %" PRIu64 ", answered by %" PRIu64,
                   survey->at_ts, (int)id.len, (const char *)id.data, request->first.commit_ts,
                   request->first.told_ts);
}

void survey_require(const struct survey *survey, const struct model_version *version) {
    if (!survey->has_version[version - survey->model->versions])
        fail(survey, version, "is missing");
}

void survey_forbid(const struct survey *survey, const struct model_version *version) {
    if (survey->has_version[version - survey->model->versions])
        fail(survey, version, "is outdated");
}

static bool on_newest(void *ctx, struct slice key, const struct mvcc_version *newest) {
    struct survey *survey = ctx;
    const struct model_version row = {.key = key,
                                      .value = newest->value,
                                      .ts = newest->commit_ts,
                                      .deleted = newest->kind == MVCC_DELETE,
                                      .deadline_ms = newest->meta.deadline_ms};
    survey_add(survey, &row);
    return true;
}

void survey_cluster(struct survey *survey) {
    struct sim *sim = survey->ledger->sim;
    SIM_EACH_RANGE(sim, slot, range_id) {
        const struct sim_node *leader = sim_rules_leader(sim, range_id);
        const struct range_descriptor *range = &sim_replica_on(leader, range_id)->descriptor;
        const struct mvcc_reader reader = {.engine = leader->host.engine};
        enum status status = mvcc_each_newest(&reader, slice_from_buf(&range->start),
                                              slice_from_buf(&range->end), on_newest, survey);
        ASSERT(status == STATUS_OK);
    }
    for (uint32_t i = 0; i < survey->model->count; i++) {
        const struct model_version *version = &survey->model->versions[i];
        if (model_is_visible(version, survey->at_ts)) survey_require(survey, version);
        if (version->next_ts <= survey->at_ts) survey_forbid(survey, version);
    }
}
