#include "layers/ledger/rows/marker.h"

#include <inttypes.h>

#include "base/assert.h"
#include "base/hex.h"
#include "storage/mvcc.h"

#define STAYS_PAUSED " paused"
#define TORN " torn"
#define RENEWED " renewed"

static const char *const names[] = {
    [LEDGER_MARKER_NONE] = "none",     [LEDGER_MARKER_PAUSING] = "pausing",
    [LEDGER_MARKER_PAUSED] = "paused", [LEDGER_MARKER_PREPARING] = "preparing",
    [LEDGER_MARKER_IMPORT] = "import", [LEDGER_MARKER_RESTORE] = "restore",
    [LEDGER_MARKER_REPAIR] = "repair", [LEDGER_MARKER_GO_BACK] = "go-back",
    [LEDGER_MARKER_DROP] = "drop",     [LEDGER_MARKER_UNKNOWN] = "unknown",
    [LEDGER_MARKER_LOAD] = "load",     [LEDGER_MARKER_DISCARD] = "discard"};

const char *ledger_marker_name(enum ledger_marker_kind kind) {
    return names[kind];
}

struct slice ledger_marker_encode(struct arena *arena, const struct ledger_marker *marker) {
    struct buf text = {0};
    ASSERT(marker->kind != LEDGER_MARKER_NONE);
    buf_printf(&text, "%s", names[marker->kind]);
    if (marker->source != 0 || marker->moment != 0)
        buf_printf(&text, " %016" PRIx64, marker->source);
    if (marker->moment != 0) buf_printf(&text, " %016" PRIx64, marker->moment);
    if (marker->stays_paused) buf_printf(&text, STAYS_PAUSED);
    if (marker->is_torn) buf_printf(&text, TORN);
    if (marker->is_renewed) buf_printf(&text, RENEWED);
    const struct slice value = arena_copy(arena, slice_from_buf(&text));
    buf_done(&text);
    return value;
}

static bool take_text(struct slice *rest, const char *text) {
    const struct slice wanted = slice_from_text(text);
    if (!slice_has_prefix(*rest, wanted)) return false;
    *rest = slice_make(rest->data + wanted.len, rest->len - wanted.len);
    return true;
}

/* 0: no number follows. */
static uint64_t take_number(struct slice *rest) {
    uint64_t number = 0;
    if (rest->len <= HEX_ID_DIGITS || rest->data[0] != ' ') return 0;
    const struct slice digits = slice_make(rest->data + 1, HEX_ID_DIGITS);
    if (!hex_is_lower_case(digits) || !hex_parse_id(digits, &number)) return 0;
    *rest = slice_make(rest->data + HEX_ID_DIGITS + 1, rest->len - HEX_ID_DIGITS - 1);
    return number;
}

struct ledger_marker ledger_marker_decode(struct slice value) {
    struct ledger_marker marker = {.kind = LEDGER_MARKER_PAUSING};
    while (marker.kind < LEDGER_MARKER_UNKNOWN && !take_text(&value, names[marker.kind]))
        marker.kind++;
    marker.source = take_number(&value);
    marker.moment = take_number(&value);
    marker.stays_paused = take_text(&value, STAYS_PAUSED);
    marker.is_torn = take_text(&value, TORN);
    marker.is_renewed = take_text(&value, RENEWED);
    if (marker.kind != LEDGER_MARKER_UNKNOWN && value.len == 0) return marker;
    return (struct ledger_marker){.kind = LEDGER_MARKER_UNKNOWN};
}

bool ledger_marker_is_abandoned(const struct ledger_marker *marker, uint64_t version,
                                uint64_t now_ts) {
    if (marker->kind == LEDGER_MARKER_PAUSED) return false;
    if (!marker->is_renewed && marker->kind != LEDGER_MARKER_LOAD) return false;
    return now_ts >> MVCC_TS_COUNTER_BITS >
           (version >> MVCC_TS_COUNTER_BITS) + LEDGER_MARKER_ABANDONED_AFTER_MS;
}

static void explain_tear(struct buf *out, struct slice ledger, enum ledger_marker_kind kind) {
    const int len = (int)ledger.len;
    const char *name = (const char *)ledger.data;
    buf_printf(out, "was torn by an unsafe recovery, and ");
    if (kind == LEDGER_MARKER_PAUSING)
        buf_printf(out, "is only partly paused; finish that with `flotilla ledger pause %.*s`", len,
                   name);
    else
        buf_printf(out, "is paused");
    buf_printf(out,
               ". Repair it from a backup with `flotilla restore --prefix " ACCESS_LEDGER_PREFIX
               "%.*s/ --missing-only`, or open it with `flotilla ledger resume %.*s "
               "--accept-damage`, after which a lost id can pay again",
               len, name, len, name);
}

static void explain_giving_up(struct buf *out, struct slice ledger) {
    buf_printf(out,
               ". If that source is gone, `flotilla ledger drop %.*s` deletes the half copy, which "
               "has booked nothing; then copy again",
               (int)ledger.len, (const char *)ledger.data);
}

static void explain_drop(struct buf *out, struct slice ledger) {
    buf_printf(out,
               "was dropped, and its name is closed so that no old id pays again; `flotilla "
               "ledger resume %.*s` says how to undo the drop, or to use the name again",
               (int)ledger.len, (const char *)ledger.data);
}

void ledger_marker_explain(struct buf *out, struct slice ledger,
                           const struct ledger_marker *marker) {
    const int len = (int)ledger.len;
    const char *name = (const char *)ledger.data;
    ASSERT(marker->kind != LEDGER_MARKER_NONE);
    buf_printf(out, "the ledger %.*s ", len, name);
    if (marker->is_torn && ledger_marker_leaves_whole(marker->kind)) {
        explain_tear(out, ledger, marker->kind);
        return;
    }
    if (ledger_marker_is_dropped(marker)) {
        explain_drop(out, ledger);
        return;
    }
    switch (marker->kind) {
    case LEDGER_MARKER_PAUSING:
        buf_printf(out, "is partly paused; repeating its pause or drop finishes that, and");
        break;
    case LEDGER_MARKER_PAUSED:
        buf_printf(out, "is paused; if its books are sound,");
        break;
    case LEDGER_MARKER_PREPARING:
        buf_printf(out, "is paused while a repair or a discard is prepared; if that has stopped,");
        break;
    case LEDGER_MARKER_IMPORT:
        buf_printf(out, "is half copied; if its import has stopped, import the same file again");
        explain_giving_up(out, ledger);
        break;
    case LEDGER_MARKER_LOAD:
        buf_printf(out,
                   "is half loaded, and has nothing but that import. If its `flotilla ledger "
                   "import` has stopped, repeat it with the same files, flags and user, or give it "
                   "up with `flotilla ledger discard %.*s`",
                   len, name);
        break;
    case LEDGER_MARKER_RESTORE:
    case LEDGER_MARKER_REPAIR:
        buf_printf(out, "is half %s; if its restore has stopped, repeat that with --missing-only",
                   marker->kind == LEDGER_MARKER_REPAIR ? "repaired" : "copied");
        if (marker->moment > 0) buf_printf(out, " --at %" PRIu64, marker->moment);
        if (marker->kind == LEDGER_MARKER_RESTORE && marker->source != 0)
            explain_giving_up(out, ledger);
        else
            buf_printf(out, ". Another sound moment finishes it too");
        break;
    case LEDGER_MARKER_GO_BACK:
        buf_printf(out,
                   "is half repaired; if its go-back has stopped, repeat that with --to %" PRIu64,
                   marker->moment);
        buf_printf(out, ". Another sound moment, or a restore, finishes it too");
        break;
    case LEDGER_MARKER_DISCARD:
        buf_printf(out,
                   "has a half-discarded import; if that has stopped, `flotilla ledger discard "
                   "%.*s` deletes the rest",
                   len, name);
        break;
    case LEDGER_MARKER_DROP:
        buf_printf(out, "is half dropped; `flotilla ledger drop %.*s --yes` deletes the rest", len,
                   name);
        if (marker->moment > 0)
            buf_printf(out,
                       ". To undo the drop, run `flotilla ledger go-back %.*s --to %" PRIu64
                       " --save DIRECTORY`, or restore that moment with --missing-only",
                       len, name, marker->moment);
        break;
    default:
        buf_printf(out, "is closed by a raw write or a later release; if its books are sound,");
    }
    if (ledger_marker_leaves_whole(marker->kind) || marker->kind == LEDGER_MARKER_UNKNOWN)
        buf_printf(out, " `flotilla ledger resume %.*s` opens it", len, name);
}
