/* `flotilla admin node label` and `node rename`. */
#include <inttypes.h>
#include <stdio.h>

#include "base/config/config_text.h"
#include "cmd/admin/notes.h"
#include "cmd/admin/placement/layout.h"
#include "cmd/admin/placement/session.h"
#include "cmd/admin/print.h"
#include "cmd/admin/replacement.h"
#include "placement/report/amend.h"
#include "placement/state/fingerprint.h"

struct label_options {
    struct admin_session_options shared;
    struct admin_replacing_options replacing;
};

static const struct config_option rename_options[] = {SESSION_OPTIONS};
static const struct config_option label_options[] = {
    ADMIN_KEEP(struct label_options,
               "change only the labels that you name, and keep the others; `rack-` removes one"),
    ADMIN_YES(struct label_options), SESSION_OPTIONS};

struct subject {
    const struct admin_session *session;
    char node_id[24];
};

/* Leaves the answer about the node in the asker. False: the reason was said. */
static bool find_subject(struct admin_session *session, struct subject *subject) {
    uint64_t node_id;
    if (!admin_find_node(&session->asker, session->shared->operands.items[0].text, &node_id))
        return false;
    subject->session = session;
    (void)snprintf(subject->node_id, sizeof(subject->node_id), "%" PRIu64, node_id); /* it fits */
    return true;
}

static struct placement_admin_request set_field(const struct subject *subject, const char *field,
                                                struct slice value) {
    return (struct placement_admin_request){.what = PLACEMENT_ADMIN_NODE_SET,
                                            .node = slice_from_text(subject->node_id),
                                            .key = slice_from_text(field),
                                            .value = value};
}

static struct slice new_labels(const struct admin_session *session, struct slice old,
                               struct arena *arena) {
    const struct label_options *options = session->options;
    struct buf given = {0}, amended = buf_from_slice(old);
    config_text_words(admin_session_operand(session, 1), &given);
    placement_amend_labels(&amended, slice_from_buf(&given));
    const struct slice labels =
        arena_copy(arena, slice_from_buf(options->replacing.keep ? &amended : &given));
    buf_done(&given);
    buf_done(&amended);
    return labels;
}

static int prepare_labels(const void *ctx, struct admin_asker *asker,
                          struct admin_replacement *replacement) {
    const struct subject *subject = ctx;
    const struct placement_admin_request look = {.what = PLACEMENT_ADMIN_NODES,
                                                 .node = slice_from_text(subject->node_id)};
    struct arena *arena = &replacement->arena;
    struct placement_layout layout = {0};
    replacement->request.what = PLACEMENT_ADMIN_NODE_SET;
    if (!admin_layout_read_rules(asker, arena, &layout)) return CMD_FAILED;
    const bool is_known = admin_ask(asker, &look);
    if (!is_known && asker->status != STATUS_NOT_FOUND) return CMD_FAILED;
    const cJSON *node = admin_first(asker->json, "nodes");
    const struct slice was = admin_unescaped(arena, node, "labels");
    const struct slice will_be = new_labels(subject->session, was, arena);
    replacement->request = set_field(subject, "labels", will_be);
    if (!admin_item(node, "labels")) return CMD_OK; /* placement will say what is wrong */
    replacement->fingerprint = placement_fingerprint_text(was);
    buf_append(&replacement->was, was.len > 0 ? was : SLICE_LITERAL("no labels"));
    buf_append(&replacement->will_be, will_be.len > 0 ? will_be : SLICE_LITERAL("no labels"));
    placement_weigh_labels(&layout, (struct placement_text_change){was, will_be},
                           &replacement->weakening);
    return CMD_OK;
}

static int set_labels(struct admin_session *session) {
    const struct label_options *options = session->options;
    struct subject subject;
    if (!find_subject(session, &subject)) return CMD_FAILED;
    const struct admin_replacer replacer = {prepare_labels, &subject, options->replacing,
                                            options->shared.json};
    const int exit_code = admin_replace(&session->asker, &replacer);
    if (exit_code != CMD_OK) return exit_code;
    admin_session_print(session);
    if (!options->shared.json) admin_note_locations(&session->asker, NULL);
    return CMD_OK;
}

static int set_name(struct admin_session *session) {
    struct admin_asker *asker = &session->asker;
    struct subject subject;
    if (!find_subject(session, &subject)) return CMD_FAILED;
    const struct placement_admin_request request =
        set_field(&subject, "name", admin_session_operand(session, 1));
    struct buf was = {0};
    buf_printf(&was, "%s", admin_text(admin_first(asker->json, "nodes"), "name"));
    const bool is_done = admin_session_ask(session, &request);
    if (is_done && !session->shared->json)
        admin_printf(stderr, "was: %s\nnow: %s\n", buf_text(&was),
                     admin_text(admin_first(asker->json, "nodes"), "name"));
    if (is_done) admin_session_print(session);
    buf_done(&was);
    return is_done ? CMD_OK : CMD_FAILED;
}

static const struct admin_subcommand label = {
    {SESSION_TABLE("admin node label", label_options,
                   "Sets the labels of a node (comma-separated), which say where it is. Without "
                   "--keep they replace all of its labels. Replicas are spread over the labels "
                   "that the setting `levels` names.",
                   "  flotilla admin node label db3 --keep rack=7\n"
                   "  flotilla admin node label db3 --keep rack-\n"
                   "  flotilla admin node label db3 region=eu,zone=b,rack=7\n"),
     SESSION_OPERANDS("NODE LABELS", 2, 2)},
    sizeof(struct label_options),
    set_labels,
};
static const struct admin_subcommand name = {
    {SESSION_TABLE("admin node rename", rename_options,
                   "Renames a node. The name survives restarts, until the node's --name changes.",
                   "  flotilla admin node rename 127.0.0.1:7103 db3\n"),
     SESSION_OPERANDS("NODE NAME", 2, 2)},
    sizeof(struct admin_session_options),
    set_name,
};

const struct command command_node_label =
    SESSION_COMMAND("label", label, "set a node's labels, such as its zone");
const struct command command_node_rename = SESSION_COMMAND("rename", name, "rename a node");
