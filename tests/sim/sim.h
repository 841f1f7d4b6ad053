/* A whole Flotilla cluster in one process and one thread, made from a seed: the production code of
 * placement, range stores and router on virtual time, with a simulated network and disks, hurt by
 * faults, loaded by clients, and checked all the time. Same options, same events. */
#ifndef FLOTILLA_TESTS_SIM_SIM_H
#define FLOTILLA_TESTS_SIM_SIM_H

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

struct sim_options {
    uint64_t seed;
    const char *scenario; /* a name of sim_scenario_names */
    uint64_t hurt_us;     /* virtual length of the phase with faults */
    bool disks_lie;       /* a sync says it is done and is not: the rules must notice */
    bool trust_leases;    /* although clocks pass the bound: the rules must notice */
    bool verbose;         /* every noted event to standard error as it happens */
    FILE *trace;          /* borrowed; gets the events of trace.h. NULL: nobody does */
};

/* What the cluster lived through; a scenario whose numbers are zero tests little. */
#define SIM_LIFE(X)                                                   \
    X(leaders, "leaders elected")                                     \
    X(transfers, "transfers asked for")                               \
    X(commands, "admin commands that were disturbed")                 \
    X(commands_taken, "answers that accepted one")                    \
    X(crashes, "machines without power")                              \
    X(kills, "processes killed")                                      \
    X(deaths, "nodes that died for good")                             \
    X(members_replaced, "members of placement replaced")              \
    X(removals, "nodes removed by people")                            \
    X(operators, "operators of placement")                            \
    X(moves, "nodes that came back at another address")               \
    X(drains, "processes told to stop")                               \
    X(disk_failures, "processes ended by their disk")                 \
    X(pauses, "pauses")                                               \
    X(snapshots, "snapshots installed")                               \
    X(migrations, "replicas that changed their worker")               \
    X(compacted, "log entries compacted")                             \
    X(transfers_routed, "leaders handed over by routers")             \
    X(interrupted, "ends in the middle of a change of replicas")      \
    X(stranded, "leaders that reached nobody who votes")              \
    X(changes, "changes of replicas done")                            \
    X(splits, "splits that were asked for")                           \
    X(merges, "merges that were asked for")                           \
    X(watched, "events that watches told")                            \
    X(changes_routed, "of them by routers")                           \
    X(removed, "replicas removed")                                    \
    X(reads_leased, "reads under a lease")                            \
    X(reads_stale, "stale reads")                                     \
    X(pages, "pages of scans that were not over")                     \
    X(guards_held, "guards that held")                                \
    X(guards_refused, "guards that did not")                          \
    X(bounds_refused, "sums outside of their bounds")                 \
    X(works_refused, "commands of too much work")                     \
    X(moments_read, "reads at a moment")                              \
    X(moments_refused, "moments that were too old")                   \
    X(txns_committed, "interactive transactions committed")           \
    X(txns_in_conflict, "that met a conflict")                        \
    X(txns_settled, "that were settled by their status")              \
    X(group_prewrites, "prewrites of groups of several writes")       \
    X(large_prewrites, "prewrites of large groups")                   \
    X(write_skews, "snapshot-isolated runs with write skew")          \
    X(programs_committed, "programs committed")                       \
    X(programs_refused, "programs refused for a reason")              \
    X(forwarded_writes, "writes that reached a gatherer")             \
    X(gathered_writes, "outcomes that came from a gatherer")          \
    X(returned_writes, "writes that a gatherer returned")             \
    X(early_steps, "commits announced to a range early")              \
    X(permitted_reads, "reads served under a permit")                 \
    X(reads_from_locks, "reads served from their locks")              \
    X(programs_fenced, "intervals that they have locked")             \
    X(programs_left_early, "pages that they have left early")         \
    X(programs_scoped, "their commits under a scope")                 \
    X(programs_unanswered, "lost answers to their commits")           \
    X(programs_resent, "copies of their requests")                    \
    X(programs_asked, "answers about their status")                   \
    X(laggards, "ranges held back on one node")                       \
    X(crash_points, "crash points")                                   \
    X(jobs, "agents, feeds, prunes and restores started")             \
    X(agents_fenced, "agents that were fenced")                       \
    X(manifests, "manifests stored")                                  \
    X(pieces_pruned, "pieces pruned")                                 \
    X(plans_checked, "plans of a restore that were checked")          \
    X(fed, "changes that feeds delivered")                            \
    X(restores, "restores completed")                                 \
    X(requests_kept, "commits that a restore kept")                   \
    X(requests_redone, "that were done anew after it")                \
    X(standby_reads, "reads that standbys served")                    \
    X(placements_lost, "placements that were restored from a backup") \
    X(feeds_moved, "feeds that went on after a switch")               \
    X(stray_commands, "commands that were refused at the wrong site") \
    X(standby_refusals, "writes that they refused")                   \
    X(standby_stops, "standbys that stopped at damage or a gap")      \
    X(late_increments, "entries of increments that came again")       \
    X(promotions, "promotions")                                       \
    X(promotions_undoing, "that removed half an increment")           \
    X(promotions_planned, "that followed a switch")                   \
    X(switches_cancelled, "switches cancelled")                       \
    X(ledger_done, "transfers that ledgers have booked")              \
    X(ledger_postings, "postings among them")                         \
    X(ledger_parts, "postings that left the rest held")               \
    X(ledger_excesses, "postings of more than was held")              \
    X(ledger_late, "postings after an expiry")                        \
    X(ledger_raises, "authorizations raised")                         \
    X(ledger_lowerings, "authorizations lowered")                     \
    X(ledger_deadlines, "deadlines moved")                            \
    X(ledger_forced, "transfers that passed only by force")           \
    X(ledger_chosen, "transfers with chosen amounts")                 \
    X(ledger_overtaken, "choices that a rival has changed")           \
    X(ledger_reversals, "reversals")                                  \
    X(ledger_imports, "imported transfers")                           \
    X(ledger_declined, "transfers that ledgers have declined")        \
    X(ledger_expiries, "pending transfers that expired")              \
    X(ledger_closed, "accounts closed")                               \
    X(ledger_repaired, "card payments booked beside repairs")         \
    X(ledger_account_lists, "lists of accounts")                      \
    X(ledger_trial_balances, "trial balances")                        \
    X(ledger_transfer_lists, "lists of a period's transfers")         \
    X(ledger_pending_lists, "lists of pending transfers")             \
    X(ledger_paged, "reports of several pages")                       \
    X(ledger_statements, "exact statements with transfers")           \
    X(busy, "requests refused by a full queue")                       \
    X(memory_mib, "MiB at most, all processes, summed over seeds")

struct sim_life {
#define SIM_LIFE_FIELD(name, text) uint64_t name;
    SIM_LIFE(SIM_LIFE_FIELD)
#undef SIM_LIFE_FIELD
};

struct sim_result {
    uint64_t trace_hash; /* over every event, its time and its bytes */
    uint64_t events, virtual_us;
    uint64_t operations; /* of clients, decided */
    struct sim_life life;
    uint64_t histories, undecided; /* of registers; those that were too hard to judge */
};

/* Runs to the end. A broken rule ends the process: seed, rule, last events and the command that
 * replays it go to standard error, and the exit code is SIM_EXIT_BROKEN. */
#define SIM_EXIT_BROKEN 3
void sim_run(const struct sim_options *options, struct sim_result *ret_result);

bool sim_scenario_exists(const char *name);
/* One line each: name and what it does. */
void sim_scenario_list(void);

#endif
