#include "layers/backup/io/target/volume.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <pthread.h>
#include <stdbool.h>
#include <sys/stat.h>

#include "base/memory.h"

struct backup_volume {
    pthread_mutex_t mutex; /* guards the rest */
    bool known;
    struct statx root; /* once known: the directory that was accepted last */
    char *file_name;   /* NULL until a file is noted */
    struct stat file;
};

struct backup_volume *backup_volume_new(void) {
    struct backup_volume *volume = MEMORY_NEW(struct backup_volume);
    *volume = (struct backup_volume){.mutex = PTHREAD_MUTEX_INITIALIZER};
    return volume;
}

void backup_volume_free(struct backup_volume *volume) {
    pthread_mutex_destroy(&volume->mutex);
    memory_free(volume->file_name);
    memory_free(volume);
}

/* Another disk can get the same numbers, so the time of birth counts where there is one. */
static bool is_same_inode(const struct statx *a, const struct statx *b) {
    const bool same_birth = !(a->stx_mask & b->stx_mask & STATX_BTIME) ||
                            (a->stx_btime.tv_sec == b->stx_btime.tv_sec &&
                             a->stx_btime.tv_nsec == b->stx_btime.tv_nsec);
    return same_birth && a->stx_ino == b->stx_ino && a->stx_dev_major == b->stx_dev_major &&
           a->stx_dev_minor == b->stx_dev_minor;
}

static bool has_noted_file(const struct backup_volume *volume, int root) {
    struct stat file;
    return volume->file_name && fstatat(root, volume->file_name, &file, 0) == 0 &&
           file.st_size == volume->file.st_size && file.st_mtime == volume->file.st_mtime;
}

static bool was_emptied(const struct backup_volume *volume, int root) {
    if (!volume->file_name) return false;
    char *copy = memory_copy_text(volume->file_name);
    struct stat folder;
    const bool gone = fstatat(root, dirname(copy), &folder, 0) != 0 && errno == ENOENT;
    memory_free(copy);
    return gone;
}

int backup_volume_check(struct backup_volume *volume, int root) {
    struct statx found;
    if (statx(root, "", AT_EMPTY_PATH, STATX_INO | STATX_BTIME, &found) != 0) return errno;
    pthread_mutex_lock(&volume->mutex);
    const bool accepted = !volume->known || has_noted_file(volume, root) ||
                          (is_same_inode(&volume->root, &found) && !was_emptied(volume, root));
    if (accepted) volume->root = found;
    volume->known = true;
    pthread_mutex_unlock(&volume->mutex);
    return accepted ? 0 : BACKUP_VOLUME_REPLACED;
}

void backup_volume_note_file(struct backup_volume *volume, int root, const char *name) {
    struct stat file;
    if (fstatat(root, name, &file, 0) != 0) return;
    pthread_mutex_lock(&volume->mutex);
    memory_free(volume->file_name);
    volume->file_name = memory_copy_text(name);
    volume->file = file;
    pthread_mutex_unlock(&volume->mutex);
}
