#include "range/audit_rules.h"

#include "base/prefix.h"
#include "range/permissions.h"
#include "txn/reserved.h"
#include "txn/status_probe.h"

static void record(const struct range_auditor *auditor, const struct access_row *rule,
                   const char *action, struct slice key) {
    struct buf detail = {0};
    buf_printf(&detail, "permitted: prefix=");
    buf_append(&detail, rule->item);
    auditor->record(auditor->ctx, &(struct audit_event){.kind = AUDIT_DATA,
                                                        .action = action,
                                                        .detail = slice_from_buf(&detail),
                                                        .key = key,
                                                        .succeeded = true});
    buf_done(&detail);
}

/* The rules ascend, so this finds the one with the longest prefix. NULL: none. */
static const struct access_row *rule_of(struct access_rows rules, struct slice key) {
    for (size_t i = rules.count; i-- > 0;)
        if (slice_has_prefix(key, rules.items[i].item)) return &rules.items[i];
    return NULL;
}

static bool audit_clear(const struct range_auditor *auditor, const struct txn_op *clear) {
    for (size_t i = 0; i < auditor->rules.count; i++) {
        const struct access_row *rule = &auditor->rules.items[i];
        if (range_span_overlaps_rule(clear->key, clear->value, rule) &&
            !range_audit_rule(auditor, rule, "clear", clear->key))
            return false;
    }
    return true;
}

bool range_audit_command(const struct range_auditor *auditor, const struct txn_command *command) {
    if (auditor->rules.count == 0 || txn_is_status_probe(command)) return true;
    bool has_room = false; /* asked once, so that no command is too large for the log */
    for (uint32_t i = 0; i < command->op_count; i++) {
        const struct txn_op *op = &command->ops[i];
        if (op->kind == TXN_OP_CLEAR && !audit_clear(auditor, op)) return false;
        if (op->kind == TXN_OP_CLEAR || range_op_appends(op) || txn_key_is_reserved(op->key))
            continue;
        if (op->is_bookkeeping && !range_protected_is_audited(auditor->protected_prefix, op))
            continue;
        const struct access_row *rule = rule_of(auditor->rules, op->key);
        if (!rule) continue;
        has_room = has_room || audit_has_room_for_data();
        if (!has_room) return false;
        record(auditor, rule,
               range_op_expires(op) && !txn_op_traits(op->kind)->computes
                   ? "put with lease"
                   : txn_op_traits(op->kind)->name,
               op->key);
    }
    return true;
}

bool range_audit_rule(const struct range_auditor *auditor, const struct access_row *rule,
                      const char *action, struct slice key) {
    if (!audit_has_room_for_data()) return false;
    record(auditor, rule, action, key);
    return true;
}

bool range_span_overlaps_rule(struct slice start, struct slice end, const struct access_row *rule) {
    return slice_has_prefix(start, rule->item) ||
           (slice_compare(start, rule->item) < 0 &&
            (end.len == 0 || slice_compare(rule->item, end) < 0));
}

/* A rule does not say whether it means a tuple. If it may, all of the tuple's keys are enough. */
bool range_span_covers_rule(struct slice start, struct slice end, const struct access_row *rule) {
    const struct slice prefix = rule->item;
    return slice_compare(start, prefix) <= 0 &&
           (end.len == 0 || (slice_compare(prefix, end) < 0 &&
                             !prefix_covers(prefix, prefix_is_tuple(prefix), end)));
}
