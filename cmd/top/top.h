/* The parts of `flotilla top`, file by file. */
#ifndef FLOTILLA_CMD_TOP_TOP_H
#define FLOTILLA_CMD_TOP_TOP_H

#include <termios.h>

#include "base/slice.h"
#include "cmd/top/figures.h"
#include "rpc/placement/console_service.h"

/* screen.c: the terminal as a whole screen that is drawn again and again, and put back as it was.
 * Standard output must be a terminal; keys are read when standard input is one, too. */

struct screen {
    bool reads_keys;
    struct termios saved;
    struct screen_size {
        uint32_t lines, columns;
    } size;
};

void screen_enter(struct screen *screen);
void screen_leave(const struct screen *screen);
/* Renews `size`. True: it has changed. */
bool screen_resized(struct screen *screen);
/* Lines that end with a newline; what does not fit is cut off. */
void screen_draw(const struct screen *screen, struct slice lines);
/* The next key that was typed; 0: none. Does not wait. */
char screen_key(const struct screen *screen);

/* text.c: the console's texts on a terminal, which is taken to speak UTF-8. */

/* Appends a text in which \xHH stands for a byte. Printable UTF-8 becomes text again. Quotes,
 * backslashes and all else stay escaped, and a raw control character becomes so. */
void top_append_text(struct buf *out, const char *escaped);
/* Appends such an escaped key as ("issuer", 17). False: it is no tuple, and nothing is added. */
bool top_append_tuple(struct buf *out, const char *escaped);
/* The same, but only for a whole tuple of two elements or more, in ASCII, that a shell takes in
 * single quotes. */
bool top_append_quotable_group(struct buf *out, const char *escaped);
/* Appends a key as a tuple or as text. The cluster's reserved keys are described in words. */
void top_append_key(struct buf *out, const char *escaped);
/* Appends an empty line and the heading of a table. With `colour`, it is a bar. */
void top_print_heading(struct buf *out, bool colour, const char *text);
/* How much of a line fits, in whole characters. Colours are its only escape sequences. */
size_t top_fitting_bytes(struct slice line, uint32_t columns);

/* hot_keys.c: the hottest keys, for `flotilla admin hot` too. */

/* The question that a top_heat_map answers. `kind`: "writes" or "reads"; static. */
struct rpc_console_query top_keys_query(const char *kind);

/* The question that a top_contention answers. */
extern const struct rpc_console_query top_contention_query;

struct top_coverage {
    uint64_t ms;            /* in which placement's leader has asked the nodes */
    uint64_t nodes_missing; /* the most that did not answer at one time */
};

struct top_coverage top_keys_coverage(const struct top_heat_map *heat_map);
double top_key_per_s(const struct top_heat_map *heat_map, const struct top_key *key);
double top_key_share(const struct top_heat_map *heat_map, const struct top_key *key); /* 0 to 1 */

struct top_key_list {
    bool brief; /* only the share and the key, in the lines that scripts read from `top --once` */
    uint32_t keys_max;
    enum top_counted { TOP_WRITES, TOP_READS, TOP_CONFLICTS } counted; /* by the heat map */
    bool colour;
};

/* Appends nothing if there are no keys. */
void top_print_keys(const struct top_heat_map *heat_map, struct top_key_list list, struct buf *out);

/* top_frame.c: one frame of `flotilla top`, as lines of text. */

struct top_style {
    bool colour;
    uint32_t nodes_max; /* that are listed */
};

void top_print_frame(const struct top_figures *figures, struct top_style style, struct buf *out);

#endif
