#include "layers/backup/feed/owner.h"

#define TAG UINT64_C(0x51c1d00000000000)
#define TAG_MASK UINT64_C(0xfffff00000000000)
#define HASH_MASK UINT64_C(0x00000ffffff00000)
#define RANDOM_MASK UINT64_C(0x00000000000fffff)

static bool has_tag(uint64_t owner) {
    return (owner & TAG_MASK) == TAG;
}

static uint64_t hash_of(struct slice sink_id) {
    return checksum64_seeded(sink_id, TAG) & HASH_MASK;
}

uint64_t backup_feed_owner_next(const struct backup_feed_config *config, uint64_t previous) {
    if (config->sink_id.len == 0 && !has_tag(previous)) return config->owner;
    const uint64_t hash = config->sink_id.len > 0 ? hash_of(config->sink_id) : previous & HASH_MASK;
    const uint64_t owner = TAG | hash | (config->owner & RANDOM_MASK);
    return owner == previous ? owner ^ 1 : owner; /* only another owner fences the previous one */
}

bool backup_feed_owner_has_other_sink(uint64_t owner, struct slice sink_id) {
    return sink_id.len > 0 && has_tag(owner) && (owner & HASH_MASK) != hash_of(sink_id);
}
