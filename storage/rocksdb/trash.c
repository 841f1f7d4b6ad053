#include "storage/rocksdb/trash.h"

#include <dirent.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/containers/hashmap.h"
#include "base/containers/list.h"
#include "base/memory.h"

struct held_file {
    struct idmap_node by_number; /* while it has its name; tables and logs share one sequence */
    struct list_node in_list;
    int fd;
    uint64_t seen_in; /* the last scan that found it */
    uint64_t bytes;   /* that are left, once it is deleted */
};

struct storage_trash {
    DIR *directory;
    struct idmap by_number;
    struct list_node named, deleted;
    uint32_t room; /* for more files */
    uint64_t scans, bytes;
};

struct storage_trash *storage_trash_new(const char *directory, uint32_t files_max) {
    DIR *listing = opendir(directory);
    if (!listing) return NULL;
    struct storage_trash *trash = MEMORY_NEW(struct storage_trash);
    trash->directory = listing;
    trash->room = files_max;
    list_init(&trash->named);
    list_init(&trash->deleted);
    return trash;
}

static void let_go(struct storage_trash *trash, struct held_file *file) {
    list_remove(&file->in_list);
    (void)close(file->fd); /* nothing was written */
    trash->bytes -= file->bytes;
    trash->room++;
    memory_free(file);
}

void storage_trash_free(struct storage_trash *trash) {
    if (!trash) return;
    storage_trash_release(trash, UINT64_MAX);
    LIST_FOR_EACH_SAFE (node, &trash->named) {
        struct held_file *file = CONTAINER_OF(node, struct held_file, in_list);
        idmap_remove(&trash->by_number, file->by_number.id);
        let_go(trash, file);
    }
    idmap_done(&trash->by_number);
    (void)closedir(trash->directory); /* only read */
    memory_free(trash);
}

static void hold(struct storage_trash *trash, const char *name) {
    char *extension = NULL;
    uint64_t number = strtoull(name, &extension, 10);
    if (number == 0 || (strcmp(extension, ".sst") != 0 && strcmp(extension, ".log") != 0)) return;
    struct idmap_node *known = idmap_get(&trash->by_number, number);
    if (known) {
        CONTAINER_OF(known, struct held_file, by_number)->seen_in = trash->scans;
        return;
    }
    if (trash->room == 0) return;
    int fd = openat(dirfd(trash->directory), name, O_WRONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
    if (fd < 0) return;
    struct held_file *file = MEMORY_NEW(struct held_file);
    file->fd = fd;
    file->seen_in = trash->scans;
    idmap_put(&trash->by_number, &file->by_number, number);
    list_push_back(&trash->named, &file->in_list);
    trash->room--;
}

static void note_gone(struct storage_trash *trash, struct held_file *file) {
    struct stat facts;
    idmap_remove(&trash->by_number, file->by_number.id);
    if (fstat(file->fd, &facts) < 0 || facts.st_nlink > 0 || facts.st_size == 0) {
        let_go(trash, file);
        return;
    }
    file->bytes = (uint64_t)facts.st_size;
    trash->bytes += file->bytes;
    list_remove(&file->in_list);
    list_push_back(&trash->deleted, &file->in_list);
}

void storage_trash_scan(struct storage_trash *trash) {
    uint64_t bytes_before = trash->bytes;
    trash->scans++;
    rewinddir(trash->directory);
    for (struct dirent *entry; (entry = readdir(trash->directory));)
        hold(trash, entry->d_name);
    LIST_FOR_EACH_SAFE (node, &trash->named) {
        struct held_file *file = CONTAINER_OF(node, struct held_file, in_list);
        if (file->seen_in != trash->scans) note_gone(trash, file);
    }
    /* A power cut must not bring back the name of a truncated log: it would look damaged. */
    if (trash->bytes > bytes_before && fsync(dirfd(trash->directory)) < 0)
        storage_trash_release(trash, UINT64_MAX);
}

void storage_trash_release(struct storage_trash *trash, uint64_t bytes) {
    LIST_FOR_EACH_SAFE (node, &trash->deleted) {
        struct held_file *file = CONTAINER_OF(node, struct held_file, in_list);
        if (file->bytes > bytes) {
            file->bytes -= bytes;
            trash->bytes -= bytes;
            if (ftruncate(file->fd, (off_t)file->bytes) < 0) let_go(trash, file);
            return;
        }
        bytes -= file->bytes;
        let_go(trash, file);
    }
}

uint64_t storage_trash_bytes(const struct storage_trash *trash) {
    return trash->bytes;
}
