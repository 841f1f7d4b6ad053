/* The address at which a process is to be found by others: --listen, unless --advertise says
 * otherwise. */
#ifndef FLOTILLA_CMD_ADVERTISE_H
#define FLOTILLA_CMD_ADVERTISE_H

#include <stdbool.h>

#include "base/slice.h"
#include "base/status.h"

/* "0.0.0.0:7101", "[::]:7101": every address of this machine, and none that others can dial. */
bool advertise_is_wildcard(const char *address);
/* INVALID: nobody could reach `who` ("this node") at what they would be told; `error` says so. */
enum status advertise_check(const char *listen, const char *advertise, const char *who,
                            struct buf *error) MUST_CHECK;

#endif
