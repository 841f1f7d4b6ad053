/* The speed of the hosts' links, and the lanes between nodes as rpc/node/node_lanes.c has them. */
#ifndef FLOTILLA_TESTS_SIM_LINKS_H
#define FLOTILLA_TESTS_SIM_LINKS_H

#include "tests/sim/world.h"

void sim_links_new(struct sim *sim);
void sim_links_free(struct sim *sim);
void sim_links_set_speed(struct sim *sim, uint64_t bytes_per_s); /* 0: no limit */
/* When the last byte of a message has left its host. All streams of a host share one queue. */
uint64_t sim_links_depart_us(struct sim *sim, const struct sim_message *message);
uint64_t sim_links_bytes_sent(const struct sim *sim); /* by all hosts */

void sim_lanes_send(struct sim_node *node, const struct sim_node *to, struct slice frame);
enum status sim_lanes_receive(struct sim_node *node, const struct sim_node *from,
                              struct slice frame);
/* Tells the node's lanes and its store. */
void sim_lanes_unreachable(struct sim_node *node, uint64_t node_id);
void sim_lanes_stop(struct sim_node *node);

#endif
