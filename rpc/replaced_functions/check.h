/* The program defines four functions of its libraries itself, to guard the gRPC core and OpenSSL:
 * accept4 (accept.c), recvmsg (security/unauthenticated.c), SSL_read and d2i_X509
 * (security/tls_read.c). A linker's option can hide them from shared libraries, and another version
 * of a library may not call them; either would switch the guards off in silence. The check below
 * finds the first case, and rpc/meson.build bounds the versions. */
#ifndef FLOTILLA_RPC_REPLACED_H
#define FLOTILLA_RPC_REPLACED_H

#include "base/slice.h"
#include "base/status.h"

/* UNSUPPORTED, with a sentence: a library would call another definition than the program's. */
enum status rpc_replaced_check(struct buf *error) MUST_CHECK;

#endif
