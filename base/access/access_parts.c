/* A policy is a tree of two levels above its parts. Whoever changes a level that is shared copies
 * it first. */
#include "base/access/access_parts.h"

#include <stdatomic.h>

#include "base/assert.h"
#include "base/codec.h"
#include "base/memory.h"
#include "base/numbers.h"

#define FAN 128U
_Static_assert(ACCESS_PARTS == FAN * FAN, "two levels reach every part");

struct part {
    _Atomic uint32_t refs;
    struct access_summary summary;
    uint64_t roles; /* role_bit of every MEMBER row */
    struct buf bytes;
    struct access_row *rows; /* point into `bytes` */
    size_t row_count, row_cap;
};

struct branch {
    _Atomic uint32_t refs;
    uint64_t revision; /* the highest of its parts */
    struct part *parts[FAN];
};

struct access_policy {
    _Atomic uint32_t refs;
    struct access_summary summary;
    struct access_rows audit_rules;
    struct branch *branches[FAN];
};

/* ---- references ---- */

static void part_unref(struct part *part) {
    if (!part || atomic_fetch_sub(&part->refs, 1) > 1) return;
    buf_done(&part->bytes);
    memory_free(part->rows);
    memory_free(part);
}

static void branch_unref(struct branch *branch) {
    if (!branch || atomic_fetch_sub(&branch->refs, 1) > 1) return;
    for (uint32_t i = 0; i < FAN; i++)
        part_unref(branch->parts[i]);
    memory_free(branch);
}

struct access_policy *access_policy_ref(struct access_policy *policy) {
    if (policy) atomic_fetch_add(&policy->refs, 1);
    return policy;
}

void access_policy_unref(struct access_policy *policy) {
    if (!policy || atomic_fetch_sub(&policy->refs, 1) > 1) return;
    for (uint32_t i = 0; i < FAN; i++)
        branch_unref(policy->branches[i]);
    memory_free(policy);
}

static struct branch *unshared_branch_take(struct branch *old) {
    if (old && atomic_load(&old->refs) == 1) return old;
    struct branch *branch = MEMORY_NEW(struct branch);
    atomic_init(&branch->refs, 1);
    if (!old) return branch;
    branch->revision = old->revision;
    for (uint32_t i = 0; i < FAN; i++) {
        branch->parts[i] = old->parts[i];
        if (old->parts[i]) atomic_fetch_add(&old->parts[i]->refs, 1);
    }
    branch_unref(old);
    return branch;
}

static struct access_policy *unshared_policy_take(struct access_policy *old) {
    if (old && atomic_load(&old->refs) == 1) return old;
    struct access_policy *policy = access_policy_ref(MEMORY_NEW(struct access_policy));
    if (!old) return policy;
    policy->summary = old->summary;
    for (uint32_t i = 0; i < FAN; i++) {
        policy->branches[i] = old->branches[i];
        if (old->branches[i]) atomic_fetch_add(&old->branches[i]->refs, 1);
    }
    access_policy_unref(old);
    return policy;
}

/* ---- reading ---- */

static uint32_t index_of(struct slice name) {
    return checksum64(name) % ACCESS_PARTS;
}

static uint64_t role_bit(struct slice role) {
    return UINT64_C(1) << (checksum64(role) % 64);
}

static const struct part *part_at(const struct access_policy *policy, uint32_t idx) {
    static const struct part none;
    const struct branch *branch = policy ? policy->branches[idx / FAN] : NULL;
    return branch && branch->parts[idx % FAN] ? branch->parts[idx % FAN] : &none;
}

static int compare_owner(const struct access_row *a, const struct access_row *b) {
    int order = slice_compare(a->name, b->name);
    return order ? order : (int)a->kind - (int)b->kind;
}

static int compare_in_part(const struct access_row *a, const struct access_row *b) {
    int order = compare_owner(a, b);
    return order ? order : slice_compare(a->item, b->item);
}

struct access_summary access_policy_summary(const struct access_policy *policy) {
    return policy ? policy->summary : (struct access_summary){0};
}

struct access_rows access_rows_in_part(const struct access_policy *policy, uint32_t part) {
    return (struct access_rows){part_at(policy, part)->rows, part_at(policy, part)->row_count};
}

struct access_rows access_rows_of(const struct access_policy *policy, enum access_row_kind kind,
                                  struct slice name) {
    const struct part *part = part_at(policy, index_of(name));
    const struct access_row wanted = {.kind = kind, .name = name};
    size_t first = 0;
    size_t end = part->row_count;
    while (first < end) {
        size_t middle = first + (end - first) / 2;
        if (compare_owner(&part->rows[middle], &wanted) < 0)
            first = middle + 1;
        else
            end = middle;
    }
    while (end < part->row_count && compare_owner(&part->rows[end], &wanted) == 0)
        end++;
    return (struct access_rows){end > first ? &part->rows[first] : NULL, end - first};
}

struct access_rows access_audit_rules(const struct access_policy *policy) {
    return policy ? policy->audit_rules : (struct access_rows){0};
}

uint32_t access_next_part(const struct access_policy *policy, uint32_t part, uint64_t since) {
    while (policy && part < ACCESS_PARTS) {
        const struct branch *branch = policy->branches[part / FAN];
        if (part_at(policy, part)->summary.revision > since) return part;
        part += branch && branch->revision > since ? 1 : FAN - part % FAN;
    }
    return ACCESS_PARTS;
}

/* ---- bytes ---- */

static void encode_row(struct buf *out, struct access_row row, struct slice *last_name) {
    const struct slice name = row.name;
    if (slice_equal(name, *last_name)) row.name = SLICE_EMPTY;
    *last_name = name;
    access_row_encode(out, &row);
}

void access_part_encode(struct buf *out, const struct access_policy *policy, uint32_t part,
                        bool is_complete) {
    const struct part *own = part_at(policy, part);
    struct buf rows = {0};
    struct slice name = SLICE_EMPTY;
    for (size_t i = 0; i < own->row_count; i++) {
        if (is_complete)
            encode_row(&rows, own->rows[i], &name);
        else if (own->rows[i].kind != ACCESS_ROW_REMOVED)
            encode_row(&rows, access_row_without_salt(own->rows[i]), &name);
    }
    encode_varint(out, part);
    encode_varint(out, own->summary.revision);
    encode_bytes(out, slice_from_buf(&rows));
    buf_done(&rows);
}

void access_parts_encode(struct buf *out, const struct access_policy *policy, uint64_t since) {
    for (uint32_t i = 0; (i = access_next_part(policy, i, since)) < ACCESS_PARTS; i++)
        access_part_encode(out, policy, i, true);
}

static void append_if_changed(struct buf *out, uint32_t idx, struct slice part, uint64_t *sent) {
    const uint64_t checksum = checksum64(part) | 1U;
    if (sent[idx] == checksum) return;
    sent[idx] = checksum;
    buf_append(out, part);
    if (part.len > 0) return;
    encode_varint(out, idx);
    encode_varint(out, 1);
    encode_bytes(out, SLICE_EMPTY);
}

enum status access_parts_page(struct slice parts, uint32_t *part, uint64_t *sent, struct buf *out) {
    struct slice *latest = memory_zalloc(ACCESS_PARTS * sizeof(*latest));
    struct decoder in = decoder_make(parts);
    while (!in.failed && decoder_left(&in)) {
        const uint8_t *begin = in.at;
        uint64_t idx = decode_varint(&in);
        (void)decode_varint(&in); /* the revision and the rows are only passed on */
        (void)decode_bytes(&in);
        if (idx >= ACCESS_PARTS) in.failed = true;
        if (!in.failed) latest[idx] = slice_make(begin, (size_t)(in.at - begin));
    }
    for (; *part < ACCESS_PARTS && out->len < ACCESS_PAGE_BYTES; ++*part) {
        if (sent)
            append_if_changed(out, *part, latest[*part], sent);
        else
            buf_append(out, latest[*part]);
    }
    *part %= ACCESS_PARTS;
    memory_free(latest);
    return in.failed ? STATUS_CORRUPTION : STATUS_OK;
}

static void add_row(struct part *part, struct access_row row, struct buf *scratch) {
    MEMORY_RESERVE(part->rows, part->row_cap, part->row_count + 1);
    part->rows[part->row_count++] = row;
    if (row.kind == ACCESS_ROW_MEMBER) part->roles |= role_bit(row.item);
    const struct access_row without_salt = access_row_without_salt(row);
    buf_clear(scratch);
    access_row_encode(scratch, &without_salt);
    if (row.kind != ACCESS_ROW_REMOVED)
        part->summary.checksum += checksum64(slice_from_buf(scratch));
    part->summary.whole_bytes += scratch->len + row.value.len - without_salt.value.len;
}

static bool decode_rows(struct part *part, uint32_t idx) {
    struct decoder in = decoder_make(slice_from_buf(&part->bytes));
    struct access_row last = {0};
    struct buf scratch = {0};
    for (size_t rank = 0; !in.failed && decoder_left(&in);) {
        struct access_row row = access_row_decode(&in);
        if (!row.name.len) row.name = last.name;
        rank = compare_owner(&last, &row) ? 0 : rank + 1;
        if (!access_row_valid(&row, rank) || compare_in_part(&last, &row) >= 0 ||
            index_of(row.name) != idx)
            in.failed = true;
        add_row(part, row, &scratch);
        last = row;
    }
    buf_done(&scratch);
    return !in.failed;
}

/* ---- changing ---- */

static bool set_part(struct access_policy **policy, uint32_t idx, struct slice rows,
                     uint64_t revision) {
    struct part *part = MEMORY_NEW(struct part);
    atomic_init(&part->refs, 1);
    part->summary = (struct access_summary){.revision = revision, .parts_bytes = rows.len};
    part->bytes = buf_from_slice(rows);
    if (!decode_rows(part, idx)) {
        part_unref(part);
        return false;
    }
    const struct access_summary old = part_at(*policy, idx)->summary;
    struct access_policy *own = *policy = unshared_policy_take(*policy);
    struct branch *branch = own->branches[idx / FAN] =
        unshared_branch_take(own->branches[idx / FAN]);
    part_unref(branch->parts[idx % FAN]);
    branch->parts[idx % FAN] = part;
    branch->revision = max_u64(branch->revision, revision);
    own->summary.revision = max_u64(own->summary.revision, revision);
    own->summary.checksum += part->summary.checksum - old.checksum;
    own->summary.parts_bytes += part->summary.parts_bytes - old.parts_bytes;
    own->summary.whole_bytes += part->summary.whole_bytes - old.whole_bytes;
    own->audit_rules = access_rows_of(own, ACCESS_ROW_AUDIT, SLICE_LITERAL(ACCESS_AUDIT_NAME));
    return true;
}

enum status access_parts_decode(struct slice parts, struct access_policy **policy) {
    for (struct decoder in = decoder_make(parts); decoder_left(&in);) {
        uint64_t idx = decode_varint(&in);
        uint64_t revision = decode_varint(&in);
        struct slice rows = decode_bytes(&in);
        if (in.failed || idx >= ACCESS_PARTS || revision == 0 || revision > INT64_MAX ||
            !set_part(policy, (uint32_t)idx, rows, revision))
            return STATUS_CORRUPTION;
    }
    return STATUS_OK;
}

static bool rewrite(struct access_policy **policy, const struct access_row *row, bool with_row) {
    const uint32_t idx = index_of(row->name);
    const struct access_rows old = access_rows_in_part(*policy, idx);
    struct buf rows = {0};
    struct slice name = SLICE_EMPTY;
    size_t i = 0;
    for (; i < old.count && compare_in_part(&old.items[i], row) < 0; i++)
        encode_row(&rows, old.items[i], &name);
    if (with_row) encode_row(&rows, *row, &name);
    for (; i < old.count; i++)
        if (compare_in_part(&old.items[i], row) > 0) encode_row(&rows, old.items[i], &name);
    bool valid =
        set_part(policy, idx, slice_from_buf(&rows), access_policy_summary(*policy).revision + 1);
    buf_done(&rows);
    return valid;
}

bool access_policy_put(struct access_policy **policy, const struct access_row *row) {
    return rewrite(policy, row, true);
}

void access_policy_delete(struct access_policy **policy, const struct access_row *row) {
    ASSERT(rewrite(policy, row, false));
}

void access_policy_copy_part(struct access_policy **policy, const struct access_policy *from,
                             uint32_t part) {
    const struct slice rows = slice_from_buf(&part_at(from, part)->bytes);
    if (!slice_equal(rows, slice_from_buf(&part_at(*policy, part)->bytes)))
        ASSERT(set_part(policy, part, rows, access_policy_summary(*policy).revision + 1));
}

void access_policy_delete_members(struct access_policy **policy, struct slice role) {
    struct access_policy *before = access_policy_ref(*policy);
    const uint64_t bit = role_bit(role);
    for (uint32_t idx = 0; idx < ACCESS_PARTS; idx++) {
        const struct part *part = part_at(before, idx);
        for (size_t i = 0; (part->roles & bit) && i < part->row_count; i++)
            if (part->rows[i].kind == ACCESS_ROW_MEMBER && slice_equal(part->rows[i].item, role))
                access_policy_delete(policy, &part->rows[i]);
    }
    access_policy_unref(before);
}
