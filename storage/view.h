/* Views of an engine, for threads that must not wait for the disk. A view is an engine that can
 * only be read, and only in its latest state: every snapshot argument is NULL. So whatever reads an
 * engine reads a view unchanged. */
#ifndef FLOTILLA_STORAGE_VIEW_H
#define FLOTILLA_STORAGE_VIEW_H

#include "storage/engine.h"

/* ---- cache_only.c ---- */

/* Reads what the engine has in memory. A read that needs the disk fails with BUSY, and an iterator
 * that has failed so stays invalid. Any thread may use it; storage_close frees it. */
struct storage_engine *storage_cache_only_new(struct storage_engine *engine);

/* ---- fetched.c ----
 * The answers to reads that one thread made for another. They do not depend on the engine's cache,
 * so the second thread makes progress however small that is. They are true as long as nobody writes
 * the rows that were read: the owner sees to that. */
struct storage_fetched;

/* It keeps no further answers once it holds `bytes_max`. */
struct storage_fetched *storage_fetched_new(struct storage_engine *engine, size_t bytes_max);
void storage_fetched_free(struct storage_fetched *fetched); /* NULL is fine */
size_t storage_fetched_bytes(const struct storage_fetched *fetched);

/* A view that reads the engine, and keeps the answers. Several threads may use it at once. */
struct storage_engine *storage_fetched_recorder(struct storage_fetched *fetched);
/* A view that gives those answers again, and asks `source` for all others. For one thread, after
 * the recording. There are two such views: one over the engine itself, and one over the last other
 * source. */
struct storage_engine *storage_fetched_player(struct storage_fetched *fetched,
                                              struct storage_engine *source);

#endif
