/* How late a span is, for the cluster's status.
 *
 * A timer that waits in a heap shows that by its time. One that has been taken gets a new time with
 * each retry, and has no room for the first. So it joins the open one of two *cohorts*, and stays
 * until it has ended or was renewed. When the closed cohort is empty, the two change places. Every
 * member of the closed cohort has been due since it was closed. */
#include "leases/reaper/span.h"

#include "base/assert.h"
#include "base/numbers.h"

void lease_span_note_due(struct lease_span *span, struct lease_entry *entry) {
    if (entry->is_due) return;
    entry->is_due = true;
    entry->cohort = span->lateness.open;
    span->lateness.members[entry->cohort]++;
}

void lease_span_note_not_due(struct lease_span *span, struct lease_entry *entry) {
    if (!entry->is_due) return;
    ASSERT_CMP(span->lateness.members[entry->cohort], >, 0);
    entry->is_due = false;
    span->lateness.members[entry->cohort]--;
}

void lease_span_add_overdue(struct lease_span *span, struct range_overdue *overdue) {
    struct lease_lateness *lateness = &span->lateness;
    uint64_t now = lease_span_now_us(span);
    if (lateness->members[!lateness->open] == 0) {
        lateness->open = !lateness->open;
        lateness->closed_us = now;
    }
    if (lateness->refused == 0 || lateness->none_refused_us == 0) lateness->none_refused_us = now;
    uint64_t due_us = lateness->closed_us;
    for (uint32_t i = 0; i < LEASE_QUEUES; i++) {
        const struct heap_node *first = heap_min(&span->queues[i]);
        if (first) due_us = min_u64(due_us, first->key);
    }
    overdue->expiry_ms = max_u64(overdue->expiry_ms, (now - due_us) / 1000);
    overdue->refused_holds_ms =
        max_u64(overdue->refused_holds_ms, (now - lateness->none_refused_us) / 1000);
}
