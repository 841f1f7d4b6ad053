/* Open files: how many a process may have, and who may take how many of them.
 *
 * A process that runs out of descriptors fails where it happens to need the next one; when that is
 * the storage engine, it must stop. So they are shared out: the low numbers are for the engine and
 * a reserve, and the high ones for accepted connections. The kernel thus counts the connections,
 * which the gRPC core closes without notice. Threads: any. */
#ifndef FLOTILLA_BASE_DESCRIPTORS_H
#define FLOTILLA_BASE_DESCRIPTORS_H

#include <stdint.h>

/* What a process asks for at most: every connection costs memory, too. */
#define DESCRIPTORS_MAX 65536u
/* Below this a node or a placement member has no room to work. */
#define DESCRIPTORS_MIN 128u

/* Raises the soft limit to the hard one, DESCRIPTORS_MAX at most. A limit that cannot be raised
 * stays: what is shared out is smaller then. */
void descriptors_raise(void);

/* The soft limit, now. */
uint32_t descriptors_limit(void);

/* How many files the engine may keep open. */
uint32_t descriptors_for_engine(void);

/* How many accepted connections may be open. */
uint32_t descriptors_for_connections(void);

/* Takes an accepted socket, and returns its descriptor among those of connections, which is closed
 * on exec. -1: all of those are taken, and the socket is closed. */
int descriptors_take_connection(int fd);

#endif
