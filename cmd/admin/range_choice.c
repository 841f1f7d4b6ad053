/* Placement's map may be a heartbeat old, and a script that has just split at a key must not move
 * the other half. So the range's leader confirms that it has the key. If that leader does not
 * answer, placement's word stands: commands must reach a range that is in trouble. */
#include "cmd/admin/range_choice.h"

#include "cmd/admin/admin.h"

#define DESCRIBE_US 2000000U
#define PAUSE_US 50000U
#define SEARCH_US 10000000U

struct search {
    struct admin_asker *asker;
    struct router_runtime *runtime;
    struct slice key;
    uint64_t range_id; /* that placement has named */
    bool is_answered, is_outdated;
};

bool admin_range_read_key(const char *command, const struct admin_range_choice *choice,
                          struct buf *key) {
    if (choice->key[0] && choice->id != 0) {
        common_complain_text(command, "give --range or --key, not both");
        return false;
    }
    return key_form_read(choice->form, command, "--key", choice->key, key);
}

/* INVALID: there is no such range any more. */
static void described(void *ctx, const struct router_reply *reply) {
    struct search *search = ctx;
    search->is_answered = true;
    if (reply->code == ROUTER_OK && reply->replicas)
        search->is_outdated = !range_descriptor_contains(reply->replicas->descriptor, search->key);
    else
        search->is_outdated = reply->code == ROUTER_INVALID;
}

static void describe(void *ctx) {
    struct search *search = ctx;
    const uint64_t now_us = rpc_loop_now_us(search->asker->loop);
    const struct router_request request = {
        .op = ROUTER_DESCRIBE, .range_id = search->range_id, .deadline_us = now_us + DESCRIBE_US};
    router_submit(router_runtime_router(search->runtime), &request, now_us, described, search);
}

/* False: the asker's text says why. */
static bool find(struct search *search) {
    struct admin_asker *asker = search->asker;
    const struct placement_admin_request page = {.what = PLACEMENT_ADMIN_RANGES,
                                                 .start = search->key};
    const uint64_t deadline_us = rpc_loop_now_us(asker->loop) + SEARCH_US;
    do {
        if (!admin_ask(asker, &page)) return false;
        search->range_id = admin_number(admin_first(asker->json, "ranges"), "id");
        if (search->range_id != 0) {
            search->is_answered = false;
            rpc_loop_call(asker->loop, describe, search);
            rpc_loop_wait(asker->loop, &search->is_answered);
            if (!search->is_outdated) return true;
        }
        rpc_loop_pause(asker->loop, PAUSE_US);
    } while (rpc_loop_now_us(asker->loop) < deadline_us);
    buf_assign(&asker->text, SLICE_LITERAL("placement does not know which range has this key: "
                                           "check `flotilla admin ranges`, and try again"));
    return false;
}

int admin_range_find(struct admin_asker *asker, const char *placement, struct slice key,
                     uint64_t *ret_id) {
    struct search search = {.asker = asker, .key = key};
    buf_clear(&asker->text);
    const bool is_found = admin_router_new(asker->loop, placement, NULL, DESCRIBE_US, &asker->text,
                                           &search.runtime) == STATUS_OK &&
                          find(&search);
    router_runtime_free(search.runtime);
    if (!is_found) {
        common_complain(asker->command, &asker->text);
        return CMD_FAILED;
    }
    *ret_id = search.range_id;
    return CMD_OK;
}

int admin_range_missing(const char *command) {
    common_complain_text(command, "--range is required, or --key with a key of the range; "
                                  "`flotilla admin ranges` lists them");
    return CMD_USAGE;
}

int admin_range_choose(struct admin_asker *asker, const char *placement,
                       struct admin_range_choice *choice) {
    if (!choice->key[0]) return choice->id != 0 ? CMD_OK : admin_range_missing(asker->command);
    struct buf key = {0};
    int exit_code = CMD_USAGE;
    if (admin_range_read_key(asker->command, choice, &key))
        exit_code = admin_range_find(asker, placement, slice_from_buf(&key), &choice->id);
    buf_done(&key);
    return exit_code;
}
