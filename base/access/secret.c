#include "base/access/secret.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/access/file_advice.h"
#include "base/assert.h"

struct secret secret_make(size_t len) {
    size_t cap = len + 1;
    void *data = mmap(NULL, cap, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (data == MAP_FAILED || madvise(data, cap, MADV_DONTDUMP) != 0)
        fatal("no memory for a secret: %s", strerror(errno));
    return (struct secret){.data = data, .len = len, .cap = cap};
}

struct secret secret_from_slice(struct slice bytes) {
    struct secret secret = secret_make(bytes.len);
    if (bytes.len > 0) memcpy(secret.data, bytes.data, bytes.len);
    return secret;
}

void secret_done(struct secret *secret) {
    if (!secret->data) return;
    explicit_bzero(secret->data, secret->cap);
    ASSERT(munmap(secret->data, secret->cap) == 0);
    *secret = (struct secret){0};
}

void secret_forbid_core_dumps(void) {
    ASSERT(prctl(PR_SET_DUMPABLE, 0L, 0L, 0L, 0L) == 0);
}

static void advise(const char *path, struct buf *error) {
    buf_printf(error, " (a Kubernetes secret needs defaultMode 0440 and an fsGroup)");
    file_advice_append(error, path, FILE_ADVICE_SECRET);
}

static enum status unreadable(const char *path, struct buf *error) {
    int cause = errno;
    buf_printf(error, "cannot read %s: %s", path, strerror(cause));
    if (cause == EACCES) advise(path, error);
    if (file_failure_may_pass(cause)) return STATUS_UNAVAILABLE;
    return cause == ENOENT ? STATUS_NOT_FOUND : STATUS_IO;
}

/* Root hands a secret to a service by letting the service's group read it. */
static bool is_private(const struct stat *found) {
    mode_t allowed = found->st_uid == 0 ? S_IRGRP : 0;
    return !S_ISREG(found->st_mode) || !(found->st_mode & (S_IRWXG | S_IRWXO) & ~allowed);
}

static enum status read_private(int fd, const char *path, struct buf *error,
                                struct secret *secret) {
    struct stat found;
    if (fstat(fd, &found) != 0) return unreadable(path, error);
    if (!is_private(&found)) {
        buf_printf(error, "%s has mode %04o, so it is open to other users", path,
                   found.st_mode & ALLPERMS);
        advise(path, error);
        return STATUS_INVALID;
    }
    for (secret->len = 0; secret->len < secret->cap;) {
        ssize_t len = read(fd, secret->data + secret->len, secret->cap - secret->len);
        if (len == 0) return STATUS_OK;
        if (len < 0 && errno != EINTR) return unreadable(path, error);
        if (len > 0) secret->len += (size_t)len;
    }
    buf_printf(error, "%s has more than %u bytes; is it the right file?", path,
               SECRET_FILE_BYTES_MAX);
    return STATUS_TOO_LARGE;
}

/* Windows PowerShell's `>` writes UTF-16. Keys and credentials are ASCII, so they can be narrowed
 * in place; iconv would leave copies in ordinary memory. */
static enum status narrow_utf16(const char *path, struct buf *error, struct secret *secret) {
    const struct slice text = slice_from_secret(secret);
    const bool big_endian = slice_has_prefix(text, SLICE_LITERAL("\xfe\xff"));
    if (!big_endian && !slice_has_prefix(text, SLICE_LITERAL("\xff\xfe"))) return STATUS_OK;
    secret->len = 0;
    for (size_t i = 2; i < text.len; i += 2) {
        const size_t low = i + big_endian, high = i + !big_endian;
        if (i + 1 == text.len || text.data[high] != 0 || text.data[low] == 0 ||
            text.data[low] > 127) {
            buf_printf(error, "%s is UTF-16; save it as UTF-8", path);
            return STATUS_INVALID;
        }
        secret->data[secret->len++] = text.data[low];
    }
    secret->data[secret->len] = 0;
    return STATUS_OK;
}

enum status secret_read_file(const char *path, struct buf *error, struct secret *ret_secret) {
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) return unreadable(path, error);
    struct secret secret = secret_make(SECRET_FILE_BYTES_MAX);
    enum status status = read_private(fd, path, error, &secret);
    (void)close(fd); /* only read from */
    if (status == STATUS_OK) status = narrow_utf16(path, error, &secret);
    if (status == STATUS_OK)
        *ret_secret = secret;
    else
        secret_done(&secret);
    return status;
}
