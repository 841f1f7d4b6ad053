/* The file is text, for a person and for other tools:
 *
 *   flotilla-ledger 1 <run, 16 hex digits> <limit> <entries>
 *   <n> <issuer number> <amount> <state>
 *   ... */
#include "bench/ledger.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/memory.h"
#include "base/resources/whole_file.h"
#include "bench/limits.h"

static const char *const state_names[LEDGER_STATE_COUNT] = {"pending", "acked", "refused",
                                                            "not-done", "unknown"};

_Static_assert(sizeof(struct ledger_entry) == 12, "the ledger's memory bound counts on this");

void ledger_init(struct ledger *ledger, uint64_t run, int64_t limit) {
    *ledger = (struct ledger){.run = run, .limit = limit, .hottest_limit = limit};
}

void ledger_done(struct ledger *ledger) {
    memory_free(ledger->entries);
    *ledger = (struct ledger){0};
}

uint64_t ledger_add(struct ledger *ledger, uint32_t issuer, uint32_t amount) {
    ASSERT_CMP(ledger->count, <, BENCH_LEDGER_ENTRIES_MAX);
    MEMORY_RESERVE(ledger->entries, ledger->cap, ledger->count + 1);
    ledger->entries[ledger->count] =
        (struct ledger_entry){.issuer = issuer, .amount = amount, .state = LEDGER_PENDING};
    ledger->state_counts[LEDGER_PENDING]++;
    return ledger->count++;
}

void ledger_decide(struct ledger *ledger, uint64_t n, enum ledger_state state) {
    ASSERT_CMP(n, <, ledger->count);
    ASSERT_CMP(ledger->entries[n].state, ==, LEDGER_PENDING);
    ASSERT(state > LEDGER_PENDING && state < LEDGER_STATE_COUNT);
    ledger->entries[n].state = (uint8_t)state;
    ledger->state_counts[LEDGER_PENDING]--;
    ledger->state_counts[state]++;
}

int64_t ledger_delta(const struct ledger *ledger, uint64_t n) {
    int64_t amount = ledger->entries[n].amount;
    return ledger->transfers && n % 2 == 0 ? -amount : amount;
}

const char *ledger_state_name(enum ledger_state state) {
    ASSERT(state < LEDGER_STATE_COUNT);
    return state_names[state];
}

static enum status file_error(struct buf *error, const char *doing, const char *path) {
    enum status status = errno == ENOSPC ? STATUS_NO_SPACE : STATUS_IO;
    buf_printf(error, "cannot %s the file of outcomes %s: %s", doing, path, strerror(errno));
    return status;
}

/* A failure sticks in the stream. */
static void print_ledger(const struct ledger *ledger, FILE *file) {
    const char *kind = ledger->transfers ? " transfers" : ledger->pairs ? " pairs" : "";
    fprintf(file, "flotilla-ledger 1 %016" PRIx64 " %" PRId64 " %zu%s\n", ledger->run,
            ledger->limit, ledger->count, kind);
    for (size_t n = 0; n < ledger->count; n++) {
        const struct ledger_entry *entry = &ledger->entries[n];
        fprintf(file, "%zu %" PRIu32 " %" PRIu32 " %s\n", n, entry->issuer, entry->amount,
                state_names[entry->state]);
    }
}

enum status ledger_save(const struct ledger *ledger, const char *path, struct buf *error) {
    struct whole_file file = {0};
    enum status status = whole_file_open(&file, path, WHOLE_FILE_SHARED, error);
    if (status == STATUS_OK) {
        print_ledger(ledger, file.stream);
        status = whole_file_commit(&file, error);
    }
    whole_file_done(&file);
    return status;
}

static bool parse_state(const char *text, enum ledger_state *ret_state) {
    for (unsigned i = 0; i < LEDGER_STATE_COUNT; i++) {
        if (strcmp(text, state_names[i]) == 0) {
            *ret_state = (enum ledger_state)i;
            return true;
        }
    }
    return false;
}

static enum status read_entries(struct ledger *ledger, FILE *file, size_t count, const char *path,
                                struct buf *error) {
    char line[128], state_text[16];
    for (size_t n = 0; n < count; n++) {
        size_t written_n;
        uint32_t issuer, amount;
        enum ledger_state state;
        if (!fgets(line, sizeof(line), file) ||
            sscanf(line, "%zu %" SCNu32 " %" SCNu32 " %15s", &written_n, &issuer, &amount,
                   state_text) != 4 ||
            written_n != n || !parse_state(state_text, &state)) {
            buf_printf(error, "%s: line %zu is not outcome %zu; is the file truncated?", path,
                       n + 2, n);
            return STATUS_CORRUPTION;
        }
        (void)ledger_add(ledger, issuer, amount); /* it is n: just checked */
        if (state != LEDGER_PENDING) ledger_decide(ledger, n, state);
    }
    return STATUS_OK;
}

enum status ledger_load(struct ledger *ledger, const char *path, struct buf *error) {
    ASSERT_CMP(ledger->count, ==, 0);
    FILE *file = fopen(path, "re");
    if (!file) return file_error(error, "open", path);
    enum status status = STATUS_OK;
    char line[128];
    size_t count;
    if (!fgets(line, sizeof(line), file) ||
        sscanf(line, "flotilla-ledger 1 %" SCNx64 " %" SCNd64 " %zu", &ledger->run, &ledger->limit,
               &count) != 3 ||
        count > BENCH_LEDGER_ENTRIES_MAX) {
        buf_printf(error,
                   "%s: line 1 is not the header of a file of outcomes (flotilla-ledger 1 ...)",
                   path);
        status = STATUS_CORRUPTION;
    } else {
        ledger->hottest_limit = ledger->limit;
        ledger->transfers = strstr(line, " transfers") != NULL;
        ledger->pairs = ledger->transfers || strstr(line, " pairs") != NULL;
        status = read_entries(ledger, file, count, path, error);
    }
    (void)fclose(file); /* only read from */
    return status;
}
