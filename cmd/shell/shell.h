/* The parts of `flotilla shell`, file by file. */
#ifndef FLOTILLA_CMD_SHELL_SHELL_H
#define FLOTILLA_CMD_SHELL_SHELL_H

#include "base/slice.h"
#include "base/status.h"
#include "cmd/commands.h"

/* shell_words.c: a line of `flotilla shell` as words. Quotes are those of sh, and nothing is
 * expanded:
 *
 *   blanks     separate words; a # before a word begins a comment
 *   '...'      everything as it is
 *   "..."      blanks as they are; \" and \\ are a quote and a backslash
 *   \c         outside of quotes: the character as it is
 *   \xHH       outside of '...': that byte, which is how `flotilla scan` prints odd ones */

struct shell_words {
    char **words; /* they lie in `text` */
    size_t count;
    bool in_word;    /* the line ends inside of its last word */
    char open_quote; /* and inside of this quote; 0: of none */
    struct buf text;
};

/* `words` begins as zeros, and needs shell_words_done in any case. An open quote is no error here:
 * a line that is being typed has them. INVALID with a sentence. */
enum status shell_words_split(struct slice line, struct shell_words *words,
                              struct buf *error) MUST_CHECK;
void shell_words_done(struct shell_words *words);

/* Appends what to type for `bytes` (without a zero) inside of `quote`, or with 0 outside. */
void shell_words_append_typed(struct buf *out, struct slice bytes, char quote);

/* shell_complete.c: what Tab does in `flotilla shell`: it completes commands, options, and the
 * cluster's keys. */

#define SHELL_COMPLETE_KEYS_MAX 100u
#define SHELL_COMPLETE_TIMEOUT_US 1000000u /* of each of two requests */

struct shell_completion {
    /* Each is what would have to be typed next, with a zero behind it. */
    struct buf shared; /* what all have in common, those that are not listed too */
    struct buf *each;
    size_t count;
    bool wants_file; /* the editor lists those */
};

/* `line`: up to the cursor. Keys are asked of `router` (NULL: of nobody); a cluster that does not
 * answer in time offers none. `completion` begins as zeros. */
void shell_complete(const struct command *root, struct slice line, const char *router,
                    struct shell_completion *completion);
void shell_completion_done(struct shell_completion *completion);

/* shell_editor.c: the line editor of `flotilla shell`, with its history: libedit, by its readline
 * interface. (GNU readline would put the binary under the GPL.) That interface has one editor for
 * the process. */

#define SHELL_EDITOR_HISTORY_LINES 1000

/* All are borrowed until the close. */
struct shell_editor_config {
    const struct command *root; /* the commands that Tab offers */
    const char *history_path;   /* "~/" is the home directory; "": the history is not kept */
    const char *router;         /* whose keys Tab offers; NULL: nobody's */
};

/* While there is one thread: lets libedit take UTF-8, which it drops in the locale "C". */
void shell_editor_choose_locale(void);
/* A history file that cannot be used is said, and done without. */
void shell_editor_open(const struct shell_editor_config *config);
/* A line without its end, for free(3). NULL: the input has ended, or a signal was handled. */
char *shell_editor_read(const char *prompt);
void shell_editor_close(void);

/* shell_child.c: runs one command of `flotilla shell` as a process of this binary. So every command
 * behaves as it does anywhere else, and what Ctrl-C does to it does not touch the shell. */

/* An option of the shell. It goes to each command that has one of that name and default: with
 * another default the name means something else, like a file to write for `bench put --json`. */
struct shell_setting {
    const char *name, *value;
};

struct shell_child {
    const struct command *root;
    char *const *words; /* what was typed; its options win over the settings */
    size_t word_count;
    const struct config_table *shell_table; /* has the options of the settings */
    const struct shell_setting *settings;
    size_t setting_count;
    struct slice password; /* empty: none. It travels through a pipe. */
    bool has_input;        /* false: standard input is not the command's, and reading it fails */
};

/* Waits for its end and returns its exit code, or 128 and the signal. A failure to start is said,
 * and is CMD_FAILED. The child gets SIGTERM when the shell dies. */
int shell_child_run(const struct shell_child *child);

#endif
