/* Policies for tests. */
#ifndef FLOTILLA_TESTS_BASE_ACCESS_POLICIES_H
#define FLOTILLA_TESTS_BASE_ACCESS_POLICIES_H

#include "base/access/access_change.h"
#include "base/assert.h"

static inline enum status policy_change(struct access_policy **policy,
                                        struct access_change change) {
    struct buf error = {0};
    enum status status = access_policy_change(policy, &change, &error);
    ASSERT((status == STATUS_OK) == (error.len == 0));
    buf_done(&error);
    return status;
}

/* Through a role of the user's name. What is missing is made, also the policy when it is NULL. */
static inline void policy_allow(struct access_policy **policy, const char *user,
                                uint32_t permissions, const char *prefix) {
    const struct slice name = slice_from_text(user);
    const struct access_change changes[] = {
        {.kind = ACCESS_USER_ADD, .user = name},
        {.kind = ACCESS_ROLE_ADD, .role = name},
        {.kind = ACCESS_USER_GRANT, .user = name, .role = name},
        {.kind = ACCESS_ROLE_GRANT,
         .role = name,
         .prefix = slice_from_text(prefix),
         .permissions = permissions},
    };
    if (!*policy) *policy = access_policy_new();
    for (size_t i = 0; i < sizeof(changes) / sizeof(changes[0]); i++) {
        enum status status = policy_change(policy, changes[i]);
        ASSERT(status == STATUS_OK || status == STATUS_EXISTS);
    }
}

#endif
