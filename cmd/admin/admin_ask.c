#include "cmd/admin/admin_ask.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/hex.h"
#include "base/table.h"
#include "cmd/admin/print.h"
#include "program/common.h"
#include "program/dial.h"

#define WATCH_US 1000000u
#define ELECTION_PAUSE_US 100000u

bool admin_asker_init(struct admin_asker *asker, const char *command, const char *placement,
                      uint64_t timeout_ms) {
    *asker = (struct admin_asker){
        .command = command, .loop = dial_loop_new(), .timeout_us = timeout_ms * 1000};
    const struct placement_client_config config = {
        .loop = asker->loop, .addresses = placement, .timeout_ms = (uint32_t)timeout_ms};
    if (placement_client_new(&config, &asker->text, &asker->client) == STATUS_OK) return true;
    common_complain(command, &asker->text);
    return false;
}

void admin_asker_done(struct admin_asker *asker) {
    placement_client_free(asker->client);
    rpc_loop_free(asker->loop);
    buf_done(&asker->text);
    cJSON_Delete(asker->json);
}

static void answered(void *ctx, enum status status, struct slice text, struct slice json) {
    struct admin_asker *asker = ctx;
    asker->answered = true;
    asker->status = status;
    buf_assign(&asker->text, text);
    cJSON_Delete(asker->json);
    asker->json = status ? NULL : cJSON_ParseWithLength((const char *)json.data, json.len);
    if (status || asker->json) return;
    asker->status = STATUS_CORRUPTION;
    buf_assign(&asker->text,
               SLICE_LITERAL("placement's answer is not JSON; is it from another version?"));
}

/* `request` NULL: for the status. */
static void ask_members(struct admin_asker *asker, const struct placement_admin_request *request) {
    asker->answered = false;
    if (request)
        placement_client_admin(asker->client, request, answered, asker);
    else
        placement_client_status(asker->client, answered, asker);
    rpc_loop_wait(asker->loop, &asker->answered);
}

/* Members that answer and do not lead are probably electing: that is waited for. So is an earlier
 * attempt that is still under way. */
static bool ask(struct admin_asker *asker, const struct placement_admin_request *request) {
    uint64_t deadline_us = rpc_loop_now_us(asker->loop) + asker->timeout_us;
    ask_members(asker, request);
    while ((asker->status == STATUS_NOT_LEADER || asker->status == STATUS_BUSY) &&
           rpc_loop_now_us(asker->loop) < deadline_us) {
        rpc_loop_pause(asker->loop, ELECTION_PAUSE_US);
        ask_members(asker, request);
    }
    if (asker->status == STATUS_NOT_LEADER)
        buf_printf(&asker->text, "; is a majority of the members running?");
    return asker->status == STATUS_OK;
}

bool admin_ask(struct admin_asker *asker, const struct placement_admin_request *request) {
    return ask(asker, request);
}

bool admin_ask_status(struct admin_asker *asker) {
    return ask(asker, NULL);
}

bool admin_decode_nodes(const struct admin_asker *asker, struct placement_report *answer,
                        struct buf *why) {
    placement_report_decode_nodes(answer, asker->json);
    if (!answer->unreadable) return true;
    buf_printf(why, "placement's answer has no readable field %s; is it from another version?",
               answer->unreadable);
    return false;
}

static uint64_t id_of_subject(const cJSON *json) {
    struct placement_report answer = {0};
    placement_report_decode_nodes(&answer, json);
    uint64_t id = placement_report_subject(&answer)->id;
    placement_report_done(&answer);
    return id;
}

bool admin_find_node(struct admin_asker *asker, const char *name, uint64_t *ret_id) {
    const struct placement_admin_request request = {.what = PLACEMENT_ADMIN_NODES,
                                                    .node = slice_from_text(name)};
    if (!name[0] || admin_ask(asker, &request)) {
        *ret_id = name[0] ? id_of_subject(asker->json) : 0;
        return true;
    }
    if (asker->status == STATUS_NOT_FOUND)
        common_complain_text(
            asker->command,
            "node %s is not known to placement (flotilla admin status lists the nodes)", name);
    else
        common_complain(asker->command, &asker->text);
    return false;
}

void admin_print_answer(struct admin_asker *asker, bool json) {
    if (json) {
        common_print_json_take(asker->json);
        asker->json = NULL;
    } else {
        admin_write(stdout, slice_from_buf(&asker->text));
    }
}

void admin_print_wrapped(const struct buf *lines) {
    struct buf out = {0};
    table_wrap(slice_from_buf(lines), &out);
    if (out.len > 0) printf("%.*s", (int)out.len, (const char *)out.data);
    buf_done(&out);
}

bool admin_watch_again(struct rpc_loop *loop, bool watch, bool json) {
    if (!watch || fflush(stdout) != 0) return false;
    rpc_loop_pause(loop, WATCH_US);
    if (!json) printf("\n");
    return true;
}

cJSON *admin_item(const cJSON *object, const char *name) {
    cJSON *item = cJSON_GetObjectItemCaseSensitive(object, name);
    return cJSON_IsNull(item) ? NULL : item;
}

cJSON *admin_first(const cJSON *object, const char *array_name) {
    return cJSON_GetArrayItem(admin_item(object, array_name), 0);
}

uint64_t admin_number(const cJSON *object, const char *name) {
    const cJSON *item = admin_item(object, name);
    if (cJSON_IsRaw(item)) return strtoull(item->valuestring, NULL, 10); /* of json_add_u64 */
    return cJSON_IsNumber(item) ? (uint64_t)item->valuedouble : 0;
}

const char *admin_text(const cJSON *object, const char *name) {
    const char *text = cJSON_GetStringValue(admin_item(object, name));
    return text ? text : "";
}

void admin_append_unescaped(struct buf *bytes, const cJSON *object, const char *name) {
    for (const char *at = admin_text(object, name); *at;) {
        bool escaped = at[0] == '\\' && strnlen(at, 4) == 4;
        if (!escaped || !hex_parse(slice_make(at + 2, 2), bytes))
            buf_append_byte(bytes, (uint8_t)*at);
        at += escaped ? 4 : 1;
    }
}
