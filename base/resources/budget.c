#include "base/resources/budget.h"

#include "base/assert.h"
#include "base/numbers.h"

#define MIB (UINT64_C(1) << 20)
/* A restart replays what the write buffers held, and a large memtable is slow to search. Larger
 * ones would also need more free disk than a node reserves by default. */
#define WRITE_BUFFER_BYTES_MAX (32 * MIB)
#define DATA_PER_WRITE_BUFFER 4096u
#define WRITE_BUFFER_BYTES_FOR_MUCH_DATA (128 * MIB)
/* A small budget makes fewer workers, not workers with useless queues. */
#define WORKER_QUEUE_BYTES_MIN (64 * MIB)
#define WORKER_QUEUE_BYTES_MAX (320 * MIB)
#define WORKER_COUNTER_CACHE_BYTES_MAX (1024 * MIB)
#define BLOCK_CACHE_KEPT_SHARE 4u /* for indexes, filters and the rows in use */
#define KEY_FILTER_BYTES_MAX (1024 * MIB)
#define ANSWER_BYTES_MAX (256 * MIB)
/* All workers write to one log, which more of them do not make faster. */
#define WORKERS_MAX 16u
#define COMPACTION_THREADS_MAX 8u
#define LOOP_THREADS_MAX 16u

static uint32_t threads(uint64_t wanted, uint32_t most) {
    return (uint32_t)max_u64(1, min_u64(wanted, most));
}

static uint64_t whole_mib(uint64_t bytes) {
    return bytes / MIB * MIB;
}

static void divide_node(struct budget *budget) {
    uint64_t eighth = whole_mib(budget->memory_bytes / 8);
    budget->workers =
        threads(min_u64(budget->processors / 2, eighth / WORKER_QUEUE_BYTES_MIN), WORKERS_MAX);
    budget->compaction_threads = threads(budget->processors / 4, COMPACTION_THREADS_MAX);
    budget->loop_threads = threads(budget->processors / 4, LOOP_THREADS_MAX);

    budget->client_bytes = 2 * eighth;
    budget->queue_bytes = min_u64(eighth, budget->workers * WORKER_QUEUE_BYTES_MAX);
    budget->write_buffer_bytes =
        min_u64(eighth / BUDGET_WRITE_BUFFER_COPIES, WRITE_BUFFER_BYTES_MAX);
    budget->counter_cache_bytes = min_u64(eighth, budget->workers * WORKER_COUNTER_CACHE_BYTES_MAX);
    budget->key_filter_bytes = min_u64(whole_mib(eighth / 16), KEY_FILTER_BYTES_MAX);
    uint64_t taken = budget->client_bytes + budget->queue_bytes + budget->counter_cache_bytes +
                     budget->key_filter_bytes +
                     BUDGET_WRITE_BUFFER_COPIES * budget->write_buffer_bytes;
    budget->block_cache_bytes = whole_mib(budget->memory_bytes - taken - eighth);
    budget->rest_bytes = budget->memory_bytes - taken - budget->block_cache_bytes;
}

void budget_fit_data(struct budget *budget, uint64_t data_bytes) {
    uint64_t most = min_u64(budget->memory_bytes / 8 / BUDGET_WRITE_BUFFER_COPIES,
                            WRITE_BUFFER_BYTES_FOR_MUCH_DATA);
    uint64_t bytes = whole_mib(min_u64(data_bytes / DATA_PER_WRITE_BUFFER, most));
    if (bytes <= budget->write_buffer_bytes) return;
    budget->block_cache_bytes -= BUDGET_WRITE_BUFFER_COPIES * (bytes - budget->write_buffer_bytes);
    budget->write_buffer_bytes = bytes;
}

uint64_t budget_loan_bytes(const struct budget *budget) {
    return budget->block_cache_bytes - budget->block_cache_bytes / BLOCK_CACHE_KEPT_SHARE;
}

static void divide_router(struct budget *budget) {
    budget->loop_threads = threads(budget->processors / 2, LOOP_THREADS_MAX);
    budget->client_bytes = whole_mib(budget->memory_bytes / 4 * 3);
    budget->rest_bytes = budget->memory_bytes - budget->client_bytes;
}

uint64_t budget_default_bytes(const struct machine *machine) {
    uint64_t bytes = whole_mib(min_u64(machine->physical_bytes / 4, machine->limit_bytes / 2));
    return min_u64(max_u64(bytes, BUDGET_BYTES_MIN), BUDGET_BYTES_MAX);
}

struct budget budget_divide(enum budget_role role, const struct machine *machine,
                            uint64_t memory_bytes) {
    struct budget budget = {
        .memory_bytes = memory_bytes > 0 ? memory_bytes : budget_default_bytes(machine),
        .processors = machine->processors,
    };
    ASSERT(budget.memory_bytes >= BUDGET_BYTES_MIN && budget.memory_bytes <= BUDGET_BYTES_MAX);
    uint64_t spare_bytes =
        machine->limit_bytes - min_u64(machine->limit_bytes, budget.memory_bytes);
    budget.answer_bytes_max = min_u64(whole_mib(spare_bytes / 2), ANSWER_BYTES_MAX);
    if (role == BUDGET_NODE)
        divide_node(&budget);
    else
        divide_router(&budget);
    return budget;
}
