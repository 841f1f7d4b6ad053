#include "placement/state/reopenings.h"

bool placement_reopenings_has(const struct placement_reopenings *reopenings,
                              struct placement_promotion promotion) {
    for (uint32_t i = 0; i < reopenings->count; i++) {
        const struct placement_promotion *own = &reopenings->overridden[i];
        if (own->backup_id == promotion.backup_id && own->successor == promotion.successor)
            return true;
    }
    return false;
}

void placement_reopenings_add(struct placement_reopenings *reopenings,
                              struct placement_promotion promotion) {
    struct placement_promotion *all = reopenings->overridden;
    if (reopenings->count == PLACEMENT_REOPENINGS_MAX) {
        reopenings->count--;
        memmove(all, all + 1, reopenings->count * sizeof(*all));
    }
    all[reopenings->count++] = promotion;
}

void placement_reopenings_encode(struct buf *out, const struct placement_reopenings *reopenings) {
    if (reopenings->count == 0) return;
    encode_u8(out, (uint8_t)reopenings->count);
    for (uint32_t i = 0; i < reopenings->count; i++) {
        encode_u64(out, reopenings->overridden[i].backup_id);
        encode_u64(out, reopenings->overridden[i].successor);
    }
}

void placement_reopenings_decode(struct decoder *in, struct placement_reopenings *reopenings) {
    const uint8_t count = decode_u8(in);
    if (count == 0 || count > PLACEMENT_REOPENINGS_MAX) {
        in->failed = true;
        return;
    }
    reopenings->count = count;
    for (uint32_t i = 0; i < count; i++) {
        reopenings->overridden[i].backup_id = decode_u64(in);
        reopenings->overridden[i].successor = decode_u64(in);
    }
}
