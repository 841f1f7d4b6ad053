#include "tests/placement/harness/same_state.h"

#include "base/assert.h"
#include "placement/state/policy.h"

#define SAME(field) ASSERT(a->field == b->field)
#define SAME_BYTES(field) ASSERT(slice_equal(slice_from_buf(&a->field), slice_from_buf(&b->field)))

static void same_role(const struct role_record *a, const struct role_record *b) {
    SAME(role);
    SAME(backup_id);
    SAME(owner);
    SAME(beats);
    SAME(moment_ts);
    SAME(begun_ts);
    SAME(manifest);
    SAME(promoted_ts);
    SAME(is_planned);
    ASSERT(strcmp(a->trouble, b->trouble) == 0);
}

static void same_history(const struct placement_history *a, const struct placement_history *b) {
    same_role(&a->role, &b->role);
    SAME(permitted_ts);
    SAME(last_generation);
    SAME(restore_phase);
    SAME(restore_id);
    SAME(hold_count);
    for (uint32_t i = 0; i < a->hold_count; i++) {
        ASSERT(slice_equal(a->holds[i].name, b->holds[i].name));
        SAME(holds[i].ts);
        SAME(holds[i].generation);
        SAME(holds[i].state);
    }
}

static void same_node(const struct placement_node *a, const struct placement_node *b) {
    ASSERT(placement_uuid_equal(&a->uuid, &b->uuid));
    SAME(node_id);
    SAME(incarnation);
    SAME(predecessor);
    SAME(unconfirmed);
    SAME(synced_sequence);
    SAME(range_version);
    SAME(state);
    SAME_BYTES(address);
    SAME_BYTES(version);
    SAME_BYTES(name);
    SAME_BYTES(labels);
    SAME_BYTES(said_name);
    SAME_BYTES(said_labels);
    SAME(weight_millis);
    SAME(certified_s);
}

static void same_descriptor(const struct placement_descriptor *a,
                            const struct placement_descriptor *b) {
    SAME(range_id);
    SAME_BYTES(start);
    SAME_BYTES(end);
    SAME(epoch.conf_version);
    SAME(epoch.span_version);
    SAME(next_replica_id);
    SAME(replica_count);
    for (uint32_t i = 0; i < a->replica_count; i++) {
        SAME(replicas[i].replica_id);
        SAME(replicas[i].node_id);
        SAME(replicas[i].role);
    }
}

static void same_member(const struct placement_member *a, const struct placement_member *b) {
    ASSERT(placement_uuid_equal(&a->uuid, &b->uuid));
    SAME(member_id);
    SAME(command_version);
    SAME(fate);
    ASSERT(strcmp(a->address, b->address) == 0 && strcmp(a->name, b->name) == 0);
}

static void same_token(const struct placement_join_token *a, const struct placement_join_token *b) {
    ASSERT(memcmp(a->secret_digest, b->secret_digest, PLACEMENT_DIGEST_BYTES) == 0);
    ASSERT(memcmp(a->request_digest, b->request_digest, PLACEMENT_DIGEST_BYTES) == 0);
    SAME(expires_ms);
    SAME(spent);
}

/* In parts, the revisions must be the same too. */
static void assert_same_policy(const struct placement_state *a, const struct placement_state *b) {
    struct buf bytes[2] = {0};
    for (size_t i = 0; i < 2; i++) {
        const struct placement_state *state = i ? b : a;
        if (placement_policy_is_in_parts(state))
            access_parts_encode(&bytes[i], state->policy, 0);
        else
            access_policy_encode_whole(&bytes[i], state->policy);
    }
    ASSERT(slice_equal(slice_from_buf(&bytes[0]), slice_from_buf(&bytes[1])));
    buf_done(&bytes[0]);
    buf_done(&bytes[1]);
}

void assert_same_state(const struct placement_state *a, const struct placement_state *b) {
    SAME(cluster_id);
    SAME(site);
    SAME(replication_factor);
    SAME(birth_nodes);
    SAME(split_key_count);
    SAME_BYTES(split_keys);
    SAME(born);
    SAME(next_node_id);
    SAME(next_range_id);
    SAME(range_version);
    SAME(timestamp_bound);
    SAME(plaintext_expiry_ms);
    SAME(book_version);
    SAME(node_count);
    SAME(range_count);
    SAME(unconfirmed);
    ASSERT(!a->policy == !b->policy);
    if (a->policy) assert_same_policy(a, b);
    SAME(command_version);
    SAME(members.next_id);
    SAME(members.count);
    SAME(options.setting_count);
    SAME(options.rule_count);
    SAME(options.isolations.count);
    SAME(options.splits.count);
    for (uint32_t i = 0; i < a->node_count; i++)
        same_node(&a->nodes[i], &b->nodes[i]);
    for (uint32_t i = 0; i < a->range_count; i++) {
        SAME(ranges[i].confirmed);
        same_descriptor(&a->ranges[i].descriptor, &b->ranges[i].descriptor);
    }
    for (uint32_t i = 0; i < a->members.count; i++)
        same_member(&a->members.items[i], &b->members.items[i]);
    for (uint32_t i = 0; i < a->options.setting_count; i++) {
        SAME_BYTES(options.settings[i].key);
        SAME_BYTES(options.settings[i].value);
    }
    for (uint32_t i = 0; i < a->options.rule_count; i++)
        SAME_BYTES(options.rules[i].bytes);
    for (uint32_t i = 0; i < a->options.isolations.count; i++)
        SAME_BYTES(options.isolations.items[i].prefix);
    for (uint32_t i = 0; i < a->options.splits.count; i++) {
        SAME_BYTES(options.splits.items[i].key);
        SAME(options.splits.items[i].until_ms);
    }
    same_history(&a->history, &b->history);
    SAME(answers.forgotten);
    SAME(answers.count);
    for (uint32_t i = 0; i < a->answers.count; i++) {
        SAME(answers.items[i].id.client);
        SAME(answers.items[i].id.serial);
        SAME(answers.items[i].result.status);
        SAME(answers.items[i].result.subject);
        ASSERT(slice_equal(a->answers.items[i].result.text, b->answers.items[i].result.text));
    }
    SAME(join_tokens.count);
    for (uint32_t i = 0; i < a->join_tokens.count; i++)
        same_token(&a->join_tokens.items[i], &b->join_tokens.items[i]);
}

void assert_state_is_stored(const struct placement_state *state, struct storage_engine *engine) {
    struct placement_state loaded, restored;
    struct buf snapshot = {0};
    placement_state_init(&loaded);
    placement_state_init(&restored);
    placement_state_snapshot(state, &snapshot);
    ASSERT(placement_state_load(&loaded, engine) == STATUS_OK);
    ASSERT(placement_state_restore(&restored, slice_from_buf(&snapshot)) == STATUS_OK);
    assert_same_state(state, &loaded);
    assert_same_state(state, &restored);
    placement_state_done(&loaded);
    placement_state_done(&restored);
    buf_done(&snapshot);
}
