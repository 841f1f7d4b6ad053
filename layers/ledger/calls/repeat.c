#include "layers/ledger/calls/repeat.h"

#include <inttypes.h>

#include "layers/ledger/calls/call.h"
#include "layers/ledger/calls/validate.h"

/* It never advises a new id. A request that is delivered again often differs in a detail, and would
 * then be paid twice. */
static struct slice mismatch_text(struct arena *arena, const struct ledger_record *first,
                                  const char *difference) {
    struct buf text = {0};
    buf_printf(&text, "the id %.*s belongs to a %stransfer with %s, which was ",
               LEDGER_TEXT(first->id), first->kind == LEDGER_PENDING ? "pending " : "", difference);
    if (first->decline.cause == LEDGER_CAUSE_NONE) {
        buf_printf(&text, "done at version %" PRIu64 ". If this is the same payment, it is booked",
                   first->version);
    } else {
        const struct slice cause = ledger_decline_text(arena, &first->decline);
        buf_printf(&text, "declined (%.*s). Neither has moved anything", LEDGER_TEXT(cause));
    }
    const struct slice kept = arena_copy(arena, slice_from_buf(&text));
    buf_done(&text);
    return kept;
}

/* NULL: there is none. */
static const char *difference_of(const struct ledger_transfer *asked,
                                 const struct ledger_record *first) {
    uint8_t digest[LEDGER_DIGEST_BYTES];
    ledger_digest(asked, digest);
    if (memcmp(digest, first->digest, LEDGER_DIGEST_BYTES) != 0) return "other content";
    if (asked->time_ms > 0 && first->imported && first->moment_ms != asked->time_ms)
        return "another date";
    return NULL;
}

struct ledger_reply ledger_judge_repeat(struct arena *arena, const struct ledger_transfer *asked,
                                        const struct ledger_history *first) {
    const struct ledger_record *record = &first->record;
    const char *difference = difference_of(asked, record);
    struct ledger_reply reply = {LEDGER_DONE, .transfer_count = 1, .transfers = first};
    if (difference) {
        reply.result = LEDGER_MISMATCH;
        reply.text = mismatch_text(arena, record, difference);
        return reply;
    }
    reply.replayed = true;
    if (record->decline.cause == LEDGER_CAUSE_NONE) return reply;
    reply.result = LEDGER_DECLINED;
    reply.decline = record->decline;
    reply.text = ledger_decline_text(arena, &record->decline);
    return reply;
}
