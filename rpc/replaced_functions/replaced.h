/* What a server calls to check and enable the replaced functions (README.md), file by file. */
#ifndef FLOTILLA_RPC_REPLACED_FUNCTIONS_REPLACED_H
#define FLOTILLA_RPC_REPLACED_FUNCTIONS_REPLACED_H

#include <stdint.h>

#include "base/slice.h"
#include "base/status.h"

/* check.c: a linker's option can hide the replaced functions from shared libraries, which would
 * switch their guards off in silence. Servers therefore check them at the start. */

/* UNSUPPORTED, with a sentence: a library would call another definition than the program's. */
enum status rpc_replaced_check(struct buf *error) MUST_CHECK;

/* accept4.c: connections are let in while there is room for them, and refused while there is none.
 * Threads: any. */

/* Holds a descriptor back, to be able to refuse when there is no other. Idempotent. */
void rpc_accept_prepare(void);

/* ssl_read.c: SSL_read() for the gRPC core: checks what clients send, after TLS has decrypted it
 * and before the core parses it. It ends a connection that breaks rpc/security/header_limit.h or
 * begins too many anonymous calls. It counts calls for recvmsg.h, and tells pacing.h which peers
 * are servers. */

/* Before the first TLS connection is accepted. It holds for the whole process, and has d2i_x509.h
 * watch every handshake. Any thread. */
void rpc_ssl_read_enable_checks(void);

#endif
