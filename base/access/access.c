/* Reading a policy, and asking it. */
#include "base/access/access.h"

#include <stdatomic.h>

#include "base/access/access_limits.h"
#include "base/access/access_rows.h"
#include "base/codec.h"
#include "base/memory.h"

struct access_policy {
    _Atomic uint32_t refs;
    struct buf bytes;
    struct access_row *rows; /* point into `bytes` */
    size_t row_count, row_cap;
};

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
    }
    return "unknown";
}

void access_permissions_print(struct buf *out, uint32_t permissions) {
    for (uint32_t bit = 1; bit < ACCESS_ALL; bit <<= 1)
        if (permissions & bit)
            buf_printf(out, "%s%s", permissions & (bit - 1) ? "," : "",
                       access_permission_name((enum access_permission)bit));
}

/* ---- rows ---- */

static int compare_owner(const struct access_row *a, const struct access_row *b) {
    if (a->kind != b->kind) return a->kind < b->kind ? -1 : 1;
    return slice_compare(a->name, b->name);
}

int access_row_compare(const struct access_row *a, const struct access_row *b) {
    int order = compare_owner(a, b);
    return order ? order : slice_compare(a->item, b->item);
}

struct access_rows access_rows_all(const struct access_policy *policy) {
    return (struct access_rows){policy->rows, policy->row_count};
}

struct access_rows access_rows_of(const struct access_policy *policy, enum access_row_kind kind,
                                  struct slice name) {
    if (!policy) return (struct access_rows){0};
    const struct access_row wanted = {.kind = kind, .name = name};
    size_t first = 0, end = policy->row_count;
    while (first < end) {
        size_t middle = first + (end - first) / 2;
        if (compare_owner(&policy->rows[middle], &wanted) < 0)
            first = middle + 1;
        else
            end = middle;
    }
    while (end < policy->row_count && compare_owner(&policy->rows[end], &wanted) == 0)
        end++;
    return (struct access_rows){&policy->rows[first], end - first};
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

struct slice access_policy_bytes(const struct access_policy *policy) {
    return slice_from_buf(&policy->bytes);
}

static void encode_public(struct buf *out, const struct access_policy *policy,
                          enum access_row_kind last) {
    encode_u8(out, ACCESS_POLICY_VERSION);
    for (size_t i = 0; i < policy->row_count && policy->rows[i].kind <= last; i++) {
        struct access_row row = policy->rows[i];
        if (row.kind == ACCESS_ROW_USER && row.value.len) row.value.len = ACCESS_PUBLIC_KEY_BYTES;
        access_row_encode(out, &row);
    }
}

void access_policy_encode_public(struct buf *out, const struct access_policy *policy) {
    encode_public(out, policy, ACCESS_ROW_LIMITS);
}

void access_policy_encode_released(struct buf *out, const struct access_policy *policy) {
    encode_public(out, policy, ACCESS_ROW_GRANT);
}

/* `rank`: how many rows of its kind and name come before it. */
static bool row_valid(const struct access_row *row, size_t rank) {
    if (!access_name_valid(row->name)) return false;
    switch (row->kind) {
    case ACCESS_ROW_USER:
        return !row->item.len && (!row->value.len || row->value.len == ACCESS_PUBLIC_KEY_BYTES ||
                                  row->value.len == sizeof(struct access_verifier));
    case ACCESS_ROW_MEMBER:
        return rank < ACCESS_USER_ROLES_MAX && access_name_valid(row->item) && !row->value.len;
    case ACCESS_ROW_ROLE:
        return !row->item.len && !row->value.len;
    case ACCESS_ROW_GRANT:
        return rank < ACCESS_ROLE_GRANTS_MAX && row->item.len <= ACCESS_PREFIX_BYTES_MAX &&
               row->value.len == 1 && row->value.data[0] && row->value.data[0] <= ACCESS_ALL;
    case ACCESS_ROW_LIMITS:
        return !row->item.len && row->value.len == ACCESS_LIMITS_BYTES;
    }
    return false;
}

static bool decode_rows(struct access_policy *policy) {
    struct decoder in = decoder_make(access_policy_bytes(policy));
    struct access_row last = {0};
    size_t rank = 0;
    if (decode_u8(&in) != ACCESS_POLICY_VERSION) return false;
    while (decoder_left(&in)) {
        struct access_row row = {.kind = (enum access_row_kind)decode_u8(&in)};
        row.name = decode_bytes(&in);
        row.item = decode_bytes(&in);
        row.value = decode_bytes(&in);
        rank = compare_owner(&last, &row) ? 0 : rank + 1;
        if (in.failed || !row_valid(&row, rank) || access_row_compare(&last, &row) >= 0)
            return false;
        MEMORY_RESERVE(policy->rows, policy->row_cap, policy->row_count + 1);
        policy->rows[policy->row_count++] = last = row;
    }
    return policy->row_count > 0 &&
           access_rows_of(policy, ACCESS_ROW_USER, SLICE_LITERAL(ACCESS_ROOT)).count > 0;
}

enum status access_policy_decode(struct slice bytes, struct access_policy **ret_policy) {
    if (bytes.len > ACCESS_POLICY_BYTES_MAX) return STATUS_CORRUPTION;
    struct access_policy *policy = access_policy_ref(MEMORY_NEW(struct access_policy));
    policy->bytes = buf_from_slice(bytes);
    if (!decode_rows(policy)) {
        access_policy_unref(policy);
        return STATUS_CORRUPTION;
    }
    *ret_policy = policy;
    return STATUS_OK;
}

struct access_policy *access_policy_ref(struct access_policy *policy) {
    if (policy) atomic_fetch_add(&policy->refs, 1);
    return policy;
}

void access_policy_unref(struct access_policy *policy) {
    if (!policy || atomic_fetch_sub(&policy->refs, 1) > 1) return;
    buf_done(&policy->bytes);
    memory_free(policy->rows);
    memory_free(policy);
}

/* ---- checks ---- */

static bool is_root(struct slice user) {
    return slice_equal(user, SLICE_LITERAL(ACCESS_ROOT));
}

bool access_has_user(const struct access_policy *policy, struct slice user) {
    return access_rows_of(policy, ACCESS_ROW_USER, user).count > 0;
}

/* `key` NULL: on whatever prefix. */
static const struct access_row *find_grant(const struct access_policy *policy, struct slice user,
                                           enum access_permission permission,
                                           const struct slice *key) {
    struct access_rows roles = access_rows_of(policy, ACCESS_ROW_MEMBER, user);
    for (size_t i = 0; i < roles.count; i++) {
        struct access_rows grants = access_rows_of(policy, ACCESS_ROW_GRANT, roles.items[i].item);
        for (size_t j = 0; j < grants.count; j++) {
            const struct access_row *grant = &grants.items[j];
            if ((grant->value.data[0] & permission) &&
                (!key || slice_has_prefix(*key, grant->item)))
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
        bool endless = !buf_assign_prefix_end(&next, grant->item);
        start = slice_from_buf(&next);
        covered = endless || (end.len && slice_compare(start, end) >= 0);
    }
    buf_done(&next);
    return covered;
}
