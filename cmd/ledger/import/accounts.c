/* Looks up, opens and seals the accounts of a file, many at a time. */
#include "base/containers/list.h"
#include "base/memory.h"
#include "cmd/cli/progress.h"
#include "cmd/ledger/import/job.h"

#define CALLS_MAX 256U
/* A page of the ledger's accounts costs about as much as looking up so many singly. */
#define LOOK_UPS_PER_PAGE 200U

/* One call for each account that needs it. */
struct round {
    struct import_job *job;
    const char *verb;
    /* False: the account needs none. */
    bool (*ask)(const struct round *round, const struct import_account *account,
                struct ledger_request *ret_request);
    /* False: the reply is a failure. */
    bool (*take)(struct import_job *job, struct import_account *account,
                 const struct ledger_reply *reply);
    struct slice listed_up_to; /* no account up to this id needs a look-up */
    uint32_t open;
    bool has_answer;
    int exit_code;
};

struct call {
    struct round *round;
    struct import_account *account;
};

static void on_reply(void *ctx, const struct ledger_reply *reply) {
    struct call *call = ctx;
    struct round *round = call->round;
    if (!round->take(round->job, call->account, reply))
        import_job_note_failure(round->job, reply, &round->exit_code);
    round->open--;
    round->has_answer = true;
    memory_free(call);
}

static int run_round(struct round *round) {
    struct import_job *job = round->job;
    struct progress progress;
    size_t next = 0;
    progress_init(&progress, round->verb);
    progress.noun = "account";
    progress.total_parts = job->account_count;
    for (;;) {
        while (next < job->account_count && round->open < CALLS_MAX && round->exit_code == CMD_OK) {
            struct import_account *account = job->accounts[next++];
            struct ledger_request request;
            if (!round->ask(round, account, &request)) continue;
            struct call *call = MEMORY_NEW(struct call);
            *call = (struct call){round, account};
            request.id = account->node.key;
            round->open++;
            progress.rows++;
            import_job_submit(job, request, on_reply, call);
        }
        if (round->open == 0) break;
        round->has_answer = false;
        import_job_wait(job, &round->has_answer);
        progress.parts = next;
        progress_show(&progress);
    }
    progress_erase(&progress);
    return round->exit_code;
}

/* ---- looking up ---- */

static void note_existing(struct import_account *account, const struct ledger_account *found) {
    account->exists = true;
    account->terms = found->terms;
    account->posted = found->balances.available + found->balances.held;
    account->had_money = account->posted != 0;
    account->turnover = account->posted < 0 ? -account->posted : account->posted;
}

static bool ask_to_look_up(const struct round *round, const struct import_account *account,
                           struct ledger_request *ret_request) {
    *ret_request = (struct ledger_request){.op = LEDGER_GET_ACCOUNT};
    return slice_compare(account->node.key, round->listed_up_to) > 0;
}

static bool take_look_up(struct import_job *job, struct import_account *account,
                         const struct ledger_reply *reply) {
    if (reply->result != LEDGER_DONE && reply->result != LEDGER_NOT_FOUND) return false;
    job->session->has_connected = true;
    if (reply->result == LEDGER_DONE) note_existing(account, reply->accounts);
    return true;
}

/* Lists the ledger's accounts for as long as that can be cheaper. True: it has seen them all. */
static bool list_accounts(struct round *round) {
    struct import_job *job = round->job;
    struct arena *arena = &job->session->arena;
    struct ledger_request request = {.op = LEDGER_LIST_ACCOUNTS, .limit = LEDGER_PAGE_MAX};
    for (size_t pages = job->account_count / LOOK_UPS_PER_PAGE; pages > 0; pages--) {
        const struct ledger_reply *reply = ledger_ask(job->session, request);
        if (reply->result != LEDGER_DONE) {
            import_job_note_failure(job, reply, &round->exit_code);
            return false;
        }
        for (uint32_t i = 0; i < reply->account_count; i++) {
            const struct ledger_account *found = &reply->accounts[i];
            struct bytesmap_node *node = bytesmap_get(&job->accounts_by_id, found->id);
            if (node) note_existing(CONTAINER_OF(node, struct import_account, node), found);
            if (i + 1 == reply->account_count) round->listed_up_to = arena_copy(arena, found->id);
        }
        if (reply->cursor.len == 0) return true;
        request.cursor = arena_copy(arena, reply->cursor);
    }
    return false;
}

static void complete_new_terms(const struct import_job *job, struct ledger_terms *terms) {
    if (!terms->currency[0] && job->currency.len > 0)
        memcpy(terms->currency, job->currency.data, job->currency.len);
    const struct slice currency = slice_from_text(terms->currency);
    const bool is_named = job->decimals >= 0 && slice_equal(currency, job->currency);
    terms->decimals = is_named ? (uint8_t)job->decimals : ledger_usual_decimals(currency);
}

int import_look_up_accounts(struct import_job *job) {
    struct round round = {job, "looked up", ask_to_look_up, take_look_up};
    /* A half loaded ledger answers no call, and had no accounts before. */
    const int exit_code =
        job->stopped_load > 0 || list_accounts(&round) ? CMD_OK : run_round(&round);
    for (size_t i = 0; i < job->account_count; i++)
        if (!job->accounts[i]->exists) complete_new_terms(job, &job->accounts[i]->terms);
    return exit_code;
}

int import_look_up_accounts_again(struct import_job *job) {
    struct {
        struct ledger_terms terms;
        bool exists;
    } *assumed = memory_alloc((job->account_count + 1) * sizeof(*assumed));
    for (size_t i = 0; i < job->account_count; i++) {
        assumed[i].terms = job->accounts[i]->terms;
        assumed[i].exists = job->accounts[i]->exists;
        job->accounts[i]->exists = false;
        job->accounts[i]->posted = job->accounts[i]->turnover = 0;
    }
    int exit_code = import_look_up_accounts(job);
    for (size_t i = 0; i < job->account_count && exit_code == CMD_OK; i++) {
        const struct import_account *account = job->accounts[i];
        const bool is_gone = assumed[i].exists && !account->exists;
        if (!is_gone && ledger_same_currency(&assumed[i].terms, &account->terms)) continue;
        common_complain_text(job->session->command,
                             "another command has %s account %.*s meanwhile, %s",
                             is_gone ? "deleted" : "opened", IMPORT_TEXT(account->node.key),
                             is_gone ? "so nothing was written; run this one again"
                                     : "with another currency or other decimals");
        exit_code = CMD_FAILED;
    }
    memory_free(assumed);
    return exit_code;
}

/* ---- opening ---- */

static bool ask_to_open(const struct round *round, const struct import_account *account,
                        struct ledger_request *ret_request) {
    *ret_request =
        (struct ledger_request){.op = LEDGER_OPEN_ACCOUNT, .change.terms = account->terms};
    return !account->exists;
}

static bool take_opening(struct import_job *job, struct import_account *account,
                         const struct ledger_reply *reply) {
    job->opened += reply->result == LEDGER_DONE;
    return reply->result == LEDGER_DONE;
}

int import_open_accounts(struct import_job *job) {
    return run_round(&(struct round){job, "opened", ask_to_open, take_opening});
}

/* ---- sealing ---- */

static bool ask_to_seal(const struct round *round, const struct import_account *account,
                        struct ledger_request *ret_request) {
    *ret_request = (struct ledger_request){
        .op = LEDGER_UPDATE_ACCOUNT, .change = {.seals = true, .forced = round->job->forces_seal}};
    return account->terms.state == LEDGER_IMPORTING;
}

static bool take_seal(struct import_job *job, struct import_account *account,
                      const struct ledger_reply *reply) {
    if (reply->result != LEDGER_DONE) return false;
    account->terms.state = LEDGER_OPEN;
    job->sealed++;
    return true;
}

/* Those of other files may still await history, and a seal is for good, so they are only named. */
static int find_unsealed(struct import_job *job) {
    struct ledger_request request = {.op = LEDGER_LIST_ACCOUNTS, .limit = LEDGER_PAGE_MAX};
    struct arena *arena = &job->session->arena;
    int exit_code = CMD_OK;
    do {
        const struct ledger_reply *reply = ledger_ask(job->session, request);
        if (reply->result != LEDGER_DONE) {
            import_job_note_failure(job, reply, &exit_code);
            break;
        }
        for (uint32_t i = 0; i < reply->account_count; i++) {
            if (reply->accounts[i].terms.state != LEDGER_IMPORTING) continue;
            if (job->unsealed < IMPORT_ACCOUNTS_SHOWN_MAX)
                job->unsealed_ids[job->unsealed] = arena_copy(arena, reply->accounts[i].id);
            job->unsealed++;
        }
        request.cursor = arena_copy(arena, reply->cursor);
    } while (request.cursor.len > 0);
    return exit_code;
}

int import_seal_accounts(struct import_job *job, bool forced) {
    job->forces_seal = forced;
    const int exit_code = run_round(&(struct round){job, "sealed", ask_to_seal, take_seal});
    return exit_code == CMD_OK ? find_unsealed(job) : exit_code;
}
