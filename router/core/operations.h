/* What is special about each operation. Private to router/core/.
 *
 *   begin  fills a new call and its first part. False: it was refused, and the call is answered
 *   fit    cuts the part to what lies in the range. False: nothing is to do; the call is answered
 *   reply  takes the node's answer OK. CORRUPTION: it does not answer what was asked */
#ifndef FLOTILLA_ROUTER_CORE_OPERATIONS_H
#define FLOTILLA_ROUTER_CORE_OPERATIONS_H

#include "router/core/routes.h"

bool router_get_begin(struct router_call *call, const struct router_request *request);
/* Forgets all parts and rows. Returns a new part with all keys, which the caller makes ready. */
struct router_part *router_get_start_over(struct router_call *call);
/* Leaves out the keys of the part that are not wanted any more. False: that was all of them, and
 * the part is gone. */
bool router_get_trim(struct router_part *part);
void router_get_fit(struct router_part *part, const struct route *route);
/* The timestamp of the call is known: the parts that waited for it are made. */
void router_get_release(struct router_call *call);
enum status router_get_reply(struct router_part *part, const struct range_reply *reply) MUST_CHECK;

/* The get turns out to need several ranges. False: it needs a snapshot for that, or none. */
bool router_get_parts_begin(struct router_call *call);
/* The call's first range has made its timestamp. */
void router_get_parts_note_snapshot(const struct router_call *call);
/* Of a new get that `is_dated`. It may become a snapshot instead. */
void router_get_parts_date(struct router_call *call, bool may_be_old);
/* Sets the timestamps of a get's answer. */
void router_get_parts_tell(const struct router_call *call, struct router_reply *reply);
void router_get_parts_note(const struct router_part *part, const struct range_reply *reply);
/* Of a get that has all its rows: whether they are of one moment. If not, the second asks for those
 * that may not be, once the get has no part left. */
bool router_get_parts_agree(const struct router_call *call);
void router_get_parts_catch_up(struct router_call *call);

bool router_scan_begin(struct router_call *call, const struct router_request *request);
/* Cuts a span to what lies in the range. The new bounds borrow from the route. */
void router_scan_cut(const struct route *route, bool narrowed, struct slice *start,
                     struct slice *end);
void router_scan_fit(struct router_part *part, const struct route *route);
/* True: it has dropped too many rows to start over again, and has answered with those that it has.
 */
bool router_scan_answer_instead(struct router_call *call);
/* Drops what it has read, and returns its new part. */
struct router_part *router_scan_start_over(struct router_call *call);
bool router_scan_is_undated(const struct router_call *call);
/* Answers with what was read so far. False: that is nothing. */
bool router_scan_answer_early(struct router_call *call);
enum status router_scan_reply(struct router_part *part, const struct range_reply *reply) MUST_CHECK;

bool router_write_begin(struct router_call *call, const struct router_request *request);
enum status router_write_reply(struct router_part *part,
                               const struct range_reply *reply) MUST_CHECK;

bool router_watch_begin(struct router_call *call, const struct router_request *request);
void router_watch_fit(struct router_part *part, const struct route *route);
/* Makes the next attempt a probe or the question itself, and leaves it time for an answer. */
void router_watch_prepare(struct router_part *part, const struct route *route);
/* At the deadline. True: it has no leader to ask yet, and the deadline has moved. */
bool router_watch_outlasts_search(struct router_call *call);
void router_watch_fill(const struct router_part *part, struct range_request *request);
enum status router_watch_reply(struct router_part *part,
                               const struct range_reply *reply) MUST_CHECK;

/* An export is fitted like a watch. */
bool router_export_begin(struct router_call *call, const struct router_request *request);
void router_export_fill(const struct router_call *call, struct range_request *request);
/* They are in order, and of the keys that the export or the watch has asked for. */
bool router_export_rows_are_sound(const struct router_call *call, struct slice rows);
enum status router_export_reply(struct router_part *part,
                                const struct range_reply *reply) MUST_CHECK;

/* So is an import. Its answer has `more` and `resume` like that of a scan. */
bool router_import_begin(struct router_call *call, const struct router_request *request);
void router_import_fill(const struct router_call *call, struct range_request *request);
void router_import_reply(struct router_part *part, const struct range_reply *reply);
/* Takes refusals, too. */
enum status router_stage_reply(struct router_part *part,
                               const struct range_reply *reply) MUST_CHECK;

bool router_close_begin(struct router_call *call, const struct router_request *request);
void router_close_dispatch(struct router_part *part, struct route *route);
/* Takes refusals, too. */
enum status router_close_reply(struct router_part *part,
                               const struct range_reply *reply) MUST_CHECK;

bool router_renew_begin(struct router_call *call, const struct router_request *request);
enum status router_renew_reply(struct router_part *part,
                               const struct range_reply *reply) MUST_CHECK;

bool router_change_begin(struct router_call *call, const struct router_request *request);
/* A change that this attempt did not make: the call ends, BUSY or UNKNOWN. */
void router_change_refused(struct router_part *part, struct slice why);
enum status router_change_reply(struct router_part *part,
                                const struct range_reply *reply) MUST_CHECK;
enum status router_describe_reply(struct router_part *part,
                                  const struct range_reply *reply) MUST_CHECK;

bool router_split_begin(struct router_call *call, const struct router_request *request);
bool router_split_fit(struct router_part *part, const struct route *route);
enum status router_split_reply(struct router_part *part,
                               const struct range_reply *reply) MUST_CHECK;
bool router_merge_fit(struct router_part *part, const struct route *route);
enum status router_merge_reply(struct router_part *part,
                               const struct range_reply *reply) MUST_CHECK;

/* ---- room.c: a call's memory ---- */
/* After `begin`. False: the call was refused, and is answered. */
bool router_room_begin(struct router_call *call, struct account *account);
void router_room_end(struct router_call *call);
/* False from these two: the part pauses, and will ask again. */
bool router_room_to_ask(struct router_part *part);
bool router_room_for_rows(struct router_part *part, const struct range_reply *reply);
void router_room_wait(struct router_part *part); /* pauses it so */

/* ---- nearby.c: reads that a follower may answer ---- */
/* False: it is not sent, and is for the leader. */
bool router_nearby_dispatch(struct router_part *part, struct route *route);
void router_nearby_refused(struct router_part *part, const struct range_reply *reply);
void router_nearby_unanswered(struct router_part *part);
/* False: the call was no probe. */
bool router_nearby_probe_answered(struct router *router, uint64_t node_id, uint64_t call_id);

/* ---- standby.c ---- */
void router_standby_adapt(struct router_call *call); /* before anything of it is sent */
/* True: it is a read, which begins again as a snapshot. The part is gone then. */
bool router_standby_refused(struct router_part *part);
/* Likewise, for a get whose timestamp was not the caller's, and is refused as too old. */
bool router_standby_promoted(struct router_part *part);

/* ---- stale.c: reads that any replica may answer ---- */
void router_stale_dispatch(struct router_part *part, struct route *route);
/* By a replica that cannot serve the range as it was asked for. */
void router_stale_refused(struct router_part *part, const struct range_reply *reply);
void router_stale_answered(struct router_part *part, uint64_t as_of);

#endif
