/* A job that exports recent intervals without a history hold. So it meets the safe point, which an
 * agent never should, and it asks for the very present far more often than an agent does. */
#ifndef FLOTILLA_TESTS_SIM_BACKUP_EXPORTER_H
#define FLOTILLA_TESTS_SIM_BACKUP_EXPORTER_H

#include "router/export.h"
#include "tests/sim/backup/model.h"
#include "tests/sim/backup/site.h"

struct exporter_result {
    struct router_export_config asked;
    struct buf rows;
};

struct exporter {
    struct site_job job;
    struct router_export *export;
    struct exporter_result current;
    struct exporter_result *results; /* of the exports that came to their end */
    size_t count, cap;
};

void exporter_start(struct exporter *exporter, struct site *site);
/* Runs the healed cluster: asks a leader that has just lost its followers for the present. */
void exporter_finish(struct exporter *exporter);
void exporter_judge(const struct exporter *exporter, const struct ledger *ledger,
                    const struct model *model);
void exporter_done(struct exporter *exporter);

#endif
