#include "cmd/admin/notes.h"

#include <stdarg.h>
#include <stdio.h>

#include "base/assert.h"
#include "program/common.h"

#define FIRST_NOTE_US 5000000U
#define NEXT_NOTE_US 30000000U

void admin_note_locations(struct admin_asker *asker, cJSON *json) {
    if (!admin_ask(asker, &(struct placement_admin_request){.what = PLACEMENT_ADMIN_RULES})) {
        common_complain_text(asker->command, "the labels and rules could not be checked: %s",
                             buf_text(&asker->text));
        return;
    }
    cJSON *list = admin_item(asker->json, "advice");
    if (list && json) {
        ASSERT(
            cJSON_AddItemToObject(json, "advice", cJSON_DetachItemViaPointer(asker->json, list)));
        return;
    }
    struct buf lines = {0};
    const cJSON *note;
    cJSON_ArrayForEach(note, list) {
        buf_printf(&lines, "NOTE: %s\n  %s\n", admin_text(note, "what"),
                   admin_text(note, "advice"));
    }
    admin_print_wrapped(&lines);
    buf_done(&lines);
}

void admin_note_wait(struct admin_wait *wait, const char *format, ...) {
    const uint64_t now_us = rpc_loop_now_us(wait->loop);
    if (wait->next_us == 0) wait->next_us = now_us + FIRST_NOTE_US;
    if (now_us < wait->next_us) return;
    wait->next_us = now_us + NEXT_NOTE_US;
    char why[512];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(why, sizeof(why), format, arguments); /* it may be cut */
    va_end(arguments);
    common_complain_text(wait->command, "still waiting: %s", why);
}
