/* A client with one stream of several watchers. Like clientv3, it resumes each of them behind the
 * last revision that any response named, when the stream or the gateway's process ends. */
#ifndef FLOTILLA_TESTS_SIM_ETCD_FOLLOWER_H
#define FLOTILLA_TESTS_SIM_ETCD_FOLLOWER_H

#include "tests/sim/backup/model.h"

struct follower;

struct follower *follower_new(struct sim_router *router);
/* As in sim_guest. */
uint64_t follower_turn(struct follower *follower, uint64_t host_us);
void follower_stop(struct follower *follower);
/* Whether it was told requested progress beyond this timestamp. */
bool follower_has_passed(const struct follower *follower, uint64_t ts);
/* Compares its events with the model, and returns their number. */
uint64_t follower_judge(const struct follower *follower, const struct model *model);
void follower_free(struct follower *follower);

#endif
