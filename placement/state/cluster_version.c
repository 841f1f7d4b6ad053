/* How a node announces the newest cluster version that it understands. */
#include "placement/state/cluster_version.h"

#include <ctype.h>
#include <stdio.h>

#include "placement/limits.h"

#define MARK "/cluster-"
#define DIGITS_MAX 9u /* so many always fit into 32 bits */

uint32_t placement_program_announce(struct placement_program program, struct buf *out) {
    if (program.cluster_version <= CLUSTER_VERSION_AUTOMATIC) {
        buf_append(out, program.version);
        return program.cluster_version;
    }
    char suffix[sizeof(MARK "4294967295")];
    size_t suffix_len =
        (size_t)snprintf(suffix, sizeof(suffix), MARK "%u", program.cluster_version);
    size_t room = PLACEMENT_VERSION_BYTES_MAX - suffix_len;
    if (program.version.len > room) program.version.len = room;
    buf_append(out, program.version);
    buf_append(out, slice_from_text(suffix));
    return CLUSTER_VERSION_AUTOMATIC;
}

struct placement_program placement_program_of(struct slice version, uint32_t range_version) {
    const struct slice mark = SLICE_LITERAL(MARK);
    struct placement_program program = {version, range_version};
    size_t at = version.len;
    while (at > 0 && isdigit(version.data[at - 1]))
        at--;
    if (at == version.len || version.len - at > DIGITS_MAX || at < mark.len ||
        !slice_equal(slice_make(version.data + at - mark.len, mark.len), mark))
        return program;
    uint32_t announced = 0;
    for (size_t i = at; i < version.len; i++)
        announced = announced * 10 + (uint32_t)(version.data[i] - '0');
    program.version.len = at - mark.len;
    if (announced > range_version) program.cluster_version = announced;
    return program;
}
