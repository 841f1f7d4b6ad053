/* What JSON calls each refusal. Programs rely on these names. Threads: any. */
#ifndef FLOTILLA_TXN_REFUSAL_NAME_H
#define FLOTILLA_TXN_REFUSAL_NAME_H

#include "txn/command.h"

const char *txn_refusal_name(enum txn_result result); /* "not-a-number"; static */

#endif
