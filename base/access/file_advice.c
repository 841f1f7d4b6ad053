#include "base/access/file_advice.h"

#include <errno.h>
#include <sys/stat.h>
#include <unistd.h>

/* Appends " PATH", so that a shell takes it as one word and a command not as an option. */
static void append_path(struct buf *out, const char *path) {
    static const char plain[] =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789/._-+:@,";
    const char *quote = path[strspn(path, plain)] ? "'" : "";
    buf_printf(out, " %s%s", quote, path[0] == '-' ? "./" : "");
    for (; *path; path++) {
        if (*path == '\'')
            buf_printf(out, "'\\''");
        else
            buf_printf(out, "%c", *path);
    }
    buf_printf(out, "%s", quote);
}

static bool may_change(const struct stat *found) {
    return geteuid() == 0 || geteuid() == found->st_uid;
}

static void begin(struct buf *out, const struct stat *found) {
    buf_printf(out, "; %srun `", may_change(found) ? "" : "as root, ");
}

static void advise_secret(struct buf *out, const char *path, const struct stat *found) {
    if (may_change(found)) {
        buf_printf(out, "chmod 600");
    } else if (found->st_uid == 0) {
        buf_printf(out, "chgrp %u", (unsigned)getegid());
        append_path(out, path);
        buf_printf(out, " && chmod 640");
    } else {
        buf_printf(out, "chown %u", (unsigned)geteuid());
        append_path(out, path);
        buf_printf(out, " && chmod 600");
    }
    append_path(out, path);
}

static void advise_directory(struct buf *out, const char *path, const struct stat *found) {
    if (!may_change(found)) {
        buf_printf(out, "chown -R %u", (unsigned)geteuid());
        append_path(out, path);
        buf_printf(out, " && ");
    }
    buf_printf(out, "chmod 700");
    append_path(out, path);
}

/* The deepest directory above `path` that can be examined is the closed one, unless a link leads
 * out of it. Cuts `path` down to that directory. False: none was found. */
static bool find_closed_directory(char *path, struct stat *ret_found) {
    for (char *slash = strrchr(path, '/'); slash && slash > path; slash = strrchr(path, '/')) {
        *slash = 0;
        if (stat(path, ret_found) == 0) return eaccess(path, X_OK) != 0;
    }
    return false;
}

static void advise_way_in(struct buf *out, const char *path) {
    struct buf above = {0};
    struct stat found;
    buf_printf(&above, "%s", path);
    if (find_closed_directory((char *)above.data, &found)) {
        begin(out, &found);
        buf_printf(out, "chmod %c+x", may_change(&found) ? 'u' : 'a');
        append_path(out, (const char *)above.data);
        buf_printf(out, "`");
    } else {
        buf_printf(out, "; user %u must be able to enter every directory on the way to it",
                   (unsigned)geteuid());
    }
    buf_done(&above);
}

void file_advice_append(struct buf *out, const char *path, enum file_advice_goal goal) {
    struct stat found;
    if (stat(path, &found) != 0) {
        if (errno == EACCES) advise_way_in(out, path);
        return;
    }
    begin(out, &found);
    switch (goal) {
    case FILE_ADVICE_SECRET:
        advise_secret(out, path, &found);
        break;
    case FILE_ADVICE_PUBLIC:
        buf_printf(out, "chmod 644");
        append_path(out, path);
        break;
    case FILE_ADVICE_DIRECTORY:
        advise_directory(out, path, &found);
        break;
    }
    buf_printf(out, "`");
}

bool file_failure_may_pass(int cause) {
    static const int passing[] = {EIO,       ESTALE,       ETIMEDOUT,   ENOTCONN, ECONNABORTED,
                                  EHOSTDOWN, EHOSTUNREACH, ENETUNREACH, ENODEV,   ENOMEM,
                                  EMFILE,    ENFILE,       EAGAIN,      EINTR};
    for (size_t i = 0; i < sizeof(passing) / sizeof(passing[0]); i++)
        if (cause == passing[i]) return true;
    return false;
}
