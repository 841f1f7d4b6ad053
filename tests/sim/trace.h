/* The trace of a run, for programs that draw it (tests/tour/): a JSON object per line, written to
 * `options.trace` when an event is over. Without that file nothing here does anything. With it the
 * run stays the same: nothing is drawn by chance, and nothing is changed.
 *
 * Every event has `kind`, `host` ("node 2", "router 1", "placement 1") and `at_us`, in virtual
 * time. A message has also `to`, `end_us` when it arrived, and `lost` if nobody took it there.
 *
 *   kind                  what else it has
 *   cluster               workers, of each node; no host. The first line
 *   ask, answer           id: a client of the bank and its router, which share a host
 *   request               call, range, what; of a write: a command; of a split: key
 *   reply                 call, code; of a write: done, ts
 *   timestamps, grant     ask; of a grant: first, count
 *   append, vote ...      range, term, index, reject, entries: [index, what, commands]
 *   sync                  end_us
 *   leader                range, term
 *   span                  range, start, end: a replica was seen with these keys for the first time
 *   stop                  the process has ended
 *
 * A command has `id`, `ts` (0 until it is proposed) and `keys`; a part of a transaction has also
 * `phase` and `txn`. Numbers above 2^53 are strings (base/json.h). Snapshots, and all that
 * placement hears and says but timestamps, are left out. */
#ifndef FLOTILLA_TESTS_SIM_TRACE_H
#define FLOTILLA_TESTS_SIM_TRACE_H

#include "tests/sim/world.h"

void sim_trace_cluster(const struct sim *sim);
void sim_trace_message(const struct sim *sim, const struct sim_message *message, bool lost);
void sim_trace_client(const struct sim_host *router, const char *kind, const char *request_id);
void sim_trace_sync(const struct sim_host *host, uint64_t began_us);
void sim_trace_leader(const struct sim_host *host, uint64_t range_id, uint64_t term);
void sim_trace_span(const struct sim_host *host, const struct range_descriptor *descriptor);
void sim_trace_stop(const struct sim_host *host);

#endif
