/* Every version's words for a failure lead to the same verdict. The texts are those that gRPC 1.51,
 * 1.71 and 1.83 give for servers that are silent, hang up, speak HTTP/1 or reset a stream. */
#include <criterion/criterion.h>

#include "rpc/grpc/compat/compat.h"
#include "rpc/grpc/core.h"
#include "rpc/grpc/trailers.h"
#include "rpc/grpc/unreachable.h"

#define FAILED "failed to connect to all addresses; last error: UNAVAILABLE: ipv4:127.0.0.1:1: "
#define COUNT(array) (sizeof(array) / sizeof((array)[0]))

static const struct {
    const char *older, *newer;
} pairs[] = {
    {FAILED "Handshake read failed", FAILED "Endpoint closing"},
    {FAILED "Handshake read failed", FAILED "Handshake read failed (Endpoint closing)"},
    {FAILED "Socket closed", FAILED "Handshake read failed (Socket closed)"},
    {FAILED "recvmsg:Connection reset by peer",
     FAILED "Handshake read failed (recvmsg:Connection reset by peer (104))"},
    {FAILED "recvmsg:Connection reset by peer",
     FAILED "Handshake read failed (recvmsg:Connection reset by peer)"},
    {FAILED "Failed to connect to remote host: Connection refused",
     FAILED "Failed to connect to remote host: connect: Connection refused (111)"},
    {FAILED "Trying to connect an http1.x server",
     FAILED "Trying to connect an http1.x server (HTTP status 400)"},
    {"DNS resolution failed for a:1: Could not contact DNS servers",
     "errors resolving a:1: [field:hostname lookup error:address lookup failed for a:1: Could not "
     "contact DNS servers]"},
    {"Deadline Exceeded", "Stream removed (Deadline Exceeded)"},
    {"Socket closed", "Stream removed (Socket closed)"},
    {"Received RST_STREAM with error code 2",
     "Stream removed (RST_STREAM (Received RST_STREAM with error code 2))"},
};

/* What the caller of a client is told. */
static void explain(const char *from_core, struct buf *out) {
    grpc_status_code code = GRPC_STATUS_UNAVAILABLE;
    grpc_slice text = grpc_slice_from_copied_string(from_core);
    rpc_trailers_settle(&code, &text, &(grpc_metadata_array){0});
    const struct slice settled = rpc_slice_view(&text);
    if (rpc_is_unreachable(settled))
        rpc_explain_unreachable(out, (struct rpc_dialled){"a:1", "a node"}, settled);
    else
        buf_append(out, settled);
    grpc_slice_unref(text);
}

Test(rpc_core_words, all_versions_are_explained_alike) {
    for (size_t i = 0; i < COUNT(pairs); i++) {
        struct buf older = {0};
        struct buf newer = {0};
        cr_expect_not(rpc_core_reword(slice_from_text(pairs[i].older), &older));
        explain(pairs[i].older, &older);
        explain(pairs[i].newer, &newer);
        cr_expect(slice_equal(slice_from_buf(&newer), slice_from_buf(&older)), "%s",
                  pairs[i].newer);
        buf_done(&older);
        buf_done(&newer);
    }
}

/* A proxy can send any text. */
Test(rpc_core_words, a_text_that_is_cut_anywhere_is_reworded_or_left_alone) {
    for (size_t i = 0; i < COUNT(pairs); i++) {
        for (size_t len = 0; len <= strlen(pairs[i].newer); len++) {
            struct buf out = {0};
            bool reworded = rpc_core_reword(slice_make(pairs[i].newer, len), &out);
            cr_assert_eq(reworded, out.len > 0);
            buf_done(&out);
        }
    }
}
