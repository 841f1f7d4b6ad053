/* Leases, holds and their writes on standard output. kv_main reports a failure to print. */
#include <inttypes.h>

#include "cmd/leases/ask.h"
#include "txn/refusal_name.h"

static cJSON *object_with_id(int64_t id) {
    struct buf text = {0};
    buf_printf(&text, "%016" PRIx64, (uint64_t)id);
    cJSON *object = json_object();
    json_add_text(object, "id", buf_text(&text));
    buf_done(&text);
    return object;
}

static void add_state(cJSON *object, const struct kv_lease_answer *answer) {
    json_add_text(object, "state", kv_hold_state_name(answer->state));
    if (answer->steps_skipped) json_add_bool(object, "steps_skipped", true);
}

static void warn_of_skipped_steps(const struct lease_asker *asker) {
    if (asker->answer->steps_skipped && !kv_session_options(asker->session)->json)
        common_complain_text(
            asker->name,
            "steps skipped: one of them was refused, so the amounts have returned without any");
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
        if (asker->answer->state != LEASE_HOLD_UNTOLD) add_state(object, asker->answer);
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
    warn_of_skipped_steps(asker);
    if (kv_print_take(asker->session, &out)) return CMD_OK;
    common_complain_text(asker->name, "done for id %016" PRIx64 ", but that could not be printed",
                         (uint64_t)asker->answer->lease.id);
    return CMD_UNKNOWN; /* CMD_FAILED would say "refused" */
}

void lease_print_lost_hold(struct lease_asker *asker) {
    cJSON *object = object_with_id(asker->answer->lease.id);
    json_add_text(object, "outcome", "refused");
    json_add_text(object, "refusal", txn_refusal_name(TXN_REFUSED_HOLD_ENDED));
    json_add_bool(object, "replayed", true);
    add_state(object, asker->answer);
    kv_print_json_take(asker->session, object);
}

static cJSON *lease_json(struct lease_asker *asker, const struct kv_lease *lease) {
    cJSON *object = object_with_id(lease->id);
    json_add_u64(object, "ttl_ms", lease->ttl_ms);
    json_add_u64(object, "left_ms", lease->left_ms);
    if (lease->refusal[0]) json_add_text(object, "refusal", lease->refusal);
    if (lease->refused_key.len > 0)
        json_add_bytes(object, "refused_key", lease->refused_key,
                       kv_session_options(asker->session)->hex);
    cJSON *adds = lease->give_back_count > 0 ? json_add_array(object, "give_back") : NULL;
    for (size_t i = 0; i < lease->give_back_count; i++) {
        cJSON *add = json_add_object(adds, NULL);
        json_add_bytes(add, "key", lease->give_back[i].key,
                       kv_session_options(asker->session)->hex);
        kv_add_amount_json(add, "delta", lease->give_back[i].delta);
        if (lease->give_back[i].give_back_if_exists) json_add_bool(add, "if_exists", true);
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
        kv_append_key(&out, lease->give_back[i].key, kv_key_form(options));
        buf_printf(&out, " ");
        kv_append_delta(&out, lease->give_back[i].delta);
        if (lease->give_back[i].give_back_if_exists) buf_printf(&out, " if it exists");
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
    kv_add_amount_json(object, "delta", step->delta);
    if (step->minimum != txn_add_least(step)) kv_add_amount_json(object, "min", step->minimum);
    if (step->maximum != txn_add_most(step)) kv_add_amount_json(object, "max", step->maximum);
    if (step->wide) json_add_bool(object, "wide", true);
    if (step->must_exist) json_add_bool(object, "must_exist", true);
    if (step->journal) json_add_bytes(object, "note", step->value, hex);
}

static void add_steps(cJSON *object, const char *name, struct lease_steps steps, bool hex) {
    cJSON *array = steps.count > 0 ? json_add_array(object, name) : NULL;
    for (uint32_t i = 0; i < steps.count; i++)
        add_step(json_add_object(array, NULL), &steps.ops[i], hex);
}

static void append_bound(struct buf *out, const char *name, txn_amount bound, txn_amount none) {
    if (bound == none) return;
    buf_printf(out, " %s ", name);
    txn_amount_append(out, bound);
}

static void append_add(struct buf *out, const struct txn_op *add, bool hex) {
    kv_append_delta(out, add->delta);
    append_bound(out, "min", add->minimum, txn_add_least(add));
    append_bound(out, "max", add->maximum, txn_add_most(add));
    buf_printf(out, "%s%s", add->wide ? " wide" : "", add->must_exist ? " must-exist" : "");
    if (!add->journal) return;
    buf_printf(out, "%s", add->value.len > 0 ? " note " : " journal");
    kv_append_word(out, add->value, hex);
}

static void append_steps(struct buf *out, const char *end, struct lease_steps steps,
                         struct key_form form) {
    for (uint32_t i = 0; i < steps.count; i++) {
        const struct txn_op *step = &steps.ops[i];
        const struct txn_op_traits *traits = txn_op_traits(step->kind);
        buf_printf(out, "on %s: %s ", end, traits->name);
        kv_append_key(out, step->key, form);
        if (traits->operand == TXN_OPERAND_VALUE) {
            buf_printf(out, " ");
            kv_append_word(out, step->value, form.hex);
        } else if (traits->operand == TXN_OPERAND_DELTA) {
            buf_printf(out, " ");
            append_add(out, step, form.hex);
        }
        buf_printf(out, "\n");
    }
}

int lease_print_hold(struct lease_asker *asker) {
    const struct kv_options *options = kv_session_options(asker->session);
    const struct kv_lease *hold = &asker->answer->lease;
    const char *state = kv_hold_state_name(asker->answer->state);
    const struct lease_steps on_confirm = {(uint32_t)hold->step_count, hold->steps};
    bool has_timer = hold->ttl_ms > 0;
    if (!state) {
        common_complain_text(asker->name,
                             "the hold's state is newer than this program; upgrade it");
        return CMD_FAILED;
    }
    if (options->json) {
        cJSON *object = has_timer ? lease_json(asker, hold) : object_with_id(hold->id);
        add_state(object, asker->answer);
        add_steps(object, "on_confirm", on_confirm, options->hex);
        add_steps(object, "on_release", hold->on_release, options->hex);
        add_steps(object, "on_lapse", hold->on_lapse, options->hex);
        kv_print_json_take(asker->session, object);
        return CMD_OK;
    }
    struct buf head = {0};
    struct buf steps = {0};
    buf_printf(&head, "%s\n", state);
    (void)kv_print_take(asker->session, &head); /* kv_main tells */
    if (has_timer) lease_print(asker, hold);
    append_steps(&steps, "confirm", on_confirm, kv_key_form(options));
    append_steps(&steps, "release", hold->on_release, kv_key_form(options));
    append_steps(&steps, "lapse", hold->on_lapse, kv_key_form(options));
    if (steps.len > 0) (void)kv_print_take(asker->session, &steps); /* likewise */
    warn_of_skipped_steps(asker);
    return CMD_OK;
}

int lease_print_list(struct lease_asker *asker, struct lease_question question) {
    bool others_left_out = false, is_empty = true;
    do {
        int exit_code = lease_ask(asker, question);
        if (exit_code != CMD_OK) return exit_code;
        for (size_t i = 0; i < asker->answer->list_count; i++)
            lease_print(asker, &asker->answer->list[i]);
        is_empty &= asker->answer->list_count == 0;
        others_left_out |= asker->answer->others_left_out;
        question.id = asker->answer->resume_id;
    } while (asker->answer->more && question.id != 0);
    if (others_left_out)
        common_complain_text(asker->name,
                             "other users have holds%s, which are left out; listing them needs "
                             "`admin` on the whole cluster",
                             question.key.len > 0 ? " on this key" : "");
    else if (is_empty && question.key.len > 0)
        common_complain_text(asker->name, "no hold gives back to this key or has a step on it; "
                                          "--key takes a whole key, not a prefix");
    return CMD_OK;
}
