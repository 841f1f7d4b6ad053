/* Leases, holds and their writes on standard output. kv_main reports a failure to print. */
#include <inttypes.h>

#include "cmd/leases/ask.h"

static cJSON *object_with_id(int64_t id) {
    struct buf text = {0};
    buf_printf(&text, "%016" PRIx64, (uint64_t)id);
    cJSON *object = json_object();
    json_add_text(object, "id", buf_text(&text));
    buf_done(&text);
    return object;
}

int lease_print_write(struct lease_asker *asker, bool id_alone) {
    const struct txn_outcome *write = asker->answer->outcome;
    struct buf out = {0};
    if (kv_session_options(asker->session)->json) {
        cJSON *object = object_with_id(asker->answer->lease.id);
        json_add_text(object, "outcome", "done");
        if (write) json_add_u64(object, "version", write->commit_ts);
        if (write) json_add_bool(object, "replayed", write->replayed);
        json_print_take(&out, object);
        buf_append_byte(&out, '\n');
    } else if (id_alone) {
        buf_printf(&out, "%016" PRIx64 "\n", (uint64_t)asker->answer->lease.id);
    } else if (write) {
        buf_printf(&out, "done%s: version %" PRIu64 "\n",
                   write->replayed ? " by an earlier attempt" : "", write->commit_ts);
    } else {
        buf_printf(&out, "done\n");
    }
    if (kv_print_take(asker->session, &out)) return CMD_OK;
    common_complain_text(asker->name, "done for id %016" PRIx64 ", but that could not be printed",
                         (uint64_t)asker->answer->lease.id);
    return CMD_UNKNOWN; /* CMD_FAILED would say "refused" */
}

static void print_json(struct lease_asker *asker, const struct kv_lease *lease) {
    cJSON *object = object_with_id(lease->id);
    json_add_u64(object, "ttl_ms", lease->ttl_ms);
    json_add_u64(object, "left_ms", lease->left_ms);
    if (lease->refusal[0]) json_add_text(object, "refusal", lease->refusal);
    cJSON *adds = lease->give_back_count > 0 ? json_add_array(object, "give_back") : NULL;
    for (size_t i = 0; i < lease->give_back_count; i++) {
        cJSON *add = json_add_object(adds, NULL);
        json_add_bytes(add, "key", lease->give_back[i].key,
                       kv_session_options(asker->session)->hex);
        json_add_i64(add, "delta", lease->give_back[i].delta);
    }
    kv_print_json_take(asker->session, object);
}

void lease_print(struct lease_asker *asker, const struct kv_lease *lease) {
    const struct kv_options *options = kv_session_options(asker->session);
    if (options->json) {
        print_json(asker, lease);
        return;
    }
    struct buf out = {0};
    buf_printf(&out, "%016" PRIx64 "\t%.1fs of %.1fs left", (uint64_t)lease->id,
               (double)lease->left_ms / 1000, (double)lease->ttl_ms / 1000);
    for (size_t i = 0; i < lease->give_back_count; i++) {
        buf_printf(&out, "\t");
        kv_append_word(&out, lease->give_back[i].key, options->hex);
        buf_printf(&out, " %+" PRId64, lease->give_back[i].delta);
    }
    buf_printf(&out, "%s%s\n", lease->refusal[0] ? "\trefused: " : "", lease->refusal);
    (void)kv_print_take(asker->session, &out); /* kv_main tells */
}

int lease_print_list(struct lease_asker *asker, enum lease_op op) {
    struct lease_question question = {.op = op};
    do {
        int exit_code = lease_ask(asker, question);
        if (exit_code != CMD_OK) return exit_code;
        for (size_t i = 0; i < asker->answer->list_count; i++) {
            lease_print(asker, &asker->answer->list[i]);
            question.id = asker->answer->list[i].id;
        }
    } while (asker->answer->more && asker->answer->list_count > 0);
    return CMD_OK;
}
