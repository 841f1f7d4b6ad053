/* A plea says that a party's requests at a node are slow, and how little that party asks for. Every
 * router then holds back the parties that ask for more (router/fair/door.h).
 *
 * It travels as the call id of a GET for the range RANGE_PLEA_RANGE_ID, which cannot exist:
 *
 *   bit 63: 1 ‖ bits 62 to 56: 0 ‖ bits 55 to 24: party ‖ bits 23 to 0: load
 *
 * A load of 0 only asks. If the node has a fresh plea, it answers NO_RANGE with that plea as the
 * call id. Otherwise it does not answer. Since cluster version 6. */
#ifndef FLOTILLA_RANGE_PLEA_H
#define FLOTILLA_RANGE_PLEA_H

#include <stdbool.h>
#include <stdint.h>

#define RANGE_PLEA_RANGE_ID UINT64_MAX
#define RANGE_PLEA_LOAD_MAX 0xffffffU
#define RANGE_PLEA_MARK 0x80U
/* A plea is passed on, and shrinks windows, for so long. */
#define RANGE_PLEA_FRESH_US 200000U
/* Only after so long does it give way to the plea of a heavier party. */
#define RANGE_PLEA_KEPT_US 1000000U

struct range_plea {
    uint32_t party;
    uint32_t load; /* the work that it has had open lately; 0: there is no plea */
};

static inline uint64_t range_plea_pack(struct range_plea plea) {
    uint32_t load = plea.load < RANGE_PLEA_LOAD_MAX ? plea.load : RANGE_PLEA_LOAD_MAX;
    return (uint64_t)RANGE_PLEA_MARK << 56 | (uint64_t)plea.party << 24 | load;
}

static inline bool range_plea_is_packed(uint64_t call_id) {
    return call_id >> 56 == RANGE_PLEA_MARK;
}

static inline struct range_plea range_plea_unpack(uint64_t call_id) {
    return (struct range_plea){.party = (uint32_t)(call_id >> 24),
                               .load = (uint32_t)(call_id & RANGE_PLEA_LOAD_MAX)};
}

/* Doors and nodes keep one plea: that of the lightest party. */
static inline bool range_plea_replaces(struct range_plea plea, struct range_plea kept,
                                       uint64_t kept_for_us) {
    return plea.load > 0 && (kept.load == 0 || plea.load <= kept.load || plea.party == kept.party ||
                             kept_for_us >= RANGE_PLEA_KEPT_US);
}

#endif
