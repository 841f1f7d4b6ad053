/* What the files of `flotilla admin erase` share. range/eraser/ has the procedure. */
#ifndef FLOTILLA_CMD_ADMIN_ERASE_H
#define FLOTILLA_CMD_ADMIN_ERASE_H

#include "cmd/admin/node_names.h"
#include "program/key_form.h"
#include "program/maintenance.h"
#include "range/eraser.h"

#define ERASE_COMMAND "admin erase"

/* Runs a zeroed eraser to its end; a `config.ts` of 0 is the present. False: the session's error
 * says why not. Either way, the caller ends the eraser's life. */
bool erase_run(struct maintenance *session, struct range_eraser_config config,
               struct range_eraser *eraser) MUST_CHECK;
/* Prints what an eraser has found by its end. */
void erase_report(const struct range_eraser *eraser, const struct admin_node_names *names,
                  bool json, struct key_form form);

#endif
