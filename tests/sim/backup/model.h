/* Every version that the ledger's requests must have written: those that were told "done" are run
 * again on a list, in the order of their timestamps. It shares no code with txn/ or range/. */
#ifndef FLOTILLA_TESTS_SIM_BACKUP_MODEL_H
#define FLOTILLA_TESTS_SIM_BACKUP_MODEL_H

#include "tests/sim/backup/ledger.h"

struct model_version {
    struct slice key, value;
    uint64_t ts;
    uint64_t next_ts; /* of the key's next version; UINT64_MAX: there is none */
    bool deleted;
    uint64_t deadline_ms; /* 0: none */
    uint64_t slack_ms;    /* of that: a ttl counts from the time of day, which `ts` only nears */
};

struct model {
    struct arena arena;
    struct model_version *versions; /* the oldest first; they borrow from the ledger */
    uint32_t count;
};

enum model_presence { MODEL_ABSENT, MODEL_EITHER, MODEL_PRESENT };

/* From the answers of the restored cluster once the ledger is repeating, else from the first ones.
 * Answers that no serial run explains break `rule`. */
void model_init(struct model *model, const struct ledger *ledger, const char *rule);
void model_done(struct model *model);
/* The key's newest version at or below `ts`, which may be a deletion; NULL: none. */
const struct model_version *model_at(const struct model *model, struct slice key, uint64_t ts);
/* Whether the request's record belongs to the state at `ts`. */
enum model_presence model_record_at(const struct ledger_request *request, uint64_t ts);

static inline bool model_is_visible(const struct model_version *version, uint64_t ts) {
    return !version->deleted && version->ts <= ts && ts < version->next_ts;
}

#endif
