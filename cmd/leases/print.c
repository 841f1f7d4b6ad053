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
    const struct router_once_reply *told = &asker->answer->once;
    struct router_once once;
    struct buf out = {0};
    if (kv_session_options(asker->session)->json) {
        cJSON *object = object_with_id(asker->answer->lease.id);
        json_add_text(object, "outcome", "done");
        if (write) json_add_u64(object, "version", write->commit_ts);
        if (write) json_add_bool(object, "replayed", write->replayed);
        if (write && kv_once(asker->session, &once)) kv_add_result_json(object, told);
        if (asker->answer->state != LEASE_HOLD_UNTOLD)
            json_add_text(object, "state", kv_hold_state_name(asker->answer->state));
        json_print_take(&out, object);
        buf_append_byte(&out, '\n');
    } else if (id_alone) {
        buf_printf(&out, "%016" PRIx64 "\n", (uint64_t)asker->answer->lease.id);
    } else if (write) {
        kv_append_result(&out, told);
        buf_printf(&out, "done%s: version %" PRIu64 "\n", kv_decided_by(write->replayed, told),
                   write->commit_ts);
    } else {
        buf_printf(&out, "done\n");
    }
    if (kv_print_take(asker->session, &out)) return CMD_OK;
    common_complain_text(asker->name, "done for id %016" PRIx64 ", but that could not be printed",
                         (uint64_t)asker->answer->lease.id);
    return CMD_UNKNOWN; /* CMD_FAILED would say "refused" */
}

static cJSON *lease_json(struct lease_asker *asker, const struct kv_lease *lease) {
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
    return object;
}

void lease_print(struct lease_asker *asker, const struct kv_lease *lease) {
    const struct kv_options *options = kv_session_options(asker->session);
    if (options->json) {
        cJSON *object = lease_json(asker, lease);
        if (asker->answer->state == LEASE_HOLD_OPEN) /* it was extended */
            json_add_text(object, "state", kv_hold_state_name(LEASE_HOLD_OPEN));
        kv_print_json_take(asker->session, object);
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

static void add_step(cJSON *object, const struct txn_op *step, bool hex) {
    const struct txn_op_traits *traits = txn_op_traits(step->kind);
    json_add_text(object, "operation", traits->name);
    json_add_bytes(object, "key", step->key, hex);
    if (traits->operand == TXN_OPERAND_VALUE) json_add_bytes(object, "value", step->value, hex);
    if (traits->operand != TXN_OPERAND_DELTA) return;
    json_add_i64(object, "delta", step->delta);
    if (step->minimum != INT64_MIN) json_add_i64(object, "min", step->minimum);
    if (step->maximum != INT64_MAX) json_add_i64(object, "max", step->maximum);
}

static void append_step(struct buf *out, const struct txn_op *step, bool hex) {
    const struct txn_op_traits *traits = txn_op_traits(step->kind);
    buf_printf(out, "on confirm: %s ", traits->name);
    kv_append_word(out, step->key, hex);
    if (traits->operand == TXN_OPERAND_VALUE) {
        buf_printf(out, " ");
        kv_append_word(out, step->value, hex);
    } else if (traits->operand == TXN_OPERAND_DELTA) {
        buf_printf(out, " %+" PRId64, step->delta);
        if (step->minimum != INT64_MIN) buf_printf(out, " min %" PRId64, step->minimum);
        if (step->maximum != INT64_MAX) buf_printf(out, " max %" PRId64, step->maximum);
    }
    buf_printf(out, "\n");
}

int lease_print_hold(struct lease_asker *asker) {
    const struct kv_options *options = kv_session_options(asker->session);
    const struct kv_lease *hold = &asker->answer->lease;
    const char *state = kv_hold_state_name(asker->answer->state);
    bool has_timer = hold->ttl_ms > 0;
    if (!state) {
        common_complain_text(asker->name,
                             "the hold's state is newer than this program; upgrade it");
        return CMD_FAILED;
    }
    if (options->json) {
        cJSON *object = has_timer ? lease_json(asker, hold) : object_with_id(hold->id);
        json_add_text(object, "state", state);
        cJSON *steps = hold->step_count > 0 ? json_add_array(object, "on_confirm") : NULL;
        for (size_t i = 0; i < hold->step_count; i++)
            add_step(json_add_object(steps, NULL), &hold->steps[i], options->hex);
        kv_print_json_take(asker->session, object);
        return CMD_OK;
    }
    struct buf head = {0};
    struct buf steps = {0};
    buf_printf(&head, "%s\n", state);
    (void)kv_print_take(asker->session, &head); /* kv_main tells */
    if (has_timer) lease_print(asker, hold);
    for (size_t i = 0; i < hold->step_count; i++)
        append_step(&steps, &hold->steps[i], options->hex);
    if (hold->step_count > 0) (void)kv_print_take(asker->session, &steps); /* likewise */
    return CMD_OK;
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
