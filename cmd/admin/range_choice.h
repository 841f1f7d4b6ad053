/* The range that a command is about: --range, or the one that has --key. */
#ifndef FLOTILLA_CMD_ADMIN_RANGE_CHOICE_H
#define FLOTILLA_CMD_ADMIN_RANGE_CHOICE_H

#include "cmd/admin/admin_ask.h"
#include "program/key_form.h"

struct admin_range_choice {
    uint64_t id; /* 0: not given, or not found yet */
    char *key;   /* empty: not given */
    struct key_form form;
};

/* Entries of option tables whose struct has a `struct admin_range_choice range`. */
#define ADMIN_RANGE_ID(type, help) \
    OPTION_OF(type, "range", CONFIG_U64, range.id, "0", "", 0, UINT64_MAX, help)
#define ADMIN_RANGE_KEY(type)                                                         \
    OPTION_OF(type, "key", CONFIG_TEXT, range.key, "", "", 0, 0,                      \
              "in place of --range: the range that has this key", .flag_only = true), \
        KEY_FORM_OPTIONS_WITH_HEX(type, range.form)
#define ADMIN_RANGE(type) \
    ADMIN_RANGE_ID(type, "the range's id; give this or --key"), ADMIN_RANGE_KEY(type)

/* Appends the bytes of --key. False: it is malformed or stands beside --range, and that was said.
 */
bool admin_range_read_key(const char *command, const struct admin_range_choice *choice,
                          struct buf *key) MUST_CHECK;
/* Says that neither option was given, and returns the exit code. */
int admin_range_missing(const char *command);
/* Sets `choice->id` if --key was given. It blocks for some seconds at most. Returns CMD_OK, or an
 * exit code whose reason was said. */
int admin_range_choose(struct admin_asker *asker, const char *placement,
                       struct admin_range_choice *choice) MUST_CHECK;
/* The same for a key that has been read. */
int admin_range_find(struct admin_asker *asker, const char *placement, struct slice key,
                     uint64_t *ret_id) MUST_CHECK;

#endif
