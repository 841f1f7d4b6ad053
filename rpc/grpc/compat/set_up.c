/* What each version of the core needs before its first use. */
#include <grpc/support/log.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/log.h"
#include "rpc/grpc/compat/compat.h"
#include "rpc/grpc/compat/core_features.h"
#include "rpc/grpc/compat/program.h"

bool rpc_core_moves_handshakes(void) {
    return CORE_IS_AFTER_1_51;
}

/* ---- the environment ---- */

// NOLINTBEGIN(concurrency-mt-unsafe): no other thread runs yet (program.h).

/* False: the user has set it. */
static bool set_default(const char *name, const char *value) {
    if (getenv(name)) return false;
    if (setenv(name, value, 0) != 0) fatal("out of memory");
    return true;
}

void rpc_core_prepare_program(void) {
    if (!CORE_IS_AFTER_1_51) return;
    /* Even at the level ERROR, a stranger could fill the log, and block a loop in writing it. */
    bool set_verbosity = !CORE_HAS_LOG_FUNCTION && set_default("GRPC_VERBOSITY", "NONE");
    /* A core that lacks these switches ignores them. */
    bool set_experiments =
        set_default("GRPC_EXPERIMENTS", "-event_engine_client,-event_engine_listener");
    /* The core reads all its variables here, once. Programs that we start must not inherit them. */
    gpr_log_verbosity_init();
    if (set_verbosity) ASSERT(unsetenv("GRPC_VERBOSITY") == 0);
    if (set_experiments) ASSERT(unsetenv("GRPC_EXPERIMENTS") == 0);
}

// NOLINTEND(concurrency-mt-unsafe)

/* ---- the first use ---- */

#if CORE_HAS_LOG_FUNCTION

static _Atomic(rpc_handshake_failure_fn *) note_failure;

/* Other cores link rpc/replaced_functions/ssl_do_handshake.c instead. */
void rpc_core_report_failed_handshakes(rpc_handshake_failure_fn *note) {
    atomic_store(&note_failure, note);
}

/* The core's complaints repeat what calls and the server report with more context. */
static void log_from_core(gpr_log_func_args *args) {
    const struct slice failure = SLICE_LITERAL("Handshake failed with fatal error ");
    rpc_handshake_failure_fn *note = atomic_load(&note_failure);
    if (note && slice_has_prefix(slice_from_text(args->message), failure))
        note(args->message + failure.len);
    log_debug("grpc", "file=%s line=%d message=\"%s\"", args->file, args->line, args->message);
}

#endif

/* Debian builds Abseil, and with it the core, with a search for deadlocks at every lock: 6% of a
 * unary call. There is no C name for the switch; where the C++ one is missing, nothing is lost but
 * time. */
enum { ABSL_ON_DEADLOCK_CYCLE_IGNORE = 0 };
void absl_set_mutex_deadlock_detection_mode(int mode) __asm__(
    "_ZN4absl7debian329SetMutexDeadlockDetectionModeENS0_15OnDeadlockCycleE") __attribute__((weak));

static void set_up(void) {
#if CORE_HAS_LOG_FUNCTION
    gpr_set_log_function(log_from_core);
#endif
    if (absl_set_mutex_deadlock_detection_mode)
        absl_set_mutex_deadlock_detection_mode(ABSL_ON_DEADLOCK_CYCLE_IGNORE);
}

void rpc_core_init(void) {
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    ASSERT(pthread_once(&once, set_up) == 0);
    grpc_init();
}
