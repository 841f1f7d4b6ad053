/* Turns the text of an option as it was typed into the form that its users read.
 *
 * Each function appends to `out`. Those that can fail return NULL, or what is wrong: "has no
 * value", to be put behind the text. */
#ifndef FLOTILLA_BASE_CONFIG_TEXT_H
#define FLOTILLA_BASE_CONFIG_TEXT_H

#include "base/slice.h"

/* Drops a byte order mark, and blanks and line ends at both ends. */
struct slice config_text_trim(struct slice text);
/* Also drops the blanks around commas and equals signs: "a = 1, b" becomes "a=1,b". */
void config_text_words(struct slice text, struct buf *out);
/* The same; blanks between two addresses separate them as a comma does. */
void config_text_addresses(struct slice text, struct buf *out);
/* The same as for words, each of which must be KEY=VALUE. */
const char *config_text_labels(struct slice text, struct buf *out);

/* Replaces a leading ~, $HOME or ${HOME} by the home directory. Refuses what a shell or a template
 * has failed to fill in: other variables, ~user, "null", control characters. A path that exists as
 * it is written is always taken, since data may lie there. Reads the environment. */
const char *config_text_path(const char *text, struct buf *out);

#endif
