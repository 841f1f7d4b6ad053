#include <criterion/criterion.h>

#include "server/identity/member_identity.h"
#include "tests/memory_engine/memory_engine.h"

/* A directory that cannot be read must not pass for a fresh one, which may found a cluster. */
Test(member_identity, a_failed_read_stops_the_start) {
    bool failed = true;
    for (uint64_t countdown = 0; failed; countdown++) {
        struct storage_engine *engine = memory_engine_new();
        struct member_identity identity;
        struct buf error = {0};
        memory_engine_fail(engine, MEMORY_ENGINE_READ, countdown, STATUS_IO);
        enum status status =
            member_identity_start(engine, SECURITY_PAST_PLAINTEXT, &error, &identity);
        failed = memory_engine_failed(engine);
        cr_assert_eq(status, failed ? STATUS_IO : STATUS_OK);
        cr_assert_eq(error.len > 0, failed);
        buf_done(&error);
        storage_close(engine);
    }
}
