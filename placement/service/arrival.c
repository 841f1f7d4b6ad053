/* The rules of a member's start (placement/arrival.h).
 *
 * 1. It is refused while another process of its directory answers.
 * 2. It is refused if its peers know of a later start or a longer log of its directory.
 * 3. At its recorded address, it takes part.
 * 4. At another address, it joins the members that have stayed, once they miss its predecessor.
 *    If they start after it, that predecessor may be about to start too, and gets some time.
 * 5. If a majority has moved instead, it leaves the recorded addresses alone. Its first leader logs
 *    a RELOCATE before it serves, which begins a new site.
 * 6. A member follows to a later site only if it has applied nothing since that site began.
 *
 *   ASKING -> SETTLED      by 3 and 4
 *   ASKING -> RELOCATING   by 5 and 6
 *   RELOCATING -> SETTLED  when the new site or its new address is applied
 *
 * Invariants:
 * A1  The verdict that ends ASKING is reached once, and no RELOCATE is proposed before it.
 * A2  A proposed site begins after all that the member has applied, which rule 6 relies on. */
#include "placement/arrival.h"

#include <inttypes.h>

#include "base/address.h"
#include "base/assert.h"
#include "base/memory.h"
#include "placement/service/service.h"
#include "raft/membership/id_set.h"

#define LATE_GROUP_PATIENCE_US (UINT64_C(30) * 1000 * 1000)

enum phase { ASKING, RELOCATING, SETTLED };

/* What a member of this cluster has answered in the present round. */
struct answer {
    uint64_t member_id; /* 0: there was none */
    uint64_t incarnation, site, applied_index;
    bool moved;
    uint64_t leader; /* that it follows as a voter; 0: none */
    /* What it knows of this directory. */
    bool hears;
    uint64_t heard_incarnation, durable_index;
};

struct contact {
    char address[PLACEMENT_ADDRESS_BYTES_MAX + 1];
    bool given;   /* by the operator, and not merely recorded */
    bool asked;   /* in the present round */
    bool foreign; /* it has answered for another cluster, which was logged */
    struct answer answer;
};

struct placement_arrival {
    enum phase phase;
    uint64_t incarnation;
    char address[PLACEMENT_ADDRESS_BYTES_MAX + 1];
    uint64_t patient_until_us; /* rule 4 */
    /* The state at the verdict, while RELOCATING. */
    uint64_t former_site;
    struct placement_members former;
    uint64_t proposed_term; /* in which this member has proposed the RELOCATE */
    uint32_t count;
    struct contact contacts[PLACEMENT_ARRIVAL_ADDRESSES_MAX];
};

/* NULL: it has no record. */
static const char *recorded_address(const struct placement_members *members, uint64_t member_id) {
    for (uint32_t i = 0; i < members->count; i++)
        if (members->items[i].member_id == member_id) return members->items[i].address;
    return NULL;
}

/* A lone member without an address cannot tell, so each of its starts counts as a move. */
static bool is_elsewhere(const struct placement_driver *driver,
                         const struct placement_members *members) {
    const char *recorded = recorded_address(members, driver->config.member_id);
    const char *address = driver->arrival->address;
    return recorded && (address[0] ? strcmp(recorded, address) != 0 : members->count == 1);
}

static enum phase phase_of(const struct placement_driver *driver) {
    const struct placement_arrival *arrival = driver->arrival;
    if (!arrival) return SETTLED;
    if (arrival->phase != RELOCATING) return arrival->phase;
    bool recorded =
        is_elsewhere(driver, &arrival->former) && !is_elsewhere(driver, &driver->state.members);
    return recorded || driver->state.site != arrival->former_site ? SETTLED : RELOCATING;
}

bool placement_driver_has_moved(const struct placement_driver *driver) {
    enum phase phase = phase_of(driver);
    return phase == RELOCATING || (phase == ASKING && is_elsewhere(driver, &driver->state.members));
}

struct slice placement_driver_member_address(const struct placement_driver *driver,
                                             uint64_t member_id) {
    const char *address = recorded_address(&driver->state.members, member_id);
    if (!address || address_parse(slice_from_text(address), ADDRESS_TO_DIAL, NULL))
        return SLICE_EMPTY;
    if (!placement_driver_has_moved(driver)) return slice_from_text(address);
    const char *former = recorded_address(&driver->arrival->former, member_id);
    return former && strcmp(former, address) != 0 ? slice_from_text(address) : SLICE_EMPTY;
}

bool placement_driver_complete_arrival(struct placement_driver *driver) {
    enum phase phase = phase_of(driver);
    if (phase != RELOCATING) return phase == SETTLED;
    if (driver->arrival->proposed_term == raft_term(driver->raft)) return false;
    const struct placement_command command = {
        .kind = PLACEMENT_RELOCATE,
        .site = placement_site(driver->applied.index + 1, prng_next(&driver->prng))};
    ASSERT_CMP(placement_site_index(command.site), >, driver->applied.index); /* A2 */
    /* Dropped: the next turn tries again. */
    if (placement_driver_propose(driver, &command, NULL) == STATUS_OK)
        driver->arrival->proposed_term = raft_term(driver->raft);
    return false;
}

/* ---- asking ---- */

static struct contact *find_contact(struct placement_arrival *arrival, struct slice address) {
    for (uint32_t i = 0; i < arrival->count; i++)
        if (slice_equal(slice_from_text(arrival->contacts[i].address), address))
            return &arrival->contacts[i];
    return NULL;
}

static void add_contact(struct placement_arrival *arrival, struct slice address, bool given) {
    if (address_parse(address, ADDRESS_TO_DIAL, NULL)) return;
    struct contact *contact = find_contact(arrival, address);
    if (!contact && arrival->count < PLACEMENT_ARRIVAL_ADDRESSES_MAX) {
        contact = &arrival->contacts[arrival->count++];
        memcpy(contact->address, address.data, address.len);
    }
    if (contact && given) contact->given = true;
}

void placement_driver_arrive(struct placement_driver *driver,
                             const struct placement_newcomer *newcomer) {
    const struct placement_members *members = &driver->state.members;
    struct placement_arrival *arrival = MEMORY_NEW(struct placement_arrival);
    ASSERT(!driver->arrival && !driver->serving_term &&
           newcomer->address.len < sizeof(arrival->address));
    driver->arrival = arrival;
    arrival->incarnation = newcomer->incarnation;
    if (newcomer->address.len > 0)
        memcpy(arrival->address, newcomer->address.data, newcomer->address.len);
    if (!driver->state.cluster_id) return;
    /* A cloned machine advertises the address of its original. */
    add_contact(arrival, newcomer->address, false);
    for (uint32_t i = 0; i < members->count; i++)
        add_contact(arrival, slice_from_text(members->items[i].address), false);
    for (struct slice rest = newcomer->contacts; rest.len > 0;)
        add_contact(arrival, slice_next_item(&rest), true);
}

void placement_driver_note_caller(struct placement_driver *driver, struct slice address) {
    if (phase_of(driver) == ASKING) add_contact(driver->arrival, address, true);
}

const char *placement_driver_next_to_ask(struct placement_driver *driver) {
    for (uint32_t i = 0; i < driver->arrival->count; i++) {
        struct contact *contact = &driver->arrival->contacts[i];
        if (contact->asked) continue;
        contact->asked = true;
        return contact->address;
    }
    return NULL;
}

/* Rule 6, for whichever of the two is at the earlier site. */
static bool shares_history(const struct placement_driver *driver, const struct answer *answer) {
    uint64_t site = driver->state.site;
    if (answer->site > site) return driver->applied.index < placement_site_index(answer->site);
    return answer->site == site || answer->applied_index < placement_site_index(site);
}

/* One that has stayed at an earlier site has to follow of its own accord. */
static bool is_peer(const struct placement_driver *driver, const struct answer *answer) {
    return answer->member_id && answer->member_id != driver->config.member_id &&
           shares_history(driver, answer) && (answer->moved || answer->site >= driver->state.site);
}

static void note_cluster(const struct placement_driver *driver, struct contact *contact,
                         uint64_t cluster_id) {
    bool foreign = cluster_id != 0 && cluster_id != driver->state.cluster_id;
    if (foreign && !contact->foreign)
        log_error("placement_foreign",
                  "reason=\"this member belongs to cluster %016" PRIx64 ", but %s serves cluster "
                  "%016" PRIx64 ": check --join\"",
                  driver->state.cluster_id, contact->address, cluster_id);
    contact->foreign = foreign;
}

void placement_driver_take_list(struct placement_driver *driver, const char *address,
                                const struct placement_member_list *list) {
    struct contact *contact = find_contact(driver->arrival, slice_from_text(address));
    if (contact) note_cluster(driver, contact, list->cluster_id);
    if (!contact || list->cluster_id != driver->state.cluster_id) return;
    struct answer *answer = &contact->answer;
    *answer = (struct answer){.member_id = list->self,
                              .incarnation = list->incarnation,
                              .site = list->site,
                              .applied_index = list->applied_index,
                              .moved = list->moved};
    for (uint32_t i = 0; i < list->count && is_peer(driver, answer); i++) {
        const struct placement_member_status *member = &list->members[i];
        if (member->member_id == list->self && member->voter) answer->leader = list->leader;
        if (member->leads) add_contact(driver->arrival, member->address, contact->given);
        if (member->member_id != driver->config.member_id) continue;
        add_contact(driver->arrival, member->address, false);
        answer->hears = member->alive;
        answer->heard_incarnation = member->incarnation;
        answer->durable_index = member->durable_index;
    }
}

uint64_t placement_driver_incarnation(const struct placement_driver *driver) {
    return driver->arrival ? driver->arrival->incarnation : 0;
}

/* ---- judging ---- */

/* Rule 1. A running member yields only to a successor that its own group has taken in. */
static bool is_rival(const struct placement_driver *driver, const struct contact *contact) {
    const struct placement_arrival *arrival = driver->arrival;
    const struct answer *answer = &contact->answer;
    if (answer->member_id != driver->config.member_id ||
        answer->incarnation == arrival->incarnation)
        return false;
    bool in_group = !answer->moved && answer->site == driver->state.site;
    if (arrival->phase != ASKING) return in_group && answer->incarnation > arrival->incarnation;
    return in_group || placement_driver_has_moved(driver) ||
           strcmp(contact->address, arrival->address) == 0;
}

/* Rule 2. */
static bool knows_more(const struct placement_driver *driver, const struct answer *answer) {
    return answer->durable_index > driver->host.log.last_index ||
           placement_incarnation_starts(answer->heard_incarnation) >=
               placement_incarnation_starts(driver->arrival->incarnation);
}

static enum status check_answers(const struct placement_driver *driver, struct buf *why) {
    const struct placement_arrival *arrival = driver->arrival;
    for (uint32_t i = 0; i < arrival->count; i++) {
        if (!is_rival(driver, &arrival->contacts[i])) continue;
        buf_printf(
            why,
            "placement member %" PRIu64
            " is running at %s with a copy of this data directory" PLACEMENT_WAY_OUT_OF_A_COPY,
            driver->config.member_id, arrival->contacts[i].address);
        return STATUS_MISMATCH;
    }
    for (uint32_t i = 0; i < arrival->count && arrival->phase == ASKING; i++) {
        const struct contact *contact = &arrival->contacts[i];
        const struct answer *answer = &contact->answer;
        if (is_peer(driver, answer) && knows_more(driver, answer))
            buf_printf(why,
                       "the data directory of placement member %" PRIu64 " is older than what the "
                       "member at %s knows of it: put the newest directory back, or start with an "
                       "empty --data-dir and --join" PLACEMENT_WAY_OUT_OF_A_COPY,
                       driver->config.member_id, contact->address);
        else if (answer->member_id && contact->given && !shares_history(driver, answer) &&
                 placement_driver_has_moved(driver))
            buf_printf(why,
                       "the placement member at %s belongs to another copy of this cluster: "
                       "correct --join, or start with an empty --data-dir",
                       contact->address);
        else
            continue;
        return STATUS_MISMATCH;
    }
    return STATUS_OK;
}

/* If --join names new addresses, it says who belongs here, and recorded addresses do not count. */
static bool has_new_list(const struct placement_arrival *arrival) {
    for (uint32_t i = 0; i < arrival->count; i++)
        if (arrival->contacts[i].given && arrival->contacts[i].answer.moved) return true;
    return false;
}

static bool counts(const struct placement_driver *driver, const struct contact *contact) {
    const struct placement_arrival *arrival = driver->arrival;
    if (!is_peer(driver, &contact->answer)) return false;
    if (contact->given || contact->answer.moved || !placement_driver_has_moved(driver)) return true;
    if (arrival->phase == RELOCATING) return contact->answer.site > driver->state.site;
    return !has_new_list(arrival);
}

/* Only a leader hears everybody, so its followers cannot tell. */
static bool misses_predecessor(const struct answer *answer) {
    return !answer->leader || (answer->leader == answer->member_id && !answer->hears);
}

static enum phase choose(struct placement_driver *driver) {
    struct placement_arrival *arrival = driver->arrival;
    const struct raft_id_set *voters = &driver->conf.voters;
    bool stayed = false, missed = false, heard = false, later_site = false;
    struct raft_id_set moved = {.count = 1, .ids = {driver->config.member_id}};
    for (uint32_t i = 0; i < arrival->count; i++) {
        const struct answer *answer = &arrival->contacts[i].answer;
        if (!counts(driver, &arrival->contacts[i])) continue;
        heard = heard || answer->hears;
        if (answer->site > driver->state.site) {
            later_site = true;
        } else if (!answer->moved) {
            stayed = true;
            missed = missed || misses_predecessor(answer);
        } else if (!raft_id_set_add(&moved, answer->member_id)) {
            break;
        }
    }
    if (!placement_driver_has_moved(driver)) {
        if (heard && !arrival->address[0]) return ASKING; /* nobody can ask its predecessor */
        return later_site && !stayed ? RELOCATING : SETTLED;
    }
    if (heard) return ASKING;
    if (later_site) return RELOCATING;
    bool waited = has_new_list(arrival) || driver->now_us >= arrival->patient_until_us;
    if (stayed) return missed && waited ? SETTLED : ASKING;
    arrival->patient_until_us = driver->now_us + LATE_GROUP_PATIENCE_US;
    uint32_t votes = 0;
    for (uint32_t i = 0; i < moved.count; i++)
        votes += raft_id_set_has(voters, moved.ids[i]);
    return 2 * votes > voters->count ? RELOCATING : ASKING;
}

static enum status admit(struct placement_driver *driver, struct buf *why) {
    struct placement_arrival *arrival = driver->arrival;
    ASSERT(arrival->phase == ASKING && arrival->proposed_term == 0); /* A1 */
    arrival->phase = choose(driver);
    if (arrival->phase == ASKING) {
        buf_printf(why, "this member has moved, and waits until the others notice that its former "
                        "process is gone, or a majority has moved too: list the present addresses "
                        "of all members in --join");
        return STATUS_UNAVAILABLE;
    }
    arrival->former_site = driver->state.site;
    arrival->former = driver->state.members;
    driver->wakened = true;
    return STATUS_OK;
}

/* A member that dials a recorded address already must not link it with a later site. */
static bool may_follow(struct placement_driver *driver) {
    for (uint32_t i = 0; i < driver->state.members.count; i++) {
        uint64_t member_id = driver->state.members.items[i].member_id;
        struct slice address = placement_driver_member_address(driver, member_id);
        const struct contact *contact = find_contact(driver->arrival, address);
        if (member_id != driver->config.member_id && address.len > 0 &&
            !(contact && contact->answer.site > driver->state.site))
            return false;
    }
    return true;
}

enum status placement_driver_judge_arrival(struct placement_driver *driver,
                                           placement_peer_fn *found, void *ctx, struct buf *why) {
    struct placement_arrival *arrival = driver->arrival;
    enum status status = check_answers(driver, why);
    if (status == STATUS_OK && arrival->phase == ASKING) status = admit(driver, why);
    bool follows = may_follow(driver);
    for (uint32_t i = 0; i < arrival->count; i++) {
        struct contact *contact = &arrival->contacts[i];
        bool left_behind = !follows && contact->answer.site > driver->state.site;
        if (status == STATUS_OK && counts(driver, contact) && !left_behind)
            found(ctx, contact->answer.member_id, contact->address);
        contact->asked = false;
        contact->answer = (struct answer){0};
    }
    return status;
}
