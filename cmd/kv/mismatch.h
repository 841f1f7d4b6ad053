/* What the commands advise if an idempotency key or a request id belongs to another request. */
#ifndef FLOTILLA_CMD_KV_MISMATCH_H
#define FLOTILLA_CMD_KV_MISMATCH_H

#define KV_ADVICE_ON_MISMATCH                                                                    \
    "to get the first request's outcome, repeat it exactly: with its steps in their order, and " \
    "its --fingerprint if it had one. Take a new key or id only if both requests are to be done"

#endif
