/* Who makes a client's call, as operators are shown it: in slow calls, waits and lists.
 *
 * The user is proved, and the address is seen. The name is whatever the program says, so no
 * decision may depend on it. All three are printable ASCII without `"` and `\`, which makes them
 * safe in a log line and on a terminal.
 *
 * Threads: a plain value. */
#ifndef FLOTILLA_BASE_ACCESS_CALLER_H
#define FLOTILLA_BASE_ACCESS_CALLER_H

#include "base/access/access.h"

#define CALLER_NAME_KEY "flotilla-client-name" /* of gRPC metadata */
#define CALLER_NAME_BYTES_MAX 64
#define CALLER_ADDRESS_BYTES_MAX 63

/* Each text may be empty. A zeroed one is nobody's: the cluster's own work. */
struct caller {
    char user[ACCESS_NAME_BYTES_MAX + 1];       /* "root" too; empty in plaintext */
    char address[CALLER_ADDRESS_BYTES_MAX + 1]; /* "10.0.0.7:41234", "[::1]:41234" */
    char name[CALLER_NAME_BYTES_MAX + 1];
};

/* Takes any bytes. It cuts each text to its bound, and puts `?` for each unsafe character. */
struct caller caller_make(struct slice user, struct slice address, struct slice name);
/* Appends, for people: `nightly-close (user nightly, 10.0.0.7:41234)`. It leaves out what is empty,
 * and says "an unknown client" if all is. */
void caller_describe(const struct caller *caller, struct buf *out);

/* An account (base/resources/account.h) goes wherever its call's work goes, so it carries the
 * caller. That is set before another thread sees the account. */
struct account;
void account_set_caller(struct account *account, const struct caller *caller);
/* Never NULL, and valid as long as the account. That of a NULL account is zeroed. */
const struct caller *account_caller(const struct account *account);

#endif
