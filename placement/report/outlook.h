/* The part of the status that looks ahead: what the cluster survives, and advice. */
#ifndef FLOTILLA_PLACEMENT_REPORT_OUTLOOK_H
#define FLOTILLA_PLACEMENT_REPORT_OUTLOOK_H

#include "base/json.h"
#include "placement/messages.h"

struct placement_driver;

/* Completes the text and the JSON of `status`, which was made just now, with what is too costly for
 * every status: `survival`, `advice`, `repair_paused` and `replace_after_ms`. */
void placement_add_outlook(struct placement_driver *driver, const struct placement_status *status,
                           struct buf *lines, cJSON *json);

struct placement_health;

/* Replaces `health` by the verdict on what placement knows without asking any server. It ends the
 * life of the driver's last answer. */
void placement_judge_unprobed(struct placement_driver *driver, uint64_t now_us,
                              struct placement_health *health);

#endif
