#include "cmd/backup/give_backs.h"

#include <inttypes.h>

#include "base/memory.h"
#include "base/numbers.h"
#include "base/prefix.h"
#include "base/printable.h"
#include "leases/leases.h"

#define NAMED_MAX 100U
#define READ_KEYS_MAX 100U

struct give_back {
    int64_t hold;
    txn_amount delta;
    struct slice key;
    bool missing;
};

struct search {
    struct job *job;
    struct slice prefix;
    bool is_of_tuple;
    uint64_t after_ts;    /* earlier holds do no harm */
    uint64_t deadline_us; /* 0: the default of each request */
    bool answered, more;
    enum router_code code;
    struct buf failure;
    int64_t last_hold;
    struct give_back *found;
    size_t count, cap, read_count, missing_count;
    struct arena keys;
};

static uint64_t loop_now_us(void *ctx) {
    return rpc_loop_now_us(ctx);
}

static uint64_t tick(void *ctx, uint64_t now_us) {
    const struct search *search = ctx;
    return search->answered || search->job->signals > 0 ? JOB_DONE : UINT64_MAX;
}

static bool await_answer(struct search *search) {
    job_run(search->job, tick, search);
    search->answered = false;
    return search->code == ROUTER_OK && search->job->signals == 0;
}

static bool note_answer(struct search *search, enum router_code code, struct slice text) {
    search->answered = true;
    search->code = code;
    if (code != ROUTER_OK) buf_assign(&search->failure, text);
    return code == ROUTER_OK;
}

static void on_listed(void *ctx, const struct lease_reply *reply) {
    struct search *search = ctx;
    if (!note_answer(search, reply->code, reply->text)) return;
    search->more = reply->more;
    for (uint32_t i = 0; i < reply->count; i++) {
        const struct lease_info *hold = &reply->list[i];
        search->last_hold = hold->id;
        if (hold->renewed_ts <= search->after_ts) continue;
        for (uint32_t j = 0; j < hold->add_count; j++) {
            if (!prefix_covers(search->prefix, search->is_of_tuple, hold->adds[j].key)) continue;
            MEMORY_RESERVE(search->found, search->cap, search->count + 1);
            search->found[search->count++] = (struct give_back){
                hold->id, hold->adds[j].delta, arena_copy(&search->keys, hold->adds[j].key)};
        }
    }
}

static bool list_holds(struct search *search) {
    const struct lease_env env = {search->job->router, search->job->loop, loop_now_us};
    do {
        const struct lease_request list = {
            .op = LEASE_HOLD_LIST, .id = search->last_hold, .deadline_us = search->deadline_us};
        lease_submit(&env, &list, on_listed, search);
        if (!await_answer(search)) return false;
    } while (search->more);
    return true;
}

/* The answer may be for the first keys only. */
static void on_read(void *ctx, const struct router_reply *reply) {
    struct search *search = ctx;
    if (!note_answer(search, reply->code, reply->text)) return;
    for (uint32_t i = 0; i < reply->row_count; i++) {
        const bool missing = reply->rows[i].version == 0;
        search->found[search->read_count++].missing = missing;
        search->missing_count += missing;
    }
}

static void read_keys(struct search *search) {
    while (search->read_count < search->count) {
        struct slice keys[READ_KEYS_MAX];
        const struct router_request get = {
            .op = ROUTER_GET,
            .per_range = true,
            .deadline_us = search->deadline_us,
            .keys = keys,
            .key_count = (uint32_t)min_u64(search->count - search->read_count, READ_KEYS_MAX)};
        for (uint32_t i = 0; i < get.key_count; i++)
            keys[i] = search->found[search->read_count + i].key;
        router_submit_narrowed(search->job->router, &get, rpc_loop_now_us(search->job->loop),
                               on_read, search);
        if (!await_answer(search)) return;
    }
}

/* If keys are missing, only those are named. */
static void name_holds(const struct search *search) {
    size_t count = 0;
    for (size_t i = 0; i < search->count; i++) {
        const struct give_back *each = &search->found[i];
        if ((search->missing_count > 0 && !each->missing) || ++count > NAMED_MAX) continue;
        struct buf key = {0}, delta = {0};
        if (each->delta >= 0) buf_append_byte(&delta, '+');
        txn_amount_append(&delta, each->delta);
        printable_append(&key, each->key);
        common_complain_text(search->job->command,
                             "hold %016" PRIx64 " is open, and gives %s back to %s",
                             (uint64_t)each->hold, buf_text(&delta), buf_text(&key));
        buf_done(&delta);
        buf_done(&key);
    }
    if (count > NAMED_MAX)
        common_complain_text(search->job->command, "`flotilla hold list` shows %zu more",
                             count - NAMED_MAX);
}

static int refuse(const struct search *search) {
    buf_printf(&search->job->error,
               "the restored values may still include amounts that open holds have taken since, "
               "which would then count twice. Nothing was changed. Stop the clients of these keys, "
               "and restore when their holds have been released or have lapsed. To correct the "
               "keys yourself instead, run it again with --ignore-holds");
    return search->code == ROUTER_DENIED ? CMD_DENIED : CMD_FAILED;
}

static int conclude(struct search *search, const struct give_backs_restore *restore) {
    const bool missing_only = restore->missing_only;
    struct job *job = search->job;
    if (job->signals > 0) {
        job_close(job); /* while the callbacks still have their search */
        buf_printf(&job->error, "interrupted");
        return CMD_FAILED;
    }
    name_holds(search);
    if (search->code != ROUTER_OK) {
        common_complain_text(job->command, "cannot check for open holds: %s",
                             buf_text(&search->failure));
        if (missing_only) return search->code == ROUTER_DENIED ? CMD_DENIED : CMD_FAILED;
    } else if (search->missing_count > 0) {
        buf_printf(&job->error,
                   "these keys are missing, and their values in the backup may still include the "
                   "held amounts, which would then count twice. Nothing was changed. Put each of "
                   "them with the value that it should have before the give-back (a restore with "
                   "--into shows the backup's), and run this command again");
        return CMD_FAILED;
    }
    if (missing_only || (search->count == 0 && search->code == ROUTER_OK)) return CMD_OK;
    if (!restore->ignores_holds) return refuse(search);
    if (search->count > 0)
        common_complain_text(job->command, "an amount that was reserved after the restored moment "
                                           "will count twice; correct these keys afterwards");
    return CMD_OK;
}

int give_backs_check(struct job *job, const struct give_backs_restore *restore) {
    const bool missing_only = restore->missing_only;
    struct search search = {
        .job = job, .prefix = restore->prefix, .is_of_tuple = restore->is_of_tuple};
    if (!missing_only) search.after_ts = restore->moment_ts;
    if (missing_only) search.deadline_us = rpc_loop_now_us(job->loop) + job->patience_us;
    if (list_holds(&search) && missing_only) read_keys(&search);
    const int exit_code = conclude(&search, restore);
    memory_free(search.found);
    arena_done(&search.keys);
    buf_done(&search.failure);
    return exit_code;
}
