/* The core's parser makes each incoming call with grpc_chttp2_parsing_accept_stream, and skips the
 * call's frames if that returns NULL. Each call ends in grpc_transport_destroy_stream. Both get the
 * connection's transport, which outlives its calls. No layout of the core's structs is assumed. */
#include "rpc/grpc/compat/call_count.h"

#include "rpc/grpc/compat/core_features.h"

#if CORE_IS_AFTER_1_51

void rpc_core_bound_calls(uint64_t share_bytes) {}
void rpc_core_count_established(int change) {}

#else

#include <dlfcn.h>
#include <stdatomic.h>

#include "base/mutex.h"
#include "base/numbers.h"
#include "base/resources/reached.h"
#include "rpc/grpc/server/call_bound.h"

/* A cancelled call takes about 20 KiB, and the allocator keeps freed ones for each thread. */
#define SHARE_BYTES_PER_CALL 65536U
#define CALLS_MIN 1024U

#define HTTP2_REFUSED_STREAM 7U /* RFC 9113, 7 */
#define WRITE_FOR_RST_STREAM 8U /* a grpc_chttp2_initiate_write_reason */

typedef void *accept_fn(void *transport, uint32_t stream_id);
typedef void destroy_fn(void *transport, void *stream, void *closure);

/* The core stops reading from a peer that leaves 10,000 such frames unread. */
void core_queue_reset(void *transport, uint32_t stream_id, uint32_t code, void *stats) __asm__(
    "_Z40grpc_chttp2_add_rst_stream_to_next_writeP21grpc_chttp2_transportjj"
    "P28grpc_transport_one_way_stats");
void core_begin_write(void *transport, unsigned reason) __asm__(
    "_Z26grpc_chttp2_initiate_writeP21grpc_chttp2_transport33grpc_chttp2_initiate_write_reason");

/* Global, because the core passes no context. Its own functions are found before main(). */
static accept_fn *core_accept;
static destroy_fn *core_destroy;
static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER; /* of `bound` */
static struct rpc_call_bound bound;
static _Atomic uint64_t calls_max = UINT32_MAX; /* besides the established streams */
static _Atomic int64_t established;

/* ---- getting between the core and its functions ---- */

#if CORE_IS_PATCHED

/* The linker cannot wrap a function that is optimized together with its caller. */
extern accept_fn *grpc_accept_stream_hook;
extern destroy_fn *grpc_destroy_stream_hook;
accept_fn rpc_core_accept_stream;
destroy_fn rpc_core_destroy_stream;

__attribute__((constructor)) static void find_core(void) {
    core_accept = grpc_accept_stream_hook;
    core_destroy = grpc_destroy_stream_hook;
    grpc_accept_stream_hook = rpc_core_accept_stream;
    grpc_destroy_stream_hook = rpc_core_destroy_stream;
}

#elif CORE_IS_WRAPPED

accept_fn wrapped_accept __asm__("__real_" CORE_ACCEPT_STREAM);
destroy_fn wrapped_destroy __asm__("__real_" CORE_DESTROY_STREAM);
accept_fn rpc_core_accept_stream __asm__("__wrap_" CORE_ACCEPT_STREAM);
destroy_fn rpc_core_destroy_stream __asm__("__wrap_" CORE_DESTROY_STREAM);

__attribute__((constructor)) static void find_core(void) {
    core_accept = wrapped_accept;
    core_destroy = wrapped_destroy;
}

#else

accept_fn rpc_core_accept_stream __asm__(CORE_ACCEPT_STREAM);
destroy_fn rpc_core_destroy_stream __asm__(CORE_DESTROY_STREAM);

__attribute__((constructor)) static void find_core(void) {
    core_accept = (accept_fn *)dlsym(RTLD_NEXT, CORE_ACCEPT_STREAM);
    core_destroy = (destroy_fn *)dlsym(RTLD_NEXT, CORE_DESTROY_STREAM);
    ASSERT(core_accept && core_destroy);
}

#endif

/* ---- counting ---- */

void rpc_core_bound_calls(uint64_t share_bytes) {
    atomic_store(&calls_max, max_u64(share_bytes / SHARE_BYTES_PER_CALL, CALLS_MIN));
}

void rpc_core_count_established(int change) {
    const int64_t count = atomic_fetch_add(&established, change) + change;
    ASSERT_CMP(count, >=, 0);
}

static bool take(const void *transport) {
    mutex_lock(&mutex);
    bound.ordinary_max = atomic_load(&calls_max) + (uint64_t)atomic_load(&established);
    const bool has_place = rpc_call_bound_take(&bound, (uintptr_t)transport);
    mutex_unlock(&mutex);
    return has_place;
}

static void release(const void *transport) {
    mutex_lock(&mutex);
    rpc_call_bound_release(&bound, (uintptr_t)transport);
    mutex_unlock(&mutex);
}

__attribute__((used)) void *rpc_core_accept_stream(void *transport, uint32_t stream_id) {
    if (!take(transport)) {
        limit_reached(LIMIT_CALLS);
        core_queue_reset(transport, stream_id, HTTP2_REFUSED_STREAM, NULL);
        core_begin_write(transport, WRITE_FOR_RST_STREAM);
        return NULL;
    }
    void *stream = core_accept(transport, stream_id);
    if (!stream) release(transport);
    return stream;
}

__attribute__((used)) void rpc_core_destroy_stream(void *transport, void *stream, void *closure) {
    release(transport);
    core_destroy(transport, stream, closure);
}

#endif
