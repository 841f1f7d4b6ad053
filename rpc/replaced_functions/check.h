/* A linker's option can hide the replaced functions from shared libraries, which would switch
 * their guards off in silence. Servers therefore check them at the start. */
#ifndef FLOTILLA_RPC_REPLACED_FUNCTIONS_CHECK_H
#define FLOTILLA_RPC_REPLACED_FUNCTIONS_CHECK_H

#include "base/slice.h"
#include "base/status.h"

/* UNSUPPORTED, with a sentence: a library would call another definition than the program's. */
enum status rpc_replaced_check(struct buf *error) MUST_CHECK;

#endif
