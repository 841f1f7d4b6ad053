/* Judging and printing how far an upgrade has come. */
#include "placement/report/upgrade.h"

#include <inttypes.h>

/* A refusal travels in one message, and people read it. */
#define BLOCKERS_NAMED_MAX 20u

uint32_t placement_upgrade_target(const struct placement_upgrade *upgrade) {
    uint32_t target = upgrade->newest_version;
    for (uint32_t i = 0; i < upgrade->count; i++)
        if (upgrade->processes[i].program.cluster_version > target)
            target = upgrade->processes[i].program.cluster_version;
    return target;
}

static bool is_finalized(const struct placement_upgrade *upgrade) {
    return upgrade->cluster_version == placement_upgrade_target(upgrade);
}

/* Why the process stands in the way; NULL: it does not. */
static const char *obstacle(const struct placement_upgrade_process *process, uint32_t target) {
    if (process->program.cluster_version == 0) return "has not announced its version";
    if (process->program.cluster_version >= target) return process->heard ? NULL : "is not heard";
    return process->heard ? "runs an old binary" : "is not heard, and last ran an old binary";
}

static void print_name(const struct placement_upgrade_process *process, struct buf *out) {
    buf_printf(out, "%s %" PRIu64, process->member ? "placement member" : "node", process->id);
    if (process->name.len && !slice_equal(process->name, process->address))
        buf_printf(out, " %.*s", (int)process->name.len, (const char *)process->name.data);
    if (process->address.len)
        buf_printf(out, " at %.*s", (int)process->address.len, (const char *)process->address.data);
}

bool placement_upgrade_refuses(const struct placement_upgrade *upgrade, struct buf *out) {
    uint32_t target = placement_upgrade_target(upgrade), count = 0;
    for (uint32_t i = 0; i < upgrade->count; i++) {
        const char *why = obstacle(&upgrade->processes[i], target);
        if (!why || ++count > BLOCKERS_NAMED_MAX) continue;
        if (count > 1) buf_printf(out, "; ");
        print_name(&upgrade->processes[i], out);
        buf_printf(out, " %s", why);
    }
    if (count > BLOCKERS_NAMED_MAX) buf_printf(out, "; and %u more", count - BLOCKERS_NAMED_MAX);
    if (count > 0)
        buf_printf(out, ". The upgrade is not finalized: start each of these with the new binary, "
                        "or remove it (`flotilla admin node decommission`, `flotilla admin "
                        "members remove`)");
    return count > 0;
}

/* ---- routers ---- */

static const struct {
    const char *name, *words;
} router_kinds[] = {
    [PLACEMENT_ROUTER_EMBEDDED] = {"embedded", "router inside a program"},
    [PLACEMENT_ROUTER_STAND_ALONE] = {"stand-alone", "router"},
    [PLACEMENT_ROUTER_OF_BACKUP] = {"backup", "backup"},
    [PLACEMENT_ROUTER_OF_FEED] = {"feed", "feed"},
    [PLACEMENT_ROUTER_OF_STANDBY] = {"standby", "standby's follower"},
};

/* An old router does not say what it knows. */
static bool is_uninformed(const struct placement_upgrade *upgrade,
                          const struct placement_router *router) {
    return !placement_router_is_old(router) && router->known_version < upgrade->cluster_version;
}

bool placement_upgrade_has_old_router(const struct placement_upgrade *upgrade) {
    for (uint32_t i = 0; i < upgrade->router_count; i++)
        if (placement_router_is_old(&upgrade->routers[i])) return true;
    return false;
}

static bool do_routers_know(const struct placement_upgrade *upgrade) {
    for (uint32_t i = 0; i < upgrade->router_count; i++)
        if (is_uninformed(upgrade, &upgrade->routers[i])) return false;
    return !upgrade->may_lack_routers;
}

static void print_detail(const char *before, const char *text, const char *after, struct buf *out) {
    if (!text[0]) return;
    buf_printf(out, "%s", before);
    json_append_escaped(out, slice_from_text(text));
    buf_printf(out, "%s", after);
}

static void print_router_name(const struct placement_router *router, struct buf *out) {
    buf_printf(out, "%s", router_kinds[router->kind].words);
    print_detail(" at ", router->address, "", out);
    print_detail(" (", router->program, ")", out);
    print_detail(" of ", router->user, "", out);
    print_detail(", connected from ", router->connection, "", out);
}

bool placement_upgrade_refuses_routers(const struct placement_upgrade *upgrade, struct buf *out) {
    uint32_t count = 0;
    for (uint32_t i = 0; i < upgrade->router_count; i++) {
        if (!placement_router_is_old(&upgrade->routers[i]) || ++count > BLOCKERS_NAMED_MAX)
            continue;
        buf_printf(out, "%s", count > 1 ? "; " : "an old binary runs as: ");
        print_router_name(&upgrade->routers[i], out);
    }
    if (count > BLOCKERS_NAMED_MAX) buf_printf(out, "; and %u more", count - BLOCKERS_NAMED_MAX);
    if (count > 0)
        buf_printf(
            out,
            ". The upgrade is not finalized, because nodes would refuse an old "
            "router from then on: upgrade or stop each of these (`ss -tnp` on its host shows which "
            "process has a connection), or give --" PLACEMENT_ALLOW_OLD_ROUTERS);
    return count > 0;
}

static void print_routers(const struct placement_upgrade *upgrade, struct buf *out) {
    for (uint32_t i = 0; i < upgrade->router_count; i++) {
        const struct placement_router *router = &upgrade->routers[i];
        if (!placement_router_is_old(router) && !is_uninformed(upgrade, router)) continue;
        print_router_name(router, out);
        if (placement_router_is_old(router))
            buf_printf(out, ": runs an old binary\n");
        else
            buf_printf(out, ": has not learned of version %u yet\n", upgrade->cluster_version);
    }
    if (upgrade->may_lack_routers)
        buf_printf(out,
                   "placement has a new leader, to which some routers may not have reported yet\n");
}

static void add_routers(const struct placement_upgrade *upgrade, cJSON *object) {
    json_add_bool(object, "routers_know", do_routers_know(upgrade));
    cJSON *list = json_add_array(object, "routers");
    for (uint32_t i = 0; i < upgrade->router_count; i++) {
        const struct placement_router *router = &upgrade->routers[i];
        if (!placement_router_is_old(router) && !is_uninformed(upgrade, router)) continue;
        cJSON *item = json_add_object(list, NULL);
        json_add_text(item, "kind", router_kinds[router->kind].name);
        json_add_escaped_or_null(item, "address", slice_from_text(router->address));
        json_add_escaped(item, "connection", slice_from_text(router->connection));
        json_add_escaped_or_null(item, "user", slice_from_text(router->user));
        json_add_escaped_or_null(item, "program", slice_from_text(router->program));
        json_add_bool(item, "old", placement_router_is_old(router));
    }
}

/* ---- the whole ---- */

void placement_upgrade_explain_standby(const struct placement_upgrade *upgrade, struct buf *out) {
    buf_printf(out,
               "the standby, cluster %016" PRIx64
               ", is not ready for version %u. Restart its servers and its follower with the new "
               "binary, and finalize it first; this cluster learns of that within three intervals "
               "of its backup, or a minute. If the standby is gone for good, or may stand still "
               "until it is upgraded, run `flotilla admin upgrade finalize --force`",
               upgrade->standby_behind, placement_upgrade_target(upgrade));
}

static bool are_servers_ready(const struct placement_upgrade *upgrade) {
    uint32_t target = placement_upgrade_target(upgrade);
    for (uint32_t i = 0; i < upgrade->count; i++)
        if (obstacle(&upgrade->processes[i], target)) return false;
    return !is_finalized(upgrade);
}

static bool is_ready(const struct placement_upgrade *upgrade) {
    return are_servers_ready(upgrade) && !upgrade->standby_behind &&
           !placement_upgrade_has_old_router(upgrade);
}

static void print_process(const struct placement_upgrade_process *process, uint32_t target,
                          struct buf *out) {
    const struct placement_program *program = &process->program;
    const char *why = obstacle(process, target);
    print_name(process, out);
    if (program->version.len)
        buf_printf(out, " (%.*s)", (int)program->version.len, (const char *)program->version.data);
    buf_printf(out, ": %s", why ? why : "is up to date");
    if (program->cluster_version) buf_printf(out, ", knows version %u", program->cluster_version);
    buf_printf(out, "\n");
}

void placement_upgrade_print(const struct placement_upgrade *upgrade, struct buf *lines) {
    uint32_t target = placement_upgrade_target(upgrade);
    if (is_finalized(upgrade))
        buf_printf(lines, "cluster version %u, finalized\n", target);
    else
        buf_printf(lines, "cluster version %u; the upgrade to version %u is not finalized\n",
                   upgrade->cluster_version, target);
    for (uint32_t i = 0; i < upgrade->count; i++)
        print_process(&upgrade->processes[i], target, lines);
    print_routers(upgrade, lines);
    if (upgrade->may_have_standby)
        buf_printf(lines, "a continuous backup does not tell whether a standby is behind: restart "
                          "it with the new binary. If this line stays, let it read standby/ at its "
                          "target\n");
    if (upgrade->standby_behind) {
        placement_upgrade_explain_standby(upgrade, lines);
        buf_printf(lines, "\n");
    }
    if (is_ready(upgrade))
        buf_printf(lines,
                   "ready for `flotilla admin upgrade finalize`; until then, every process "
                   "can go back to a binary of cluster version %u\n",
                   upgrade->cluster_version);
    else if (!is_finalized(upgrade) && !are_servers_ready(upgrade))
        buf_printf(lines,
                   "not ready: every node and member must run the new binary and be heard\n");
    if (!is_finalized(upgrade) && placement_upgrade_has_old_router(upgrade))
        buf_printf(lines, "not ready: upgrade or stop the old routers, or finalize with "
                          "--" PLACEMENT_ALLOW_OLD_ROUTERS "\n");
}

static void add_process(const struct placement_upgrade_process *process, cJSON *list) {
    cJSON *object = json_add_object(list, NULL);
    json_add_u64(object, "id", process->id);
    json_add_escaped(object, "name", process->name.len ? process->name : process->address);
    json_add_escaped(object, "address", process->address);
    json_add_escaped_or_null(object, "program", process->program.version);
    if (process->program.cluster_version)
        json_add_u64(object, "newest_version", process->program.cluster_version);
    else
        json_add_null(object, "newest_version");
    json_add_bool(object, "heard", process->heard);
}

void placement_upgrade_add_json(const struct placement_upgrade *upgrade, cJSON *object) {
    json_add_bool(object, "finalized", is_finalized(upgrade));
    json_add_bool(object, "ready", is_ready(upgrade));
    json_add_u64(object, "cluster_version", upgrade->cluster_version);
    json_add_u64(object, "newest_version", placement_upgrade_target(upgrade));
    struct buf id = {0};
    if (upgrade->standby_behind) buf_printf(&id, "%016" PRIx64, upgrade->standby_behind);
    json_add_escaped_or_null(object, "standby_behind", slice_from_buf(&id));
    buf_done(&id);
    cJSON *members = json_add_array(object, "members"), *nodes = json_add_array(object, "nodes");
    for (uint32_t i = 0; i < upgrade->count; i++)
        add_process(&upgrade->processes[i], upgrade->processes[i].member ? members : nodes);
    add_routers(upgrade, object);
}
