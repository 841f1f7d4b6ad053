/* Answers about users and roles. They never hold a password's verifier. Inside placement/ only. */
#ifndef FLOTILLA_PLACEMENT_ADMIN_ACCESS_H
#define FLOTILLA_PLACEMENT_ADMIN_ACCESS_H

#include "base/access/access_rows.h"
#include "placement/report/admin_print.h"

/* `kind` USER: {users: [{name, password, roles: [name]}]}
 * `kind` ROLE: {roles: [{name, grants: [{prefix, permissions, tuple: only if true}]}]}
 * `only`: a name; empty: all. With `after`, one page of the names after it, and `next` if more
 * follow. */
void placement_answer_access(const struct placement_driver *driver, enum access_row_kind kind,
                             struct slice only, struct slice after,
                             struct placement_answer *answer);
void placement_answer_audit_rules(const struct placement_driver *driver,
                                  struct placement_answer *answer);

#endif
