/* A light client beside a flood that enters through another router. */
#ifndef FLOTILLA_TESTS_SIM_CLIENTS_FLOOD_H
#define FLOTILLA_TESTS_SIM_CLIENTS_FLOOD_H

struct sim;

/* For a cluster without faults, in which commands take time. It adds 0 to the first account of each
 * range (overload.c), and leaves no request open. */
void sim_flood_run(struct sim *sim);

#endif
