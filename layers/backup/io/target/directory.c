/* The helpers here return 0 or an errno. */
#include "layers/backup/io/target/directory.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <libgen.h>
#include <stdio.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "base/memory.h"
#include "base/prng.h"
#include "layers/backup/io/target/volume.h"

#define PARTIAL ".partial/"
/* An older partial file was left by a writer that died. If not, that writer tries again. */
#define PARTIAL_AGE_S_MAX 600
#define OPEN_FOLDER (O_RDONLY | O_DIRECTORY | O_CLOEXEC)
#define LOCKS_OUT_OWNER (-1) /* in place of an errno */

struct directory {
    struct backup_store store;
    struct buf path; /* with a NUL */
    mode_t file_mode, folder_mode;
    struct backup_volume *volume;
    enum backup_verb noted_verb; /* a writer knows its volume by what it wrote last */
};

static int sync_parent(int root, const char *name) {
    char *copy = memory_copy_text(name);
    const int fd = openat(root, dirname(copy), OPEN_FOLDER);
    const int failure = fd < 0 || fsync(fd) != 0 ? errno : 0;
    if (fd >= 0) close(fd);
    memory_free(copy);
    return failure;
}

/* Makes each folder of `name` that a slash follows. Inside the target, one that exists is synced
 * too, because the thread that made it may not have got that far. */
static int make_folders(int root, const char *name, mode_t mode) {
    char *path = memory_copy_text(name);
    int failure = 0;
    for (char *slash = strchr(path + 1, '/'); slash && !failure; slash = strchr(slash + 1, '/')) {
        *slash = '\0';
        const bool made = mkdirat(root, path, mode) == 0;
        if (!made && errno != EEXIST)
            failure = errno;
        else if (made || root != AT_FDCWD)
            failure = sync_parent(root, path);
        *slash = '/';
    }
    memory_free(path);
    return failure;
}

static int write_and_sync(int fd, struct slice bytes) {
    for (size_t at = 0; at < bytes.len;) {
        const ssize_t written = write(fd, bytes.data + at, bytes.len - at);
        if (written < 0 && errno != EINTR) return errno;
        if (written > 0) at += (size_t)written;
    }
    return fsync(fd) == 0 ? 0 : errno;
}

/* A private file of root's, among another user's files, would stop that user's agent. The new file
 * itself is asked, because a network file system may give root's files to somebody else. */
static int check_owner(int root, const char *name, int fd) {
    if (!strchr(name, '/')) return 0; /* the target's own directory may be anybody's */
    char *copy = memory_copy_text(name);
    struct stat file, folder;
    int failure = 0;
    if (fstat(fd, &file) != 0 || fstatat(root, dirname(copy), &folder, 0) != 0)
        failure = errno;
    else if (file.st_uid == 0 && folder.st_uid != 0 && !(file.st_mode & (S_IRGRP | S_IROTH)))
        failure = LOCKS_OUT_OWNER;
    memory_free(copy);
    return failure;
}

static int put_file(const struct directory *directory, int root,
                    const struct backup_request *request) {
    int failure = make_folders(root, request->name, directory->folder_mode);
    if (failure) return failure;
    /* A probe makes no folder, so a writer that is then refused leaves a mount point empty. */
    const bool in_folder = strchr(request->name, '/');
    if (in_folder && mkdirat(root, PARTIAL, directory->folder_mode) != 0 && errno != EEXIST)
        return errno;
    char partial[32];
    (void)snprintf(partial, sizeof(partial), "%s%016" PRIx64, in_folder ? PARTIAL : ".partial-",
                   prng_seed_from_system());
    const int fd =
        openat(root, partial, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, directory->file_mode);
    if (fd < 0) return errno == EEXIST ? EAGAIN : errno;
    failure = check_owner(root, request->name, fd);
    if (!failure) failure = write_and_sync(fd, request->bytes);
    if (close(fd) != 0 && !failure) failure = errno;
    if (!failure && linkat(root, partial, root, request->name, 0) != 0)
        failure = errno == EPERM ? EOPNOTSUPP : errno;
    (void)unlinkat(root, partial, 0); /* a later start removes what stays */
    if (failure && failure != EEXIST) return failure;
    /* A taken name may be that of our earlier attempt, which the caller will count as stored. */
    const int unsynced = sync_parent(root, request->name);
    return unsynced ? unsynced : failure;
}

static int read_extent(int fd, struct backup_extent extent, struct buf *out) {
    struct stat file;
    if (fstat(fd, &file) != 0) return errno;
    if (extent.offset >= (uint64_t)file.st_size) return 0;
    const uint64_t rest = (uint64_t)file.st_size - extent.offset;
    const size_t len = rest < extent.len ? rest : extent.len;
    buf_reserve(out, len);
    while (out->len < len) {
        const ssize_t got =
            pread(fd, out->data + out->len, len - out->len, (off_t)(extent.offset + out->len));
        if (got == 0) break;
        if (got < 0 && errno != EINTR) return errno;
        if (got > 0) out->len += (size_t)got;
    }
    return 0;
}

static int get_file(int root, struct backup_request *request) {
    const int fd = openat(root, request->name, O_RDONLY | O_CLOEXEC);
    if (fd < 0) return errno;
    const int failure = read_extent(fd, request->extent, &request->received);
    close(fd);
    return failure;
}

static DIR *open_folder(int root, const char *name) {
    const int fd = openat(root, *name ? name : ".", OPEN_FOLDER);
    if (fd < 0) return NULL;
    DIR *folder = fdopendir(fd);
    if (!folder) close(fd);
    return folder;
}

static bool is_folder(DIR *parent, const struct dirent *entry) {
    struct stat file;
    if (entry->d_type != DT_UNKNOWN) return entry->d_type == DT_DIR;
    return fstatat(dirfd(parent), entry->d_name, &file, 0) == 0 && S_ISDIR(file.st_mode);
}

static int list_files(int root, struct backup_request *request) {
    DIR *folder = open_folder(root, request->name);
    if (!folder) return errno == ENOENT ? 0 : errno;
    for (;;) {
        errno = 0;
        const struct dirent *entry = readdir(folder);
        if (!entry) break;
        if (!is_folder(folder, entry)) backup_request_add_name(request, entry->d_name);
    }
    const int failure = errno;
    closedir(folder);
    return failure;
}

static int remove_file(int root, const char *name) {
    if (unlinkat(root, name, 0) != 0 && errno != ENOENT) return errno;
    const int failure = sync_parent(root, name);
    return failure == ENOENT ? 0 : failure;
}

static enum status explain(int failure, struct buf *error) {
    if (failure == LOCKS_OUT_OWNER) {
        buf_printf(error, ": the folder's owner could not read what root writes; run this command "
                          "as the owner, with sudo -u, or give a feed --share-files");
        return STATUS_INVALID;
    }
    if (failure == BACKUP_VOLUME_REPLACED) {
        buf_printf(error, ": the directory was replaced or emptied; mount its volume again (a "
                          "restart without it would not continue what is stored there)");
        return STATUS_IO;
    }
    char text[128];
    buf_printf(error, ": %s", strerror_r(failure, text, sizeof(text)));
    switch (failure) {
    case EEXIST:
        return STATUS_EXISTS;
    case ENOSPC:
    case EDQUOT:
        return STATUS_NO_SPACE;
    case EOPNOTSUPP:
        buf_printf(error, "; use a file system that has hard links");
        return STATUS_UNSUPPORTED;
    case EACCES:
    case EPERM:
    case EROFS:
    case EISDIR:
    case ENOTDIR:
    case ENAMETOOLONG:
        buf_printf(error, "; check the path and its permissions");
        return STATUS_INVALID;
    default:
        return STATUS_IO;
    }
}

static int perform_in(const struct directory *directory, int root, struct backup_request *request) {
    switch (request->verb) {
    case BACKUP_VERB_PUT:
        return put_file(directory, root, request);
    case BACKUP_VERB_GET:
        return get_file(root, request);
    case BACKUP_VERB_LIST:
        return list_files(root, request);
    case BACKUP_VERB_REMOVE:
        return remove_file(root, request->name);
    }
    return EINVAL;
}

/* Each call opens the root anew: a volume that has gone is a failure, not an empty target, and
 * works again once it is back. */
static enum status perform(struct backup_store *self, struct backup_request *request,
                           uint32_t thread_idx) {
    const struct directory *directory = CONTAINER_OF(self, struct directory, store);
    const char *path = (const char *)directory->path.data;
    const int root = open(path, OPEN_FOLDER);
    int failure = root < 0 ? errno : backup_volume_check(directory->volume, root);
    const bool present = !failure;
    if (present) failure = perform_in(directory, root, request);
    if (!failure && request->verb == directory->noted_verb)
        backup_volume_note_file(directory->volume, root, request->name);
    if (root >= 0) close(root);
    if (!failure) return STATUS_OK;
    buf_printf(&request->error, "cannot %s %s%s", backup_verb_text(request->verb), path,
               request->name);
    const enum status status = explain(failure, &request->error);
    const bool absent = present && failure == ENOENT && request->verb == BACKUP_VERB_GET;
    return absent ? STATUS_NOT_FOUND : status;
}

static void remove_leftovers(int root) {
    DIR *folder = open_folder(root, PARTIAL);
    if (!folder) return;
    for (const struct dirent *entry = readdir(folder); entry; entry = readdir(folder)) {
        struct stat file;
        if (strlen(entry->d_name) == 16 && strspn(entry->d_name, "0123456789abcdef") == 16 &&
            fstatat(dirfd(folder), entry->d_name, &file, 0) == 0 &&
            file.st_mtime < time(NULL) - PARTIAL_AGE_S_MAX)
            (void)unlinkat(dirfd(folder), entry->d_name, 0); /* it only takes space */
    }
    closedir(folder);
}

static int prepare(struct directory *directory, bool writes) {
    const char *path = buf_text(&directory->path);
    const int failure = writes ? make_folders(AT_FDCWD, path, directory->folder_mode) : 0;
    if (failure) return failure;
    const int root = open(path, OPEN_FOLDER);
    if (root < 0) return errno;
    if (writes) remove_leftovers(root);
    close(root);
    return 0;
}

static void close_directory(struct backup_store *self) {
    struct directory *directory = CONTAINER_OF(self, struct directory, store);
    backup_volume_free(directory->volume);
    buf_done(&directory->path);
    memory_free(directory);
}

enum status backup_directory_open(struct slice path, const struct backup_target_config *config,
                                  struct buf *error, struct backup_store **ret_store) {
    struct directory *directory = MEMORY_NEW(struct directory);
    *directory =
        (struct directory){.store = {perform, close_directory},
                           .path = buf_from_slice(path),
                           .file_mode = config->shared ? 0666 : 0600,
                           .folder_mode = config->shared ? 0777 : 0700,
                           .volume = backup_volume_new(),
                           .noted_verb = config->writes ? BACKUP_VERB_PUT : BACKUP_VERB_GET};
    if (path.data[path.len - 1] != '/') buf_append_byte(&directory->path, '/');
    const int failure = prepare(directory, config->writes);
    if (failure) {
        buf_printf(error, "cannot open the directory %.*s", (int)path.len, path.data);
        close_directory(&directory->store);
        const enum status status = explain(failure, error);
        const bool is_refused = failure == EACCES || failure == EPERM || failure == EROFS;
        return is_refused && config->is_lasting ? STATUS_UNAVAILABLE : status;
    }
    *ret_store = &directory->store;
    return STATUS_OK;
}
