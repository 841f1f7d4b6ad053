/* A congestion signal says that a tenant's requests at a node are slow, and how little that tenant
 * asks for. Every router then throttles the tenants that ask for more (router/admission/queue.h).
 *
 *   SIGNAL := load (bits 0 to 23) and tenant (bits 24 to 55) ‖ 0x80 (bits 56 to 63), as a u64
 *
 * It is the body of a request SIGNAL, in which a load of 0 only asks. The node replies only if it
 * has a fresh signal of a lighter tenant. */
#ifndef FLOTILLA_RANGE_PROTOCOL_CONGESTION_H
#define FLOTILLA_RANGE_PROTOCOL_CONGESTION_H

#include <stdbool.h>
#include <stdint.h>

#define RANGE_SIGNAL_LOAD_MAX 0xffffffU
#define RANGE_SIGNAL_MARK 0x80U
/* The reply to any request SIGNAL while writes wait for the node's disk, and not for each other. */
#define RANGE_SIGNAL_SLOW_DISK ((uint64_t)RANGE_SIGNAL_MARK << 56)
/* A signal is passed on, and shrinks shares, for so long. */
#define RANGE_SIGNAL_FRESH_US 200000U
/* Only after so long does it give way to the signal of a heavier tenant. */
#define RANGE_SIGNAL_KEPT_US 1000000U

struct range_signal {
    uint32_t tenant;
    uint32_t load; /* the work that it has had open lately; 0: there is no signal */
};

static inline uint64_t range_signal_pack(struct range_signal signal) {
    uint32_t load = signal.load < RANGE_SIGNAL_LOAD_MAX ? signal.load : RANGE_SIGNAL_LOAD_MAX;
    return (uint64_t)RANGE_SIGNAL_MARK << 56 | (uint64_t)signal.tenant << 24 | load;
}

static inline struct range_signal range_signal_unpack(uint64_t word) {
    return (struct range_signal){.tenant = (uint32_t)(word >> 24),
                                 .load = (uint32_t)(word & RANGE_SIGNAL_LOAD_MAX)};
}

/* Routers and nodes keep one signal: that of the lightest tenant. */
static inline bool range_signal_replaces(struct range_signal signal, struct range_signal kept,
                                         uint64_t kept_for_us) {
    return signal.load > 0 && (kept.load == 0 || signal.load <= kept.load ||
                               signal.tenant == kept.tenant || kept_for_us >= RANGE_SIGNAL_KEPT_US);
}

#endif
