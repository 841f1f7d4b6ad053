#include "tests/raft/simulation/message.h"

#include "base/memory.h"
#include "raft/lists.h"

struct raft_message message_copy(const struct raft_message *message) {
    struct raft_message copy = *message;
    copy.entries = NULL;
    if (message->entry_count > 0) {
        copy.entries = memory_alloc(message->entry_count * sizeof(*copy.entries));
        for (uint32_t at = 0; at < message->entry_count; at++) {
            copy.entries[at] = message->entries[at];
            (void)payload_ref(copy.entries[at].payload); /* the same pointer comes back */
        }
    }
    if (message->snapshot) copy.snapshot = raft_snapshot_copy(message->snapshot);
    return copy;
}

void message_free(struct raft_message *message) {
    for (uint32_t at = 0; at < message->entry_count; at++) {
        payload_unref(message->entries[at].payload);
    }
    memory_free(message->entries);
    raft_snapshot_free(message->snapshot);
}
