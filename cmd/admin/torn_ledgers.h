/* The part of `admin unsafe-recover` that names and pauses the ledgers that it tears
 * (layers/ledger/copier/tears.h). Every function ends within seconds.
 *
 * A *bar* keeps the calls of ledgers out of the recovered ranges. Each node is told of it directly,
 * which is prompt, but lapses. From cluster version 11 it is also a setting, which outlasts this
 * command and the nodes' restarts. The command resets that only if it has paused every torn ledger.
 *
 *   ledgers: [{name, paused, paused_in_time, command (that is left to run; null: none)}],
 *   ledgers_complete (false: others may be torn too), ledgers_barred (the setting stays) */
#ifndef FLOTILLA_CMD_ADMIN_TORN_LEDGERS_H
#define FLOTILLA_CMD_ADMIN_TORN_LEDGERS_H

#include <stdio.h>

#include "layers/ledger/copier/tears.h"
#include "program/maintenance.h"
#include "range/unsafe_plan.h"

/* The owner sets the first three in a zeroed one. */
struct torn_ledgers {
    struct maintenance *session;
    const char *placement;
    uint32_t cluster_version;
    struct router_runtime *runtime; /* NULL: no ledger's key is lost */
    struct ledger_tears tears;
    uint64_t floor;     /* of the bar; 0: there is none */
    uint64_t barred_us; /* when its last renewal began */
    bool has_lapsed;    /* some node has been without it */
    bool has_setting;   /* the setting bars them */
    bool was_barred;    /* by an earlier recovery, whose ledgers are not known */
};

void torn_ledgers_find(struct torn_ledgers *torn, const struct range_unsafe_step *steps,
                       size_t step_count);
/* Bars the ranges that are recovered with this floor, before the first step. False: the session has
 * the error. */
bool torn_ledgers_bar(struct torn_ledgers *torn, uint64_t floor) MUST_CHECK;
void torn_ledgers_renew_bar(struct torn_ledgers *torn); /* every few seconds */
/* After the steps: tries to pause each ledger, and lifts the bar if no other can be torn. */
void torn_ledgers_pause(struct torn_ledgers *torn);
bool torn_ledgers_are_paused(const struct torn_ledgers *torn); /* those whose names are known */
void torn_ledgers_print_plan(const struct torn_ledgers *torn, FILE *text);
void torn_ledgers_print_result(const struct torn_ledgers *torn, FILE *text);
void torn_ledgers_add_json(const struct torn_ledgers *torn, cJSON *object);
/* Before the session is closed. */
void torn_ledgers_done(struct torn_ledgers *torn);

#endif
