/* Any bytes as a request to placement's Control, and as its reply: what is accepted is the one
 * spelling of its content. */
#include "base/assert.h"
#include "base/control/backup_note.h"
#include "base/control/control.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct slice bytes = slice_make(data, size);
    struct history_hold holds[HISTORY_HOLDS_MAX];
    struct control_request request;
    struct control_reply reply;
    struct buf again = {0};
    if (control_request_decode(bytes, &request) == STATUS_OK) {
        control_request_encode(&again, &request);
        ASSERT(slice_equal(slice_from_buf(&again), bytes));
    }
    if (control_reply_decode(bytes, holds, &reply) == STATUS_OK) {
        buf_clear(&again);
        control_reply_encode(&again, &reply);
        ASSERT(slice_equal(slice_from_buf(&again), bytes));
    }
    const struct backup_note note = backup_note_decode(bytes);
    buf_clear(&again);
    backup_note_encode(&again, &note);
    ASSERT(size < sizeof note.ts ? note.ts == 0 : slice_has_prefix(bytes, slice_from_buf(&again)));
    buf_done(&again);
    return 0;
}
