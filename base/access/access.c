/* Reading a policy, and asking it. */
#include "base/access/access.h"

#include <stdlib.h>

#include "base/access/access_grant.h"
#include "base/access/access_limits.h"
#include "base/access/access_parts.h"
#include "base/memory.h"
#include "base/prefix.h"

/* ---- names ---- */

bool access_name_valid(struct slice name) {
    for (size_t i = 0; i < name.len; i++) {
        uint8_t c = name.data[i];
        bool plain = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9');
        if (!plain && c != '.' && c != '-' && c != '_' && c != '@') return false;
    }
    return name.len > 0 && name.len <= ACCESS_NAME_BYTES_MAX;
}

const char *access_permission_name(enum access_permission permission) {
    switch (permission) {
    case ACCESS_READ:
        return "read";
    case ACCESS_WRITE:
        return "write";
    case ACCESS_ADMIN:
        return "admin";
    case ACCESS_BACKUP:
        return "backup";
    case ACCESS_MONITOR:
        return "monitor";
    case ACCESS_APPEND:
        return "append";
    case ACCESS_LEDGER:
        return "ledger";
    case ACCESS_LEDGER_ADMIN:
        return "ledger-admin";
    case ACCESS_LEDGER_FORCE:
        return "ledger-force";
    }
    return "unknown";
}

void access_permissions_print(struct buf *out, uint32_t permissions) {
    for (uint32_t bit = 1; bit < ACCESS_KNOWN; bit <<= 1)
        if (permissions & bit)
            buf_printf(out, "%s%s", permissions & (bit - 1) ? "," : "",
                       access_permission_name((enum access_permission)bit));
}

/* ---- rows ---- */

static int compare_rows(const void *left, const void *right) {
    const struct access_row *a = left, *b = right;
    if (a->kind != b->kind) return a->kind < b->kind ? -1 : 1;
    int order = slice_compare(a->name, b->name);
    return order ? order : slice_compare(a->item, b->item);
}

struct access_row *access_rows_list(const struct access_policy *policy, enum access_row_kind kind,
                                    struct slice after, size_t *ret_count) {
    struct access_row *list = NULL;
    size_t count = 0, cap = 0;
    for (uint32_t part = 0; (part = access_next_part(policy, part, 0)) < ACCESS_PARTS; part++) {
        struct access_rows rows = access_rows_in_part(policy, part);
        for (size_t i = 0; i < rows.count; i++) {
            const struct access_row *row = &rows.items[i];
            if ((kind && row->kind != kind) || slice_compare(row->name, after) <= 0) continue;
            MEMORY_RESERVE(list, cap, count + 1);
            list[count++] = *row;
        }
    }
    if (list) qsort(list, count, sizeof(*list), compare_rows);
    *ret_count = count;
    return list;
}

struct slice access_verifier_of(const struct access_policy *policy, struct slice user) {
    struct access_rows rows = access_rows_of(policy, ACCESS_ROW_USER, user);
    return rows.count ? rows.items[0].value : SLICE_EMPTY;
}

/* ---- bytes ---- */

void access_row_encode(struct buf *out, const struct access_row *row) {
    encode_u8(out, (uint8_t)row->kind);
    encode_bytes(out, row->name);
    encode_bytes(out, row->item);
    encode_bytes(out, row->value);
}

struct access_row access_row_decode(struct decoder *in) {
    struct access_row row = {.kind = (enum access_row_kind)decode_u8(in)};
    row.name = decode_bytes(in);
    row.item = decode_bytes(in);
    row.value = decode_bytes(in);
    return row;
}

size_t access_policy_whole_bytes(const struct access_policy *policy) {
    return 1 + access_policy_summary(policy).whole_bytes;
}

void access_policy_encode_whole(struct buf *out, const struct access_policy *policy) {
    size_t count;
    struct access_row *rows = access_rows_list(policy, 0, SLICE_EMPTY, &count);
    encode_u8(out, ACCESS_POLICY_VERSION);
    for (size_t i = 0; i < count; i++)
        access_row_encode(out, &rows[i]);
    memory_free(rows);
}

bool access_row_valid(const struct access_row *row, size_t rank) {
    if (!access_name_valid(row->name)) return false;
    switch (row->kind) {
    case ACCESS_ROW_USER:
        return !row->item.len && (!row->value.len || row->value.len == ACCESS_PUBLIC_KEY_BYTES ||
                                  row->value.len == sizeof(struct access_verifier));
    case ACCESS_ROW_MEMBER:
        return rank < ACCESS_USER_ROLES_MAX && access_name_valid(row->item) && !row->value.len;
    case ACCESS_ROW_ROLE:
    case ACCESS_ROW_REMOVED:
        return !row->item.len && !row->value.len;
    case ACCESS_ROW_GRANT:
        return rank < ACCESS_ROLE_GRANTS_MAX && row->item.len <= ACCESS_PREFIX_BYTES_MAX &&
               row->value.len == 1 && row->value.data[0];
    case ACCESS_ROW_LIMITS:
        return !row->item.len && row->value.len == ACCESS_LIMITS_BYTES;
    case ACCESS_ROW_AUDIT:
        return rank < ACCESS_ROLE_GRANTS_MAX && row->item.len <= ACCESS_PREFIX_BYTES_MAX &&
               !row->value.len && slice_equal(row->name, SLICE_LITERAL(ACCESS_AUDIT_NAME));
    }
    return false;
}

static bool decode_rows(struct slice bytes, struct access_policy **policy) {
    struct decoder in = decoder_make(bytes);
    struct access_row last = {0};
    if (decode_u8(&in) != ACCESS_POLICY_VERSION || bytes.len > ACCESS_POLICY_BYTES_MAX)
        return false;
    while (decoder_left(&in)) {
        const struct access_row row = access_row_decode(&in);
        if (in.failed || !row.name.len || compare_rows(&last, &row) >= 0 ||
            !access_policy_put(policy, &row))
            return false;
        last = row;
    }
    return true;
}

enum status access_policy_decode(struct slice bytes, struct access_policy **ret_policy) {
    struct access_policy *policy = NULL;
    if (!decode_rows(bytes, &policy) || !access_has_user(policy, SLICE_LITERAL(ACCESS_ROOT))) {
        access_policy_unref(policy);
        return STATUS_CORRUPTION;
    }
    *ret_policy = policy;
    return STATUS_OK;
}

/* ---- checks ---- */

static bool is_root(struct slice user) {
    return slice_equal(user, SLICE_LITERAL(ACCESS_ROOT));
}

bool access_has_user(const struct access_policy *policy, struct slice user) {
    return access_rows_of(policy, ACCESS_ROW_USER, user).count > 0;
}

/* `key` NULL: on whatever prefix. */
/* Those of which any one gives the permission. */
static unsigned implying(enum access_permission permission) {
    if (permission == ACCESS_READ) return ACCESS_READ | ACCESS_OF_LEDGERS;
    if (permission == ACCESS_LEDGER) return ACCESS_OF_LEDGERS | ACCESS_WRITE;
    if (permission & ACCESS_OF_LEDGERS) return permission | ACCESS_LEDGER_ADMIN | ACCESS_WRITE;
    return permission;
}

static const struct access_row *find_grant(const struct access_policy *policy, struct slice user,
                                           enum access_permission permission,
                                           const struct slice *key) {
    struct access_rows roles = access_rows_of(policy, ACCESS_ROW_MEMBER, user);
    for (size_t i = 0; i < roles.count; i++) {
        struct access_rows grants = access_rows_of(policy, ACCESS_ROW_GRANT, roles.items[i].item);
        for (size_t j = 0; j < grants.count; j++) {
            const struct access_row *grant = &grants.items[j];
            if ((access_grant_permissions(grant) & implying(permission)) &&
                (!key || prefix_covers(grant->item, access_grant_is_of_tuple(grant), *key)))
                /* cppcheck-suppress returnDanglingLifetime ; the rows are the policy's */
                return grant;
        }
    }
    return NULL;
}

bool access_allows_key(const struct access_policy *policy, struct slice user,
                       enum access_permission permission, struct slice key) {
    return is_root(user) || find_grant(policy, user, permission, &key);
}

bool access_allows_some_key(const struct access_policy *policy, struct slice user,
                            enum access_permission permission) {
    return is_root(user) || find_grant(policy, user, permission, NULL);
}

bool access_granted_prefix(const struct access_policy *policy, struct slice user,
                           enum access_permission permission, struct slice key,
                           struct slice *ret_prefix) {
    const struct access_row *grant = find_grant(policy, user, permission, &key);
    if (grant) *ret_prefix = grant->item;
    return grant != NULL;
}

/* Grants that adjoin cover a span together. */
bool access_allows_span(const struct access_policy *policy, struct slice user,
                        enum access_permission permission, struct slice start, struct slice end) {
    struct buf next = {0};
    const struct access_row *grant;
    bool covered = is_root(user);
    while (!covered && (grant = find_grant(policy, user, permission, &start))) {
        prefix_assign_end(&next, grant->item, access_grant_is_of_tuple(grant));
        const bool endless = next.len == 0;
        start = slice_from_buf(&next);
        covered = endless || (end.len && slice_compare(start, end) >= 0);
    }
    buf_done(&next);
    return covered;
}
