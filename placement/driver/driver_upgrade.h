/* When the leading member may finalize an upgrade. Inside placement/ only.
 *
 * FINALIZE is the first entry that an older program cannot read, so there is no way back once it is
 * in the log. Applying it therefore never refuses. The leader proposes it only when the applied
 * state has the last word of every process: no registration and no join is on its way. Those that
 * come behind it in the log are judged by the new version. */
#ifndef FLOTILLA_PLACEMENT_DRIVER_UPGRADE_H
#define FLOTILLA_PLACEMENT_DRIVER_UPGRADE_H

#include "placement/driver.h"
#include "placement/report/admin_print.h"

void placement_answer_upgrade(struct placement_driver *driver, struct placement_answer *answer);
/* OK: `ret_command` may be proposed. EXISTS: there is nothing to finalize. INVALID: `driver->text`
 * names the processes that are old or unheard. BUSY: one is starting; ask again. */
enum status placement_driver_prepare_finalize(struct placement_driver *driver,
                                              struct placement_command *ret_command) MUST_CHECK;
/* Finalizes a cluster that is about to be born, unless an older program is part of it. False: the
 * birth has to wait for a later turn. */
bool placement_driver_finalize_before_birth(struct placement_driver *driver) MUST_CHECK;

#endif
