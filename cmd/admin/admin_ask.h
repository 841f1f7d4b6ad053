/* Blocking questions to placement, and reading its answers: what admin's commands share. All of it
 * is for the loop's thread, outside of a turn. */
#ifndef FLOTILLA_CMD_ADMIN_ASK_H
#define FLOTILLA_CMD_ADMIN_ASK_H

#include "base/json.h"
#include "placement/report/report.h"
#include "rpc/grpc/loop.h"
#include "rpc/placement/placement_client.h"

/* A connection to placement, and its last answer. */
struct admin_asker {
    const char *command; /* for complaints */
    struct rpc_loop *loop;
    uint64_t timeout_us; /* for each member, and for an election among them */
    struct placement_client *client;
    bool answered;
    enum status status;
    struct buf text; /* lines for people, or the refusal */
    cJSON *json;     /* owned; NULL unless the status is OK */
};

/* `timeout_ms`: for each member. False: an address is unreadable, and that was said. Either way
 * admin_asker_done follows. */
bool admin_asker_init(struct admin_asker *asker, const char *command, const char *placement,
                      uint64_t timeout_ms) MUST_CHECK;
void admin_asker_done(struct admin_asker *asker);

/* False: it was refused, or nobody answered; `status` and `text` say why. */
bool admin_ask(struct admin_asker *asker, const struct placement_admin_request *request) MUST_CHECK;
/* The same for the status of the cluster. */
bool admin_ask_status(struct admin_asker *asker) MUST_CHECK;
/* Replaces `answer` by the last answer, which is one about nodes. False: it cannot be read, and a
 * sentence was appended to `why`. */
bool admin_decode_nodes(const struct admin_asker *asker, struct placement_report *answer,
                        struct buf *why) MUST_CHECK;
/* The id of the node of this name, address or id; 0 for "". False: the reason was said. */
bool admin_find_node(struct admin_asker *asker, const char *name, uint64_t *ret_id) MUST_CHECK;

/* Writes the last answer to standard output: its lines, or its JSON, which is then gone. */
void admin_print_answer(struct admin_asker *asker, bool json);
/* Writes lines to standard output, none of them wider than a table (base/table.h). */
void admin_print_wrapped(const struct buf *lines);

/* For --watch: waits until the next look is due. False: no watch, or nobody reads any more. */
bool admin_watch_again(struct rpc_loop *loop, bool watch, bool json);

/* Members of an object, which may be NULL. One that is missing or null is NULL, 0 or "". */
cJSON *admin_item(const cJSON *object, const char *name);
cJSON *admin_first(const cJSON *object, const char *array_name);
uint64_t admin_number(const cJSON *object, const char *name);
const char *admin_text(const cJSON *object, const char *name);
/* Undoes json_add_escaped. */
void admin_append_unescaped(struct buf *bytes, const cJSON *object, const char *name);

#endif
