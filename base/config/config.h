/* Configuration as a table: each option is at once a flag (--data-dir), a YAML key (data-dir) and
 * an environment variable (FLOTILLA_DATA_DIR). Flags win over environment, environment over file,
 * file over defaults. YAML is read by libyaml; a list of scalars is joined by commas. Unknown keys
 * and unreadable values are errors that name the key, the value, where it came from and what is
 * allowed. The YAML file itself is named by --config or FLOTILLA_CONFIG. */
#ifndef FLOTILLA_BASE_CONFIG_H
#define FLOTILLA_BASE_CONFIG_H

#include <stddef.h>

#include "base/slice.h"
#include "base/status.h"

/* As the default of a CONFIG_U64: the command chooses. The word may be given, and reads as 0. */
#define CONFIG_AUTO "auto"

enum config_kind {
    CONFIG_TEXT,   /* char *, owned by the target struct (memory_free) */
    CONFIG_U64,    /* uint64_t, with minimum and maximum; see `unit` */
    CONFIG_DOUBLE, /* double */
    CONFIG_BOOL,   /* bool; as a flag, --name alone means true, --no-name false */
    /* Text as well (char *), checked by base/address.h. Empty is allowed where the default is. */
    CONFIG_LISTEN,    /* HOST:PORT to listen on; port 0 takes a free one */
    CONFIG_ADDRESS,   /* HOST:PORT to dial */
    CONFIG_ADDRESSES, /* one or more of them, comma-separated */
    /* struct config_list; on the command line only, any number of times. Options that share the
     * field make one list, in the order of the command line. */
    CONFIG_LIST,
    /* Text as well (char *), tidied by base/config/config_text.h. */
    CONFIG_PATH,     /* a file or a directory; a leading ~ is the home directory */
    CONFIG_WORDS,    /* one word or several, comma-separated; blanks around them are dropped */
    CONFIG_LABELS,   /* words that are KEY=VALUE; in the file also a map */
    CONFIG_DURATION, /* given as 1h30m, stored as a number with m, s or ms: "90m" */
    CONFIG_CHOICE,   /* one of the words in `unit`, in any case; stored as it stands there */
};

struct config_list_item {
    const char *option; /* its name; NULL: an operand */
    char *text;         /* owned by the list */
};

struct config_list {
    size_t count;
    struct config_list_item *items; /* owned by the target struct (config_free_values) */
};

struct config_option {
    const char *name; /* "data-dir" */
    enum config_kind kind;
    size_t offset;            /* of the field in the target struct */
    const char *default_text; /* parsed like any other value; NULL: required */
    /* Printed in --help; may be "". A number in "ms" or "s" may also be given as 1h30m, and one in
     * "bytes" or "bytes/s" as 64MiB (base/config/quantity.h). Of a choice: its words, as
     * "low|normal|high". */
    const char *unit;
    uint64_t minimum, maximum; /* CONFIG_U64 only; both 0: no bounds */
    const char *help;          /* one line */
    /* Neither the environment nor the file gives it. A released command takes a new option this
     * way if other commands have its name, or if it consents: what is set for those must not
     * change this one. */
    bool flag_only;
};

static inline bool config_is_flag_only(const struct config_option *option) {
    return option->flag_only || option->kind == CONFIG_LIST;
}

struct config_table {
    const char *command;  /* "node" */
    const char *synopsis; /* one paragraph for --help */
    const char *examples; /* lines for --help; may be NULL */
    const struct config_option *options;
    size_t option_count;
    /* What stands on the command line beside the options: "KEY VALUE". NULL: nothing may. A text
     * that begins with a dash is none, except "-" alone, a number, and what comes after "--". */
    const char *operands;
    size_t operands_offset; /* of a struct config_list in the target struct */
    size_t operands_min, operands_max;
    /* Called for each option that was given, even with its default value. May be NULL. */
    void (*given)(void *target, const char *name, bool on_command_line);
};

struct config_tables {
    const struct config_table *const *all;
    size_t count;
};

/* Fills `target`. `arguments` are those after the command's name; `--config FILE` names the YAML
 * file, which commands may share: a key that only `others` know is skipped. INVALID: `error` says
 * what and how to mend it, and the target is untouched. UNAVAILABLE: likewise, but the file may be
 * readable later. Reads the environment: call it while there is one thread. */
enum status config_load(const struct config_table *table, struct config_tables others,
                        int argument_count, char **arguments, void *target,
                        struct buf *error) MUST_CHECK;
/* Looks through the environment for FLOTILLA_ variables that are no option of any of the tables:
 * whoever sets one expects an effect. INVALID: `error` names it, and a near one. */
enum status config_check_environment(const struct config_table *const *tables, size_t table_count,
                                     struct buf *error) MUST_CHECK;
void config_append_allowed(struct buf *out, const struct config_option *option); /* "1 to 9 ms" */
void config_free_values(const struct config_table *table, void *target);

#endif
