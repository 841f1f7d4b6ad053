#include "cmd/admin/node_names.h"

#include <ctype.h>
#include <stdlib.h>

#include "base/address.h"
#include "base/config/config_text.h"
#include "base/memory.h"
#include "program/common.h"

#define WORD "node "

void admin_node_names_load(struct admin_node_names *names, const struct admin_asker *asker) {
    struct admin_asker own = *asker;
    own.text = (struct buf){0};
    own.json = NULL;
    if (admin_ask(&own, &(struct placement_admin_request){.what = PLACEMENT_ADMIN_NODES}))
        placement_report_decode_nodes(&names->nodes, own.json);
    buf_done(&own.text);
    cJSON_Delete(own.json);
}

void admin_node_names_load_for(struct admin_node_names *names, struct maintenance *session) {
    cJSON *json = maintenance_ask_placement(
        session, &(struct placement_admin_request){.what = PLACEMENT_ADMIN_NODES});
    if (json) placement_report_decode_nodes(&names->nodes, json);
    cJSON_Delete(json);
    buf_clear(&session->error);
}

void admin_node_names_done(struct admin_node_names *names) {
    placement_report_done(&names->nodes);
}

/* ---- printing ---- */

struct placement_node_word admin_node_word(const struct admin_node_names *names, uint64_t node_id) {
    return placement_report_word(&names->nodes, node_id);
}

/* Digits that go on as in 10.0.0.7:7101 or 3rd-db are an address or a name. */
static bool is_id(const char *word) {
    const size_t digits = strspn(word, "0123456789");
    const char *rest = word + digits;
    if (digits == 0 || word[0] == '0') return false;
    if (rest[0] && strchr(".,:;)", rest[0])) rest++;
    return !isgraph((unsigned char)rest[0]);
}

void admin_name_nodes(const struct admin_node_names *names, struct buf *text) {
    struct buf named = {0};
    char *rest = buf_text(text);
    for (char *word; (word = strstr(rest, WORD));) {
        word += strlen(WORD);
        buf_append(&named, slice_make(rest, (size_t)(word - rest)));
        rest = word;
        if (is_id(word))
            buf_printf(&named, "%s", admin_node_word(names, strtoull(word, &rest, 10)).text);
    }
    buf_printf(&named, "%s", rest);
    buf_done(text);
    *text = named;
}

/* ---- reading ---- */

/* False: a sentence was appended to `why`. */
static bool append_address(struct admin_asker *asker, struct slice server, struct buf *addresses,
                           struct buf *why) {
    const char *problem = address_parse(server, ADDRESS_TO_DIAL, NULL);
    const struct placement_admin_request request = {.what = PLACEMENT_ADMIN_NODES, .node = server};
    if (!problem) {
        buf_append(addresses, server);
        return true;
    }
    const bool may_be_name = server.len > 0 && !memchr(server.data, ':', server.len);
    const bool is_known = may_be_name && admin_ask(asker, &request);
    const char *address = is_known ? admin_text(admin_first(asker->json, "nodes"), "address") : "";
    buf_printf(addresses, "%s", address);
    if (address[0]) return true;
    buf_printf(why, "'%.*s' %s", (int)server.len, (const char *)server.data, problem);
    if (may_be_name && (is_known || asker->status == STATUS_NOT_FOUND))
        buf_printf(why, ", and placement knows no such node");
    else if (may_be_name)
        buf_printf(why, ", and placement cannot look it up as a name (%s)", buf_text(&asker->text));
    buf_printf(why, "; give HOST:PORT, or a name from `flotilla admin nodes`");
    return false;
}

bool admin_resolve_servers(struct admin_asker *asker, const char *option, char **servers) {
    struct buf list = {0}, addresses = {0}, why = {0};
    bool is_good = true;
    config_text_addresses(slice_from_text(*servers), &list);
    for (struct slice rest = slice_from_buf(&list); is_good && rest.len > 0;) {
        if (addresses.len > 0) buf_append_byte(&addresses, ',');
        is_good = append_address(asker, slice_next_item(&rest), &addresses, &why);
    }
    if (!is_good) common_complain_text(asker->command, "%s: %s", option, buf_text(&why));
    memory_free(*servers);
    *servers = memory_copy_text(buf_text(&addresses));
    buf_done(&list);
    buf_done(&addresses);
    buf_done(&why);
    return is_good;
}

bool admin_resolve_servers_at(const char *command, const char *placement, uint64_t timeout_ms,
                              char **servers, struct admin_node_names *ret_names) {
    struct admin_asker asker;
    const bool is_good = admin_asker_init(&asker, command, placement, timeout_ms) &&
                         admin_resolve_servers(&asker, "--node", servers);
    if (is_good && ret_names && asker.json) admin_node_names_load(ret_names, &asker);
    admin_asker_done(&asker);
    return is_good;
}
