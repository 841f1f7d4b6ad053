/* Gives the room of deleted files back to the file system piece by piece.
 *
 * Freeing a large file at once holds up everybody's syncs: 57 ms for 96 MiB on a disk that is
 * mounted with `discard`. RocksDB's remedy, the SstFileManager, is not in its C API. So the tables
 * and logs of a directory are kept open here. Deleting one then only takes its name away, and it
 * is truncated step by step. A process that ends leaves nothing behind.
 *
 * Nothing depends on it: a file that is missed, or on which a call fails, is freed at once. A file
 * that has a name anywhere, as in a backup of hard links, is never changed.
 *
 * Threads: one at a time. */
#ifndef FLOTILLA_STORAGE_TRASH_H
#define FLOTILLA_STORAGE_TRASH_H

#include <stdint.h>

struct storage_trash;

/* Takes `files_max` descriptors at most, and one. NULL: the directory cannot be opened. */
struct storage_trash *storage_trash_new(const char *directory, uint32_t files_max);
/* Frees all deleted files at once. Takes NULL. */
void storage_trash_free(struct storage_trash *trash);

/* Finds the files that came and went. Time in proportion to the directory. */
void storage_trash_scan(struct storage_trash *trash);
/* Frees so many bytes of deleted files, or all if they are fewer. */
void storage_trash_release(struct storage_trash *trash, uint64_t bytes);
/* Of deleted files, not yet freed. */
uint64_t storage_trash_bytes(const struct storage_trash *trash);

#endif
