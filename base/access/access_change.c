/* Each change puts or deletes one row (base/access/access_rows.h). */
#include "base/access/access_change.h"

#include "base/access/access_grant.h"
#include "base/access/access_limits.h"
#include "base/access/access_parts.h"
#include "base/assert.h"
#include "base/prefix.h"

#define MONITOR "monitor"
#define TEXT(slice) (int)(slice).len, (const char *)(slice).data

static const struct {
    const char *name;
    enum access_row_kind row;
    bool removes;
} kinds[] = {
    [ACCESS_USER_ADD] = {"user add", ACCESS_ROW_USER, false},
    [ACCESS_USER_REMOVE] = {"user remove", ACCESS_ROW_USER, true},
    [ACCESS_USER_PASSWORD] = {"user password", ACCESS_ROW_USER, false},
    [ACCESS_USER_GRANT] = {"user grant", ACCESS_ROW_MEMBER, false},
    [ACCESS_USER_REVOKE] = {"user revoke", ACCESS_ROW_MEMBER, true},
    [ACCESS_ROLE_ADD] = {"role add", ACCESS_ROW_ROLE, false},
    [ACCESS_ROLE_REMOVE] = {"role remove", ACCESS_ROW_ROLE, true},
    [ACCESS_ROLE_GRANT] = {"role grant", ACCESS_ROW_GRANT, false},
    [ACCESS_ROLE_REVOKE] = {"role revoke", ACCESS_ROW_GRANT, true},
    [ACCESS_USER_LIMIT] = {"user limit", ACCESS_ROW_LIMITS, false},
    [ACCESS_AUDIT_ADD] = {"audit add", ACCESS_ROW_AUDIT, false},
    [ACCESS_AUDIT_REMOVE] = {"audit remove", ACCESS_ROW_AUDIT, true},
    [ACCESS_USER_RETIRE] = {"user remove", ACCESS_ROW_USER, true},
    [ACCESS_USER_REUSE] = {"user add", ACCESS_ROW_USER, false},
};

static bool is_kind(enum access_change_kind kind) {
    return kind >= ACCESS_USER_ADD && kind <= ACCESS_USER_REUSE;
}

const char *access_change_name(enum access_change_kind kind) {
    return is_kind(kind) ? kinds[kind].name : "unknown";
}

void access_change_encode(struct buf *out, const struct access_change *change) {
    encode_u8(out, (uint8_t)change->kind);
    encode_u8(out, access_permissions_encode(change->permissions));
    encode_bytes(out, change->user);
    encode_bytes(out, change->role);
    encode_bytes(out, change->prefix);
    encode_bytes(out, change->verifier);
    if (change->kind == ACCESS_USER_LIMIT) encode_bytes(out, change->limits);
}

void access_change_decode(struct decoder *in, struct access_change *ret_change) {
    ret_change->kind = (enum access_change_kind)decode_u8(in);
    const uint8_t permissions = decode_u8(in);
    ret_change->user = decode_bytes(in);
    ret_change->role = decode_bytes(in);
    ret_change->prefix = decode_bytes(in);
    ret_change->permissions = access_permissions_decode(permissions, ret_change->prefix);
    ret_change->verifier = decode_bytes(in);
    ret_change->limits = ret_change->kind == ACCESS_USER_LIMIT ? decode_bytes(in) : SLICE_EMPTY;
    if (!is_kind(ret_change->kind)) in->failed = true;
}

struct access_policy *access_policy_new(void) {
    const struct slice monitor = SLICE_LITERAL(MONITOR), root = SLICE_LITERAL(ACCESS_ROOT);
    const struct access_row rows[] = {
        {.kind = ACCESS_ROW_USER, .name = monitor},
        {.kind = ACCESS_ROW_USER, .name = root},
        {.kind = ACCESS_ROW_MEMBER, .name = monitor, .item = monitor},
        {.kind = ACCESS_ROW_MEMBER, .name = root, .item = root},
        {.kind = ACCESS_ROW_ROLE, .name = monitor},
        {.kind = ACCESS_ROW_ROLE, .name = root},
        {.kind = ACCESS_ROW_GRANT, .name = monitor, .value = {&(uint8_t){ACCESS_MONITOR}, 1}},
        {.kind = ACCESS_ROW_GRANT, .name = root, .value = {&(uint8_t){ACCESS_ALL}, 1}},
    };
    struct access_policy *policy = NULL;
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++)
        ASSERT(access_policy_put(&policy, &rows[i]));
    return policy;
}

/* A grant's value is left out: it depends on the old one. */
static struct access_row row_of(const struct access_change *change) {
    struct access_row row = {.kind = kinds[change->kind].row};
    row.name = access_row_is_of_user(row.kind) ? change->user : change->role;
    if (row.kind == ACCESS_ROW_LIMITS) row.value = change->limits;
    if (row.kind == ACCESS_ROW_USER) row.value = change->verifier;
    if (row.kind == ACCESS_ROW_MEMBER) row.item = change->role;
    if (row.kind == ACCESS_ROW_AUDIT) row.name = SLICE_LITERAL(ACCESS_AUDIT_NAME);
    if (row.kind == ACCESS_ROW_GRANT || row.kind == ACCESS_ROW_AUDIT) row.item = change->prefix;
    return row;
}

/* ---- checks ---- */

static bool is_built_in(struct slice name) {
    return slice_equal(name, SLICE_LITERAL(ACCESS_ROOT)) ||
           slice_equal(name, SLICE_LITERAL(MONITOR));
}

/* It has no field that its kind would ignore. */
static bool is_well_formed(const struct access_change *change) {
    if (!is_kind(change->kind)) return false;
    enum access_row_kind row = kinds[change->kind].row;
    if ((row == ACCESS_ROW_USER || row == ACCESS_ROW_LIMITS) && change->role.len) return false;
    if (!access_row_is_of_user(row) && change->user.len) return false;
    if (change->limits.len &&
        (row != ACCESS_ROW_LIMITS || change->limits.len != ACCESS_LIMITS_BYTES))
        return false;
    if (change->verifier.len && (change->kind != ACCESS_USER_PASSWORD ||
                                 change->verifier.len != sizeof(struct access_verifier)))
        return false;
    if (row == ACCESS_ROW_AUDIT) return !change->permissions && !change->role.len;
    if (row != ACCESS_ROW_GRANT) return !change->permissions && !change->prefix.len;
    if (change->permissions & ACCESS_OF_TUPLE &&
        (change->kind != ACCESS_ROLE_GRANT || !prefix_is_tuple(change->prefix)))
        return false;
    const uint32_t permissions = change->permissions & ~ACCESS_OF_TUPLE;
    return permissions && permissions <= ACCESS_KNOWN;
}

enum status access_change_check(const struct access_change *change, struct buf *error) {
    if (!is_well_formed(change)) {
        buf_printf(error,
                   "unknown change to a user or role; check that the programs' versions match");
        return STATUS_INVALID;
    }
    struct access_row row = row_of(change);
    if (!access_name_valid(row.name) ||
        (row.kind == ACCESS_ROW_MEMBER && !access_name_valid(row.item)))
        buf_printf(error, "a name must have 1 to %d letters, digits and . - _ @",
                   ACCESS_NAME_BYTES_MAX);
    else if (is_built_in(row.name) && change->kind != ACCESS_USER_PASSWORD)
        buf_printf(error, "%.*s is built in and cannot be changed: add your own", TEXT(row.name));
    else if (change->prefix.len > ACCESS_PREFIX_BYTES_MAX)
        buf_printf(error, "a prefix may have at most %u bytes", ACCESS_PREFIX_BYTES_MAX);
    else if (change->prefix.len && (change->permissions & ACCESS_MONITOR))
        buf_printf(error, "monitor applies to the whole cluster: give it the empty prefix, ''");
    else if (change->permissions & ACCESS_OF_LEDGERS &&
             !slice_has_prefix(change->prefix, SLICE_LITERAL(ACCESS_LEDGER_PREFIX)))
        buf_printf(error, "a ledger's permissions need its prefix, such as " ACCESS_LEDGER_PREFIX
                          "shop/, or " ACCESS_LEDGER_PREFIX " for all ledgers");
    else
        return STATUS_OK;
    return STATUS_INVALID;
}

/* A user or role that a change names must exist, unless the change adds it. */
static enum status check_named(const struct access_policy *policy, enum access_row_kind kind,
                               struct slice name, bool adds, struct buf *error) {
    const char *noun = kind == ACCESS_ROW_USER ? "user" : "role";
    bool exists = access_rows_of(policy, kind, name).count > 0;
    if (!name.len || exists != adds) return STATUS_OK;
    buf_printf(error, "%s %.*s %s: see `flotilla admin %s list`", noun, TEXT(name),
               exists ? "already exists" : "does not exist", noun);
    return exists ? STATUS_EXISTS : STATUS_NOT_FOUND;
}

static enum status check_room(const struct access_policy *policy, const struct access_row *row,
                              struct buf *error) {
    bool roles = row->kind == ACCESS_ROW_MEMBER;
    size_t count = access_rows_of(policy, row->kind, row->name).count;
    if (count < (roles ? ACCESS_USER_ROLES_MAX : ACCESS_ROLE_GRANTS_MAX)) return STATUS_OK;
    buf_printf(error, "%.*s has %zu %s, which is the limit: %s one first", TEXT(row->name), count,
               roles ? "roles" : "prefixes", row->kind == ACCESS_ROW_AUDIT ? "remove" : "revoke");
    return STATUS_TOO_LARGE;
}

/* ---- changing ---- */

static const struct access_row *find(const struct access_policy *policy,
                                     const struct access_row *row) {
    struct access_rows rows = access_rows_of(policy, row->kind, row->name);
    for (size_t i = 0; i < rows.count; i++)
        /* cppcheck-suppress returnDanglingLifetime ; the rows are the policy's */
        if (slice_equal(rows.items[i].item, row->item)) return &rows.items[i];
    return NULL;
}

static void delete_subject(struct access_policy **policy, const struct access_row *subject) {
    for (enum access_row_kind kind = ACCESS_ROW_USER; kind < ACCESS_ROW_AUDIT; kind++) {
        if (access_row_is_of_user(kind) != access_row_is_of_user(subject->kind)) continue;
        for (struct access_rows rows; (rows = access_rows_of(*policy, kind, subject->name)).count;)
            access_policy_delete(policy, &rows.items[0]);
    }
}

/* What refers to a user or role goes with it, so that a later one of that name inherits nothing. */
static void delete_row(struct access_policy **policy, const struct access_row *row) {
    if (row->kind == ACCESS_ROW_ROLE) access_policy_delete_members(policy, row->name);
    if (row->kind == ACCESS_ROW_USER || row->kind == ACCESS_ROW_ROLE)
        delete_subject(policy, row);
    else
        access_policy_delete(policy, row);
}

static enum status change_row(struct access_policy **policy, const struct access_change *change,
                              struct buf *error) {
    struct access_row row = row_of(change);
    const struct access_row *old = find(*policy, &row);
    bool removes = kinds[change->kind].removes;
    uint8_t held = old && row.kind == ACCESS_ROW_GRANT ? old->value.data[0] : 0;
    uint8_t named = access_permissions_encode(change->permissions);
    uint8_t kept = (uint8_t)(removes ? held & ~named : held | named);
    const bool is_of_tuple = held && access_grant_is_of_tuple(old);
    if (is_of_tuple && kept == access_permissions_encode(ACCESS_OF_TUPLE)) kept = 0;
    if (held && !removes && is_of_tuple != ((change->permissions & ACCESS_OF_TUPLE) != 0)) {
        buf_printf(error,
                   "%.*s was granted this prefix %s --tuple: grant it in the same way, or revoke "
                   "that first",
                   TEXT(row.name), is_of_tuple ? "with" : "without");
        return STATUS_EXISTS;
    }
    if (removes && !old && row.kind == ACCESS_ROW_AUDIT) {
        buf_printf(error, "no audit rule has exactly that prefix: see `flotilla admin audit list`");
        return STATUS_NOT_FOUND;
    }
    if (removes && (!old || (held && kept == held))) { /* a typo must not look like success */
        buf_printf(error, "%.*s was not granted that: see `flotilla admin %s list`", TEXT(row.name),
                   row.kind == ACCESS_ROW_GRANT ? "role" : "user");
        return STATUS_NOT_FOUND;
    }
    if (!old && check_room(*policy, &row, error)) return STATUS_TOO_LARGE;
    if (kept) row.value = slice_make(&kept, 1);
    if ((removes && !kept) || (row.kind == ACCESS_ROW_LIMITS && !row.value.len))
        delete_row(policy, &row);
    else
        ASSERT(access_policy_put(policy, &row));
    return STATUS_OK;
}

/* A certificate names only its user, and so would be valid for any later one of that name. */
static enum status change_retired(struct access_policy **policy, const struct access_change *change,
                                  const struct access_row *retired, struct buf *error) {
    if (change->kind == ACCESS_USER_ADD) {
        buf_printf(error,
                   "a user %.*s was removed, and its certificates would log in as the new one: "
                   "choose another name, or revoke them (`flotilla cert revoke`) and add --force",
                   TEXT(change->user));
        return STATUS_INVALID;
    }
    access_policy_delete(policy, retired);
    if (change->kind == ACCESS_USER_REUSE) ASSERT(change_row(policy, change, error) == STATUS_OK);
    return STATUS_OK;
}

enum status access_policy_change(struct access_policy **policy, const struct access_change *change,
                                 struct buf *error) {
    const bool adds_user = change->kind == ACCESS_USER_ADD || change->kind == ACCESS_USER_REUSE;
    const bool adds = adds_user || change->kind == ACCESS_ROLE_ADD;
    const struct access_row retired = {.kind = ACCESS_ROW_REMOVED, .name = change->user};
    enum status status = access_change_check(change, error);
    if (!status && (adds_user || change->kind == ACCESS_USER_REMOVE) && find(*policy, &retired) &&
        !access_has_user(*policy, change->user))
        return change_retired(policy, change, &retired, error);
    if (!status) status = check_named(*policy, ACCESS_ROW_USER, change->user, adds, error);
    if (!status) status = check_named(*policy, ACCESS_ROW_ROLE, change->role, adds, error);
    if (!status) status = change_row(policy, change, error);
    if (!status && change->kind == ACCESS_USER_RETIRE) ASSERT(access_policy_put(policy, &retired));
    return status;
}
