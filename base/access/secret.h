/* Memory for private keys, passwords and tokens: pages of their own, which core files leave out
 * (MADV_DONTDUMP) and which are wiped when they are freed. Each secret takes at least a page.
 *
 * Threads: none of this is shared; guard it yourself. */
#ifndef FLOTILLA_BASE_SECRET_H
#define FLOTILLA_BASE_SECRET_H

#include "base/slice.h"
#include "base/status.h"

#define SECRET_FILE_BYTES_MAX 65536u

/* A zeroed one is empty and valid. */
struct secret {
    uint8_t *data; /* owned; made with a NUL after its bytes, so it can be used as text */
    size_t len;    /* bytes in use; the owner may lower it */
    size_t cap;    /* bytes mapped */
};

struct secret secret_make(size_t len); /* of zeroes */
struct secret secret_from_slice(struct slice bytes);
void secret_done(struct secret *secret);

static inline struct slice slice_from_secret(const struct secret *secret) {
    return slice_make(secret->data, secret->len);
}

/* Reads a file or a pipe without another copy. NOT_FOUND, IO, TOO_LARGE; INVALID: its mode gives
 * others than its owner access; only a file of root's may be readable by its group. UNAVAILABLE:
 * the failure may pass by itself. Each with a sentence. */
enum status secret_read_file(const char *path, struct buf *error,
                             struct secret *ret_secret) MUST_CHECK;

/* gRPC and OpenSSL copy keys into ordinary memory. After this the process leaves no core file at
 * all, and only root may attach a debugger to it. */
void secret_forbid_core_dumps(void);

#endif
