#include "server/bootstrap.h"

#include <errno.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/log.h"
#include "placement/limits.h"
#include "program/common.h"
#include "program/signals.h"
#include "rpc/grpc/wire.h"
#include "rpc/standard/services.h"
#include "server/cold_upgrade.h"
#include "server/systemd.h"

#define SERVICE "flotilla.Bootstrap"
#define HEALTH_SERVING 1U
#define ANSWER_TIMEOUT_US 3000000U
#define PAUSE_US 250000U
#define LOG_PAUSE_US 10000000U

enum verdict { WAIT, JOIN, CREATE };

struct round {
    uint32_t waiting, empty, candidates;
    bool has_cluster, ended;
    struct buf silence; /* why a member has not answered */
};

struct member {
    struct rpc_client *client;
    struct round *round;
};

struct bootstrap {
    const struct bootstrap_config *config;
    struct rpc_loop *loop;
    struct rpc_health *health;
    struct member members[PLACEMENT_MEMBERS_MAX];
    uint32_t count;
    uint64_t log_at_us;
};

static const char *own_address(const struct bootstrap_config *config) {
    return config->advertise[0] ? config->advertise : config->listen;
}

static bool is_candidate(const struct bootstrap_config *config) {
    if (config->file[0]) return access(config->file, F_OK) == 0;
    struct slice members = slice_from_text(config->members);
    return slice_equal(slice_next_item(&members), slice_from_text(own_address(config)));
}

/* ---- one round of questions ---- */

static void on_answer(void *ctx, const struct rpc_status *status, struct slice response) {
    const struct member *member = ctx;
    struct round *round = member->round;
    struct decoder in = decoder_make(response);
    struct rpc_wire_field field;
    if (status->code == RPC_OK && rpc_wire_next(&in, &field) && field.number == RPC_HEALTH_FIELD) {
        round->empty++;
        round->candidates += field.value == HEALTH_SERVING;
    } else if (status->code == RPC_NOT_FOUND) {
        round->has_cluster = true;
    } else if (round->silence.len == 0) {
        buf_printf(&round->silence, "%s does not answer: ", rpc_client_address(member->client));
        buf_append(&round->silence, status->text);
    }
    round->ended = --round->waiting == 0;
}

static void ask_all(struct bootstrap *bootstrap, struct round *round) {
    const struct rpc_call_options options = {.timeout_us = ANSWER_TIMEOUT_US};
    struct buf request = {0};
    rpc_wire_append_bytes(&request, RPC_HEALTH_FIELD, SLICE_LITERAL(SERVICE));
    round->waiting = bootstrap->count;
    for (uint32_t i = 0; i < bootstrap->count; i++) {
        struct member *member = &bootstrap->members[i];
        member->round = round;
        rpc_client_call(member->client, RPC_HEALTH_CHECK, slice_from_buf(&request), &options,
                        on_answer, member);
    }
    rpc_loop_wait(bootstrap->loop, &round->ended);
    buf_done(&request);
}

static void explain_wait(struct bootstrap *bootstrap, struct round *round) {
    const char *file = bootstrap->config->file;
    const uint64_t now_us = rpc_loop_now_us(bootstrap->loop);
    systemd_note_waiting();
    if (now_us < bootstrap->log_at_us) return;
    bootstrap->log_at_us = now_us + LOG_PAUSE_US;
    struct buf why = {0};
    if (round->empty < bootstrap->count)
        buf_printf(&why, "%s; start every member, with --bootstrap", buf_text(&round->silence));
    else if (round->candidates > 1)
        buf_printf(&why, "several members would create the cluster; give all the same --join, "
                         "and let only one have its --bootstrap-file");
    else if (file[0])
        buf_printf(&why, "so are the others; if there never was a cluster, create %s at one", file);
    else
        buf_printf(&why, "so are the others; the one whose --advertise comes first in --join "
                         "creates the cluster");
    log_warn("placement_waiting", "what=bootstrap reason=\"this member is empty, and %s\"",
             buf_text(&why));
    buf_done(&why);
}

static enum verdict play_round(struct bootstrap *bootstrap) {
    const struct bootstrap_config *config = bootstrap->config;
    const bool stands = is_candidate(config);
    rpc_health_set(bootstrap->health, SERVICE, stands);
    struct round round = {0};
    ask_all(bootstrap, &round);
    enum verdict verdict = WAIT;
    if (round.has_cluster || (config->awaited_dir && common_is_data_directory(config->awaited_dir)))
        verdict = JOIN;
    else if (stands && round.empty == bootstrap->count && round.candidates == 1)
        verdict = CREATE;
    else
        explain_wait(bootstrap, &round);
    buf_done(&round.silence);
    return verdict;
}

/* WAIT: a signal came. */
static enum verdict await_verdict(struct bootstrap *bootstrap) {
    struct buf address = {0};
    for (struct slice rest = slice_from_text(bootstrap->config->members); rest.len > 0;) {
        ASSERT_CMP(bootstrap->count, <, PLACEMENT_MEMBERS_MAX);
        buf_assign(&address, slice_next_item(&rest));
        bootstrap->members[bootstrap->count++].client =
            rpc_client_new(bootstrap->loop, buf_text(&address));
    }
    buf_done(&address);
    enum verdict verdict = play_round(bootstrap);
    while (verdict == WAIT && !signals_pending()) {
        rpc_loop_pause(bootstrap->loop, PAUSE_US);
        verdict = play_round(bootstrap);
    }
    for (uint32_t i = 0; i < bootstrap->count; i++)
        rpc_client_free(bootstrap->members[i].client);
    return verdict;
}

/* ---- the interface ---- */

enum status bootstrap_check(const struct bootstrap_config *config, struct buf *error) {
    uint32_t count = 0;
    for (struct slice rest = slice_from_text(config->members); rest.len > 0; count++)
        (void)slice_next_item(&rest); /* only counted */
    if (count > 0 && count <= PLACEMENT_MEMBERS_MAX) return STATUS_OK;
    buf_printf(error, "--bootstrap needs --join with the addresses of all members, at most %u",
               PLACEMENT_MEMBERS_MAX);
    return STATUS_INVALID;
}

enum status bootstrap_decide(const struct bootstrap_config *config, struct buf *error,
                             bool *ret_creates) {
    const struct rpc_server_config port = {
        .listen = config->listen,
        .not_yet = "this placement member is empty, and waits for the others; its log says why"};
    struct bootstrap bootstrap = {.config = config, .loop = security_loop_new()};
    struct rpc_server *server = rpc_server_new(bootstrap.loop, &port);
    bootstrap.health = rpc_health_new(server);
    rpc_health_set(bootstrap.health, SERVICE, false);
    cold_upgrade_announce(bootstrap.health);
    enum status status = rpc_server_start(server, error);
    if (status == STATUS_OK) {
        const enum verdict verdict = await_verdict(&bootstrap);
        if (verdict == WAIT)
            status = STATUS_SHUTDOWN;
        else
            *ret_creates = verdict == CREATE;
    }
    rpc_server_free(server);
    rpc_health_free(bootstrap.health);
    rpc_loop_free(bootstrap.loop);
    return status;
}

enum status bootstrap_remove_file(const char *file, struct buf *error) {
    if (!file[0] || access(file, F_OK) != 0 || unlink(file) == 0) return STATUS_OK;
    buf_printf(error, "cannot remove --bootstrap-file %s: %s; remove it, and start again", file,
               strerror(errno));
    return STATUS_IO;
}
