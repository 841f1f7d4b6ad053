/* Compares the rows of a backup or of a cluster with the model at one moment. Rows may come in any
 * order, and more than once. */
#ifndef FLOTILLA_TESTS_SIM_BACKUP_SURVEY_H
#define FLOTILLA_TESTS_SIM_BACKUP_SURVEY_H

#include "range/protocol/export_message.h"
#include "tests/sim/backup/model.h"

struct survey {
    const struct ledger *ledger;
    const struct model *model;
    uint64_t at_ts;
    const char *rule;                                       /* that a difference breaks */
    bool has_version[LEDGER_REQUESTS_MAX * LEDGER_OPS_MAX]; /* by its place in the model */
    bool has_record[LEDGER_REQUESTS_MAX];                   /* by the number of its request */
};

/* The row must be one of the model's, at or below the moment. */
void survey_add(struct survey *survey, const struct model_version *row);
/* A version, or a record, which must be dated when its request was decided. */
void survey_add_exported(struct survey *survey, const struct range_export_row *row);
void survey_require_record(const struct survey *survey, const struct ledger_request *request,
                           const char *rule);
/* This version of the model must, or must not, have been added. */
void survey_require(const struct survey *survey, const struct model_version *version);
void survey_forbid(const struct survey *survey, const struct model_version *version);
/* The newest versions of a cluster whose replicas agree must be those at the moment. */
void survey_cluster(struct survey *survey);

#endif
