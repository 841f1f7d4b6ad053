/* A range's partners: the ranges that it often commits with. Placement leads partners on one node,
 * and a node gives them one worker, so that one sync serves all parts of a transaction.
 *
 * A prewrite names a key of another part, and the node knows that key's range if it has a replica
 * of it. Followers count too, so partners are found wherever one node could lead both.
 *
 * A replica names no partners while many prewrites name ranges that its node lacks. Under writes
 * all over the cluster, the few ranges of each node would else look like a set of their own.
 *
 * Placement hears only of partners in two windows in a row. All members of a group count for its
 * anchor's range, so in one window a single group can make partners of any two ranges. */
#include "range/stats/internal.h"

#include <string.h>

#include "range/node/node.h"

#define WINDOW_US_MIN 500000u
#define COMMITS_PER_S_MIN 10u
#define SHARE_DIVISOR 20u    /* a partner takes part in at least this part of the range's writes */
#define ELSEWHERE_DIVISOR 4U /* more than this part of the commits are many */
#define FADE_DIVISOR 4U      /* each window forgets this part of the earlier commits */

/* Only the part at the anchor lists the others. */
static struct slice key_of_other_part(const struct txn_part *part) {
    if (part->other_count == 0) return part->anchor;
    struct decoder others = decoder_make(part->others);
    return decode_bytes(&others);
}

/* Frequent items (Misra and Gries, 1982): no count is too high, and rare ranges make way. */
static void count(struct range_partner_window *window, uint64_t range_id, uint32_t commits) {
    uint32_t rarest = 0;
    for (uint32_t i = 0; i < RANGE_PARTNER_SLOTS; i++) {
        if (window->range_ids[i] == range_id) {
            window->commits[i] += commits;
            return;
        }
        if (window->commits[i] < window->commits[rarest]) rarest = i;
    }
    uint32_t cancelled = commits < window->commits[rarest] ? commits : window->commits[rarest];
    for (uint32_t i = 0; i < RANGE_PARTNER_SLOTS; i++)
        window->commits[i] -= cancelled;
    if (commits == cancelled) return;
    window->range_ids[rarest] = range_id;
    window->commits[rarest] = commits - cancelled;
}

void range_partners_note(struct range_replica *replica, const struct txn_command *command) {
    struct range_partner_window *window = &replica->partners->window;
    if (!command->part && window->writes > 0) window->writes++;
    if (!command->part || command->part->phase != TXN_PREWRITE) return;
    if (window->writes == 0) window->since_us = replica->worker->now_us;
    uint32_t weight = range_rates_weight(command);
    window->writes += weight;
    uint64_t range_id =
        range_spans_holder(replica->worker->store->spans, key_of_other_part(command->part));
    replica->partners->commits += weight;
    if (range_id == 0) replica->partners->commits_elsewhere += weight;
    if (range_id != 0 && range_id != range_replica_id(replica)) count(window, range_id, weight);
}

static uint32_t busiest(const struct range_partner_window *window) {
    uint32_t at = 0;
    for (uint32_t i = 1; i < RANGE_PARTNER_SLOTS; i++)
        if (window->commits[i] > window->commits[at]) at = i;
    return at;
}

static void find_lasting(struct range_replica_partners *partners,
                         const uint64_t earlier_ids[RANGE_PARTNERS_MAX]) {
    uint32_t found = 0;
    memset(partners->lasting_ids, 0, sizeof(partners->lasting_ids));
    for (uint32_t i = 0; i < RANGE_PARTNERS_MAX && partners->range_ids[i] != 0; i++)
        for (uint32_t j = 0; j < RANGE_PARTNERS_MAX; j++)
            if (earlier_ids[j] == partners->range_ids[i])
                partners->lasting_ids[found++] = partners->range_ids[i];
}

void range_partners_look(struct range_replica *replica) {
    struct range_replica_partners *partners = replica->partners;
    struct range_partner_window *window = &partners->window;
    uint64_t elapsed_us = replica->worker->now_us - window->since_us;
    if (window->writes > 0 ? elapsed_us < WINDOW_US_MIN : partners->range_ids[0] == 0) return;
    uint64_t earlier_ids[RANGE_PARTNERS_MAX];
    memcpy(earlier_ids, partners->range_ids, sizeof(earlier_ids));
    bool is_local = partners->commits_elsewhere * ELSEWHERE_DIVISOR <= partners->commits;
    partners->commits -= partners->commits / FADE_DIVISOR;
    partners->commits_elsewhere -= (partners->commits_elsewhere + FADE_DIVISOR - 1) / FADE_DIVISOR;
    for (uint32_t i = 0; i < RANGE_PARTNERS_MAX; i++) {
        uint32_t at = busiest(window);
        uint64_t commits = window->commits[at];
        bool often = is_local && commits * 1000000 >= COMMITS_PER_S_MIN * elapsed_us &&
                     commits * SHARE_DIVISOR >= window->writes;
        partners->range_ids[i] = often ? window->range_ids[at] : 0;
        if (i == 0) partners->first_has_most = often && 2 * commits > window->writes;
        window->commits[at] = 0;
    }
    find_lasting(partners, earlier_ids);
    *window = (struct range_partner_window){0};
    range_status_stale(replica);
}
