/* A line of `flotilla shell` as words. Quotes are those of sh, and nothing is expanded:
 *
 *   blanks     separate words; a # before a word begins a comment
 *   '...'      everything as it is
 *   "..."      blanks as they are; \" and \\ are a quote and a backslash
 *   \c         outside of quotes: the character as it is
 *   \xHH       outside of '...': that byte, which is how `flotilla scan` prints odd ones */
#ifndef FLOTILLA_CMD_SHELL_WORDS_H
#define FLOTILLA_CMD_SHELL_WORDS_H

#include "base/slice.h"
#include "base/status.h"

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

#endif
