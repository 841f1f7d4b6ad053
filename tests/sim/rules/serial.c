#include "tests/sim/rules/serial.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/memory.h"

static const char *const modes[] = {"write",        "anonymous", "read", "stale",
                                    "serializable", "snapshot",  NULL};
static const char *const verbs[] = {"get",     "peek",      "fence",  "claim",  "lock",
                                    "save",    "undo",      "exists", "absent", "equals",
                                    "version", "unchanged", "put",    "delete", "clear",
                                    "insert",  "add",       "escrow", NULL};

/* All keys, from `ts` until the next commit. */
struct state {
    uint64_t ts;
    struct serial_row rows[SERIAL_KEYS];
    uint64_t changed_ts[SERIAL_KEYS]; /* by a deletion, too */
};

struct timeline {
    struct state *states;
    size_t count;
};

/* A transaction that ran alone. Sets of steps have a bit for each. */
struct run {
    struct state after;
    uint32_t misread; /* steps that showed their client something else */
    uint32_t refused;
    bool blame_fits;
};

/* ---- programs ---- */

static uint32_t parse_word(const char **at, const char *const *words) {
    size_t len = strcspn(*at, ": ");
    uint32_t i = 0;
    while (words[i] && (strlen(words[i]) != len || strncmp(words[i], *at, len) != 0))
        i++;
    ASSERT(words[i]);
    *at += len;
    return i;
}

static void parse_keys(struct serial_step *step, const char **at, const uint32_t *drawn) {
    for (++*at; **at == '-' || **at >= 'a'; ++*at) {
        if (**at == '-')
            step->interval = true;
        else
            step->keys |= 1u << (**at >= 'x' ? drawn[**at - 'x'] : (uint32_t)(**at - 'a'));
    }
    ASSERT_CMP(step->keys, >, 0);
    step->first = (uint32_t)__builtin_ctz(step->keys);
    step->last = 31 - (uint32_t)__builtin_clz(step->keys);
    if (step->interval) step->keys = (2u << step->last) - (1u << step->first);
}

void serial_parse(struct serial_txn *txn, const char *text, uint32_t hot, struct prng *prng) {
    uint32_t drawn[3];
    ASSERT_CMP(__builtin_popcount(hot), >=, 3);
    for (uint32_t i = 0; i < 3; hot &= ~(1u << drawn[i++])) {
        do
            drawn[i] = (uint32_t)prng_below(prng, SERIAL_KEYS);
        while (!(hot >> drawn[i] & 1));
    }
    txn->mode = (enum serial_mode)parse_word(&text, modes);
    while (*text++ == ' ') {
        ASSERT_CMP(txn->step_count, <, SERIAL_STEPS_MAX);
        struct serial_step *step = &txn->steps[txn->step_count++];
        step->verb = (enum serial_verb)parse_word(&text, verbs);
        step->value = (int64_t)prng_below(prng, 9) - 4;
        step->limit = (int64_t)prng_between(prng, 3, 9);
        if (*text == ':') parse_keys(step, &text, drawn);
        if (*text != '=') continue;
        step->value = strtol(text + 1, NULL, 10);
        step->limit = INT64_MAX;
        text += strcspn(text, " ");
    }
}

void serial_print(struct buf *out, const struct serial_txn *txn) {
    buf_printf(out, "#%u %s", txn->number, modes[txn->mode]);
    for (const struct serial_step *step = txn->steps; step < txn->steps + txn->step_count; step++) {
        buf_printf(out, " %s:", verbs[step->verb]);
        for (uint32_t key = 0; key < SERIAL_KEYS; key++) {
            if (step->keys >> key & 1) buf_append_byte(out, (uint8_t)('a' + key));
            if (step->rows[key].version) buf_printf(out, "(%" PRId64 ")", step->rows[key].value);
        }
        if (step->verb >= SERIAL_PUT) buf_printf(out, "=%" PRId64, step->value);
    }
    buf_printf(out, "; read at %" PRIu64 ", committed at %" PRIu64 ", refusal %d of steps %#x",
               txn->read_ts, txn->commit_ts, (int)txn->refusal, txn->blamed);
}

uint32_t serial_written(const struct serial_txn *txn) {
    uint32_t keys = 0, saved = 0;
    for (const struct serial_step *step = txn->steps; step < txn->steps + txn->step_count; step++) {
        if (step->verb >= SERIAL_PUT) keys |= step->keys;
        if (step->verb == SERIAL_SAVE) saved = keys;
        if (step->verb == SERIAL_UNDO) keys = saved;
    }
    return keys;
}

/* ---- the model ---- */

static bool changed_since(const struct state *state, uint32_t keys, uint64_t ts) {
    for (uint32_t key = 0; key < SERIAL_KEYS; key++)
        if ((keys >> key & 1) && state->changed_ts[key] > ts) return true;
    return false;
}

static enum txn_result guard(bool holds) {
    return holds ? TXN_DONE : TXN_REFUSED_GUARD;
}

/* A step takes effect even if it refuses: reads behind it see that. */
static enum txn_result run_step(const struct serial_step *step, struct state *state) {
    struct serial_row *row = &state->rows[step->first];
    bool exists = row->version > 0;
    switch (step->verb) {
    case SERIAL_EXISTS:
        return guard(exists);
    case SERIAL_ABSENT:
        return guard(!exists);
    case SERIAL_EQUALS:
        return guard(exists && row->value == step->value);
    case SERIAL_VERSION:
        return guard(row->version == step->version);
    case SERIAL_UNCHANGED:
        return guard(!changed_since(state, step->keys, step->version));
    case SERIAL_DELETE:
        *row = (struct serial_row){0};
        return TXN_DONE;
    case SERIAL_CLEAR:
        memset(row, 0, (step->last - step->first + 1) * sizeof(*row));
        return TXN_DONE;
    case SERIAL_PUT:
    case SERIAL_INSERT:
        *row = (struct serial_row){SERIAL_OWN_VERSION, step->value};
        return exists && step->verb == SERIAL_INSERT ? TXN_REFUSED_EXISTS : TXN_DONE;
    case SERIAL_ADD:
    case SERIAL_ESCROW:
        *row = (struct serial_row){SERIAL_OWN_VERSION, row->value + step->value};
        return llabs(row->value) > step->limit ? TXN_REFUSED_BOUND : TXN_DONE;
    default:
        return TXN_DONE;
    }
}

static bool shows(const struct serial_step *step, const struct state *state) {
    for (uint32_t key = 0; key < SERIAL_KEYS; key++)
        if ((step->shown >> key & 1) && (step->rows[key].version != state->rows[key].version ||
                                         step->rows[key].value != state->rows[key].value))
            return false;
    return !step->has_sum || step->sum == state->rows[step->first].value;
}

static struct run run_alone(const struct serial_txn *txn, const struct state *before) {
    struct run run = {.after = *before}, saved = run;
    for (uint32_t i = 0; i < txn->step_count; i++) {
        const struct serial_step *step = &txn->steps[i];
        bool tells_present = step->verb == SERIAL_ADD && txn->mode <= SERIAL_ANONYMOUS;
        bool present_fits = !tells_present || txn->present == run.after.rows[step->first].value;
        enum txn_result result = run_step(step, &run.after);
        if (result != TXN_DONE) run.refused |= 1u << i;
        if ((txn->blamed >> i & 1) && result == txn->refusal && present_fits) run.blame_fits = true;
        if (!shows(step, &run.after)) run.misread |= 1u << i;
        if (step->verb == SERIAL_SAVE) saved = run;
        saved.misread = run.misread;
        if (step->verb == SERIAL_UNDO) run = saved;
    }
    return run;
}

/* ---- commits ---- */

static bool reads_newest(const struct serial_step *step) {
    return step->verb == SERIAL_CLAIM || step->verb == SERIAL_FENCE;
}

static bool is_validated(const struct serial_txn *txn, const struct serial_step *step) {
    if (step->verb == SERIAL_PEEK) return false;
    return txn->mode != SERIAL_SNAPSHOT || step->verb == SERIAL_LOCK || reads_newest(step);
}

static const char *commit(struct timeline *timeline, const struct serial_txn *txn) {
    const struct state *before = &timeline->states[timeline->count - 1];
    struct run run = run_alone(txn, before);
    if (txn->commit_ts <= txn->floor_ts || txn->commit_ts <= txn->read_ts ||
        txn->commit_ts > txn->ceiling_ts)
        return "commits are in the order of real time";
    if (run.refused) return "guards, inserts and bounds hold at the commit";
    for (uint32_t i = 0; i < txn->step_count; i++)
        if ((run.misread >> i & 1) && is_validated(txn, &txn->steps[i]))
            return "reads and results hold at the commit";
    if (txn->mode == SERIAL_SNAPSHOT && txn->read_ts > 0 &&
        changed_since(before, serial_written(txn), txn->read_ts))
        return "the first committer wins";
    run.after.ts = txn->commit_ts;
    for (uint32_t key = 0; key < SERIAL_KEYS; key++) {
        struct serial_row *row = &run.after.rows[key];
        if (row->version == SERIAL_OWN_VERSION) row->version = txn->commit_ts;
        if (row->version != before->rows[key].version) run.after.changed_ts[key] = txn->commit_ts;
    }
    timeline->states[timeline->count++] = run.after;
    return NULL;
}

/* ---- reads and refusals ---- */

static const struct state *state_at(const struct timeline *timeline, uint64_t ts) {
    size_t low = 0, high = timeline->count;
    while (high - low > 1) {
        size_t middle = (low + high) / 2;
        *(timeline->states[middle].ts <= ts ? &low : &high) = middle;
    }
    return &timeline->states[low];
}

static bool is_in_conflict(const struct serial_txn *txn, const struct state *state) {
    uint32_t keys = 0;
    for (uint32_t i = 0; i < txn->step_count; i++) {
        const struct serial_step *step = &txn->steps[i];
        if (!(txn->blamed >> i & 1)) continue;
        if (is_validated(txn, step)) keys |= step->shown;
        if (step->verb == SERIAL_FENCE) keys |= step->keys;
        if (txn->mode == SERIAL_SNAPSHOT) keys |= step->keys & serial_written(txn);
    }
    if (txn->written_key != 0) keys &= txn->written_key;
    const uint64_t since_ts = txn->floating_ts > 0 ? txn->floating_ts : txn->read_ts;
    return since_ts > 0 && changed_since(state, keys, since_ts);
}

static bool explains(const struct serial_txn *txn, const struct state *state) {
    if (txn->mode >= SERIAL_SERIALIZABLE && txn->refusal == TXN_REFUSED_GUARD)
        return is_in_conflict(txn, state);
    struct run run = run_alone(txn, state);
    return txn->refusal == TXN_DONE ? !run.misread : run.blame_fits;
}

/* What is told without a timestamp was true at some time between question and answer. */
static bool is_explained(const struct timeline *timeline, const struct serial_txn *txn) {
    const struct state *last = state_at(timeline, txn->ceiling_ts);
    for (const struct state *state = state_at(timeline, txn->floor_ts); state <= last; state++)
        if (explains(txn, state)) return true;
    return false;
}

static bool shows_floating_reads(const struct serial_txn *txn, const struct state *state) {
    const uint32_t misread = run_alone(txn, state).misread;
    for (uint32_t i = 0; i < txn->step_count; i++)
        if (txn->steps[i].floats && (misread >> i & 1)) return false;
    return true;
}

static bool floats_in_its_time(const struct timeline *timeline, const struct serial_txn *txn) {
    const struct state *last = state_at(timeline, txn->ceiling_ts);
    for (const struct state *state = state_at(timeline, txn->floor_ts); state <= last; state++)
        if (shows_floating_reads(txn, state)) return true;
    return false;
}

static bool has_one_snapshot(const struct timeline *timeline, const struct serial_txn *txn) {
    uint64_t snapshot_ts = txn->fixed_ts;
    for (uint32_t i = 0; i < txn->step_count; i++) {
        const struct serial_step *step = &txn->steps[i];
        uint64_t ts = step->read_ts > 0 ? step->read_ts : txn->read_ts;
        if (!step->shown || step->floats) continue;
        if (run_alone(txn, state_at(timeline, ts)).misread >> i & 1) return false;
        if (reads_newest(step)) continue;
        if (snapshot_ts > 0 && ts != snapshot_ts) return false;
        snapshot_ts = ts;
    }
    return snapshot_ts == 0 || shows_floating_reads(txn, state_at(timeline, snapshot_ts));
}

static const char *check_answers(const struct timeline *timeline, const struct serial_txn *txn) {
    if (txn->end == SERIAL_OPEN) return "every outcome is settled";
    if (txn->read_ts > 0 && txn->read_ts < txn->floor_ts && txn->mode != SERIAL_STALE)
        return "snapshots are in the order of real time";
    if (txn->read_ts > 0 && !has_one_snapshot(timeline, txn))
        return "a snapshot shows the commits up to its timestamp";
    if (txn->floating_ts > 0 && !floats_in_its_time(timeline, txn))
        return "a transaction's first gets show one state of its own time";
    if (txn->mode == SERIAL_READ && !is_explained(timeline, txn))
        return "a read shows one state of its own time";
    if (txn->refusal != TXN_DONE && !is_explained(timeline, txn))
        return "a refusal names a true reason";
    return NULL;
}

static int compare_commits(const void *a, const void *b) {
    const struct serial_txn *const *left = a, *const *right = b;
    if ((*left)->commit_ts != (*right)->commit_ts)
        return (*left)->commit_ts < (*right)->commit_ts ? -1 : 1;
    return (int)(*left)->number - (int)(*right)->number;
}

const char *serial_check(const struct serial_txn **txns, size_t count,
                         const struct serial_txn **ret_culprit) {
    struct timeline timeline = {memory_zalloc((count + 1) * sizeof(struct state)), 1};
    const char *rule = NULL;
    qsort(txns, count, sizeof(const struct serial_txn *), compare_commits);
    for (size_t i = 0; i < count && !rule; i++) {
        if (txns[i]->commit_ts > 0) rule = commit(&timeline, txns[i]);
        if (rule) *ret_culprit = txns[i];
    }
    for (size_t i = 0; i < count && !rule; i++) {
        rule = check_answers(&timeline, txns[i]);
        if (rule) *ret_culprit = txns[i];
    }
    memory_free(timeline.states);
    return rule;
}
