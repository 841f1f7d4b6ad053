/* What the files of the driver call of each other. */
#ifndef FLOTILLA_PLACEMENT_DRIVER_INTERNAL_H
#define FLOTILLA_PLACEMENT_DRIVER_INTERNAL_H

#include "placement/driver.h"
#include "placement/report/admin_print.h"

/* driver_raft.c: the Raft side of the driver: recovery, the log as the core sees it, and what
 * becomes of a ready work.
 *
 * Order within a turn, and why nothing is promised too early:
 *   collect  sends messages that promise nothing, puts entries, hard state and an arriving snapshot
 *            into `batch`
 *   sync     by the owner of the driver
 *   finish   tells the core what is durable, sends the promises, applies what is committed: effects
 *            and applied index go into one buffered write, after the synced log they came from; so
 *            after a crash the effects are a prefix and the log re-makes the rest */

enum status placement_driver_recover(struct placement_driver *driver,
                                     struct raft_hard_state *ret_hard_state,
                                     struct buf *error) MUST_CHECK;
/* The log as the Raft core sees it. */
struct raft_storage placement_driver_storage(struct placement_driver *driver);
/* Takes the ready works, and sets sync_needed if one of them promises something. */
void placement_driver_collect(struct placement_driver *driver);
/* Once `batch` is as durable as it has to be. */
void placement_driver_finish_works(struct placement_driver *driver);

/* driver_apply.c: applying committed entries, and the record of how far that has come. */

/* Whether an entry can be applied, as far as its bytes tell: asked before it enters the log. */
enum status placement_driver_check_entry(const struct raft_entry *entry,
                                         struct buf *why) MUST_CHECK;
void placement_driver_apply(struct placement_driver *driver, const struct raft_entry *entries,
                            uint32_t count);
void placement_driver_put_apply_state(const struct placement_driver *driver,
                                      struct storage_batch *batch);
enum status placement_driver_read_apply_state(struct placement_driver *driver, struct slice bytes,
                                              uint64_t *ret_member_id) MUST_CHECK;

/* driver_admin.c: what people ask of the leading member. Questions are answered at once; what
 * changes something goes through the log, and is answered when it is applied. */

/* placement_driver_admin, with an id for the command that it may propose. */
void placement_driver_run_admin(struct placement_driver *driver, struct placement_request_id id,
                                const struct placement_admin_request *request, uint64_t now_us,
                                placement_admin_fn *done, void *ctx);
/* Answers at once with the present state of what the request has changed. NOT_FOUND: it is gone. */
void placement_driver_tell_again(struct placement_driver *driver,
                                 const struct placement_admin_request *request, uint64_t subject,
                                 placement_admin_fn *done, void *ctx);
void placement_driver_answer_admin(struct placement_driver *driver, struct raft_log_id applied,
                                   const struct placement_command *command,
                                   const struct placement_outcome *outcome);
/* Begins and answers the operators of people whose round has finished. */
void placement_driver_add_operators(struct placement_driver *driver);
void placement_driver_fail_admin(struct placement_driver *driver, enum status status);
void placement_driver_fail_operators(struct placement_driver *driver, enum status status);

/* admin_leaders.c. Unless the status is OK, `driver->text` says what is wrong. The command borrows
 * from the request. */

enum status placement_driver_prepare_isolation(struct placement_driver *driver,
                                               const struct placement_admin_request *request,
                                               struct placement_command *ret_command) MUST_CHECK;
enum status placement_driver_prepare_weight(struct placement_driver *driver,
                                            const struct placement_admin_request *request,
                                            struct placement_command *ret_command) MUST_CHECK;

/* admin_operators.c. The same for a split that is to be kept. */
enum status placement_driver_prepare_split(struct placement_driver *driver,
                                           const struct placement_admin_request *request,
                                           struct placement_command *ret_command) MUST_CHECK;

/* admin_operators.c. Begins the operator that the request asks for, or finds the same one under
 * way. Unless the status is OK, `driver->text` says what is wrong. */

enum status placement_driver_begin_operator(struct placement_driver *driver,
                                            const struct placement_admin_request *request,
                                            uint64_t *ret_id) MUST_CHECK;

/* driver_control.c */

/* placement_driver_control, with an id for the command that it may propose. */
void placement_driver_run_control(struct placement_driver *driver, struct placement_request_id id,
                                  const struct control_request *request, uint64_t now_us,
                                  control_done_fn *done, void *ctx);
/* What a command that was applied means to the member that serves. */
void placement_driver_follow_control(struct placement_driver *driver,
                                     const struct placement_control *control);

/* migration.c */

/* Whether a new leader may begin to serve. Proposes the FINALIZE that has to come first. */
bool placement_driver_migrate(struct placement_driver *driver);
/* After each command is applied, with the term of its entry. */
void placement_driver_note_old_leader(struct placement_driver *driver, uint64_t term,
                                      const struct placement_command *command);

/* driver_upgrade.c: when the leading member may finalize an upgrade. Inside placement/ only.
 *
 * FINALIZE is the first entry that an older program cannot read, so there is no way back once it is
 * in the log. Applying it therefore never refuses. The leader proposes it only when the applied
 * state has the last word of every process: no registration and no join is on its way. Those that
 * come behind it in the log are judged by the new version. */

void placement_answer_upgrade(struct placement_driver *driver, struct placement_answer *answer);
/* OK: `ret_command` may be proposed. EXISTS: there is nothing to finalize. INVALID: `driver->text`
 * names the processes that are old or unheard, or a standby that is behind. BUSY: a process is
 * starting, or routers are being listened for; ask again. */
enum status placement_driver_prepare_finalize(struct placement_driver *driver,
                                              const struct placement_admin_request *request,
                                              struct placement_command *ret_command) MUST_CHECK;
/* Finalizes a cluster that is about to be born, unless an older program is part of it. False: the
 * birth has to wait for a later turn. */
bool placement_driver_finalize_before_birth(struct placement_driver *driver) MUST_CHECK;

#endif
