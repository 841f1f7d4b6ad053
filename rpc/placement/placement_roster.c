/* Which addresses a client of placement knows: those that it was given, and those that answers
 * have named since.
 *
 * Given addresses stay for good. Any answer adds members; only the leading member's retires those
 * that have left. An address that was learned may come to belong to another cluster, so answers
 * count only if they carry the cluster id that came with the addresses. Copies of a cluster
 * share that id, and differ in their site.
 *
 * As text, for a restart:  cluster id in 16 hexadecimal digits ‖ ' ' ‖ addresses, comma-separated
 */
#include <inttypes.h>

#include "base/address.h"
#include "base/assert.h"
#include "base/hex.h"
#include "base/log.h"
#include "rpc/grpc/wire.h"
#include "rpc/placement/placement_client_internal.h"

#define OUTCOME 1U /* field of every response */
/* Fields of an outcome. */
#define LEADER 4U
#define MEMBERS 5U
#define MEMBERS_CURRENT 6U
#define CLUSTER_ID 7U
#define SITE 8U

/* ---- the table ---- */

static struct slice address_at(const struct placement_client *client, uint32_t at) {
    return slice_from_text(rpc_client_address(client->members[at]));
}

uint32_t placement_client_find(const struct placement_client *client, struct slice address) {
    for (uint32_t at = 0; at < client->member_count; at++)
        if (slice_equal(address_at(client, at), address)) return at;
    return PLACEMENT_CLIENT_MEMBERS_MAX;
}

uint32_t placement_client_choices(const struct placement_client *client) {
    uint32_t count = 0;
    for (uint32_t at = 0; at < client->member_count; at++)
        count += !client->roster.retired[at];
    return count;
}

/* A new place, or else that of a retired member which nobody asks. */
static uint32_t free_place(const struct placement_client *client) {
    if (client->member_count < PLACEMENT_CLIENT_MEMBERS_MAX) return client->member_count;
    for (uint32_t at = 0; at < client->member_count; at++) {
        bool asked = client->roster.calls[at] > 0 || at == client->cursor.at ||
                     at == client->oracle.cursor.at || at == client->oracle.member;
        if (client->roster.retired[at] && !asked) return at;
    }
    return PLACEMENT_CLIENT_MEMBERS_MAX;
}

void placement_client_add(struct placement_client *client, struct slice address) {
    char text[ADDRESS_BYTES_MAX + 1];
    uint32_t at = free_place(client);
    ASSERT(address.len < sizeof(text));
    if (at == PLACEMENT_CLIENT_MEMBERS_MAX) return;
    memcpy(text, address.data, address.len);
    text[address.len] = '\0';
    struct rpc_client *former = client->members[at];
    client->members[at] = rpc_client_new(client->loop, text);
    rpc_client_expect(client->members[at], "placement");
    client->roster.retired[at] = client->roster.of_site[at] = client->roster.listed[at] = false;
    client->roster.foreign[at] = 0;
    client->cursor.failed_us[at] = client->oracle.cursor.failed_us[at] = 0;
    if (at == client->member_count) client->member_count++;
    rpc_client_free(former);
}

void placement_client_learn(struct placement_client *client, struct slice address) {
    if (address_parse(address, ADDRESS_TO_DIAL, NULL)) return;
    uint32_t at = placement_client_find(client, address);
    if (at < client->member_count)
        client->roster.retired[at] = false;
    else
        placement_client_add(client, address);
}

/* ---- lists of addresses ---- */

static bool lists(struct slice list, struct slice wanted) {
    while (list.len)
        if (slice_equal(slice_next_item(&list), wanted)) return true;
    return false;
}

static void learn_all(struct placement_client *client, struct slice list) {
    while (list.len)
        placement_client_learn(client, slice_next_item(&list));
}

static void retire_all_but(struct placement_client *client, struct slice list) {
    for (uint32_t at = client->roster.given_count; at < client->member_count; at++)
        client->roster.retired[at] = !lists(list, address_at(client, at));
}

/* ---- as text ---- */

static void report(struct placement_client *client) {
    struct placement_roster *roster = &client->roster;
    if (!roster->changed) return;
    struct buf text = {0};
    buf_printf(&text, "%016" PRIx64, roster->cluster_id);
    for (uint32_t at = 0; at < client->member_count; at++)
        if (!roster->retired[at])
            buf_printf(&text, "%c%s", at == 0 ? ' ' : ',', rpc_client_address(client->members[at]));
    roster->changed(roster->ctx, slice_from_buf(&text));
    buf_done(&text);
}

void placement_client_report_roster(struct placement_client *client, placement_roster_fn *changed,
                                    void *ctx) {
    client->roster.changed = changed;
    client->roster.ctx = ctx;
}

bool placement_roster_parse(struct slice text, uint64_t *ret_cluster_id,
                            struct slice *ret_addresses) {
    uint64_t cluster_id = 0;
    if (text.len <= HEX_ID_DIGITS || text.data[HEX_ID_DIGITS] != ' ') return false;
    const struct slice digits = slice_make(text.data, HEX_ID_DIGITS);
    if (!hex_is_lower_case(digits) || !hex_parse_id(digits, &cluster_id)) return false;
    struct slice addresses =
        slice_make(text.data + HEX_ID_DIGITS + 1, text.len - HEX_ID_DIGITS - 1);
    if (cluster_id == 0 || address_list_problem(addresses)) return false;
    *ret_cluster_id = cluster_id;
    *ret_addresses = addresses;
    return true;
}

enum status placement_client_recall(struct placement_client *client, struct slice text) {
    uint64_t cluster_id;
    struct slice addresses;
    if (!placement_roster_parse(text, &cluster_id, &addresses)) return STATUS_CORRUPTION;
    for (uint32_t at = 0; at < client->roster.given_count; at++) {
        if (!lists(addresses, address_at(client, at))) continue;
        client->roster.cluster_id = cluster_id;
        learn_all(client, addresses);
        return STATUS_OK;
    }
    return STATUS_MISMATCH;
}

/* ---- members of other clusters ---- */

void placement_client_bind(struct placement_client *client, _Atomic uint64_t *cluster_id) {
    client->roster.bound_id = cluster_id;
}

static uint64_t bound_id(const struct placement_roster *roster) {
    return roster->bound_id ? *roster->bound_id : 0;
}

void placement_client_explain_foreign(const struct placement_client *client, uint32_t at,
                                      struct buf *text) {
    const struct placement_roster *roster = &client->roster;
    uint64_t own = bound_id(roster) ? bound_id(roster) : roster->cluster_id;
    buf_printf(text,
               "this process belongs to cluster %016" PRIx64
               ", but this placement serves %scluster "
               "%016" PRIx64 ": check the address %s",
               own, own == roster->foreign[at] ? "another copy of " : "", roster->foreign[at],
               rpc_client_address(client->members[at]));
    if (own != roster->foreign[at])
        buf_printf(text, "; if placement has lost its data, restore it (docs/troubleshooting.md)");
}

void placement_client_note_foreign(struct placement_client *client, uint32_t at,
                                   uint64_t cluster_id) {
    if (client->roster.foreign[at] == cluster_id) return;
    client->roster.foreign[at] = cluster_id;
    struct buf text = {0};
    placement_client_explain_foreign(client, at, &text);
    log_error("placement_foreign", "reason=\"%s\"", buf_text(&text));
    buf_done(&text);
}

bool placement_client_is_unproven(const struct placement_client *client, uint32_t at) {
    const struct placement_roster *roster = &client->roster;
    return roster->foreign[at] ||
           (bound_id(roster) && roster->given_count > 1 && !roster->of_site[at]);
}

bool placement_client_is_misdirected(const struct placement_client *client) {
    for (uint32_t at = 0; at < client->roster.given_count; at++)
        if (!client->roster.foreign[at]) return false;
    return !client->roster.confirmed;
}

/* ---- answers ---- */

struct placement_news placement_read_news(struct slice response) {
    struct decoder in = decoder_make(response);
    struct rpc_wire_field field;
    struct slice outcome = SLICE_EMPTY;
    struct placement_news news = {0};
    while (outcome.len == 0 && rpc_wire_next(&in, &field))
        if (field.number == OUTCOME && field.type == RPC_WIRE_BYTES) outcome = field.bytes;
    for (in = decoder_make(outcome); rpc_wire_next(&in, &field);) {
        if (field.type == RPC_WIRE_BYTES) {
            if (field.number == LEADER) news.leader = field.bytes;
            if (field.number == MEMBERS) news.members = field.bytes;
        } else {
            if (field.number == MEMBERS_CURRENT) news.current = field.value != 0;
            if (field.number == CLUSTER_ID) news.cluster_id = field.value;
            if (field.number == SITE) news.site = field.value;
        }
    }
    return news;
}

/* What was only recalled counts less than the answer from an address that the user gave. */
static bool take_cluster_id(struct placement_client *client, uint32_t asked, uint64_t cluster_id) {
    struct placement_roster *roster = &client->roster;
    bool differs = roster->cluster_id && roster->cluster_id != cluster_id;
    if (differs && (roster->confirmed || asked >= roster->given_count)) return false;
    uint64_t bound = 0;
    if (roster->bound_id && !atomic_compare_exchange_strong(roster->bound_id, &bound, cluster_id) &&
        bound != cluster_id)
        return false;
    if (differs) retire_all_but(client, SLICE_EMPTY);
    roster->cluster_id = cluster_id;
    roster->confirmed = true;
    return true;
}

/* Only an address that led to this client's own placement can tell it that placement has moved. */
bool placement_client_hear_site(struct placement_client *client, uint32_t asked, uint64_t site) {
    struct placement_roster *roster = &client->roster;
    if (roster->has_site && site != roster->site && !roster->of_site[asked]) return false;
    roster->site = site;
    roster->has_site = roster->of_site[asked] = true;
    return true;
}

static void take_members(struct placement_client *client, uint32_t asked,
                         const struct placement_news *news) {
    /* A lone member is the one that has just answered, under whatever name. */
    if (memchr(news->members.data, ',', news->members.len)) learn_all(client, news->members);
    struct placement_roster *roster = &client->roster;
    for (uint32_t at = 0; at < client->member_count; at++) {
        if (lists(news->members, address_at(client, at)))
            roster->listed[at] = roster->of_site[at] = true;
        else if (news->current && roster->listed[at] && at != asked) /* a copy may start there */
            roster->listed[at] = roster->of_site[at] = false;
    }
    if (!news->current) return;
    retire_all_but(client, news->members);
    client->roster.retired[asked] = false;
    report(client);
}

bool placement_client_hear_response(struct placement_client *client, uint32_t asked,
                                    struct slice response) {
    const struct placement_news news = placement_read_news(response);
    if (news.cluster_id && (!take_cluster_id(client, asked, news.cluster_id) ||
                            !placement_client_hear_site(client, asked, news.site))) {
        placement_client_note_foreign(client, asked, news.cluster_id);
        return false;
    }
    client->roster.foreign[asked] = 0;
    if (news.cluster_id && news.members.len > 0) take_members(client, asked, &news);
    placement_client_hear_leader(client, &client->cursor, news.leader);
    client->answers += news.current;
    return true;
}
