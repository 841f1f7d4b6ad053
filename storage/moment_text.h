/* The time of a version, as text. Threads: any. */
#ifndef FLOTILLA_STORAGE_MOMENT_TEXT_H
#define FLOTILLA_STORAGE_MOMENT_TEXT_H

#include <stdint.h>

struct moment_text {
    char text[32];
};

/* "2026-12-26T14:05:07.250Z", which every command reads back. */
struct moment_text moment_format(uint64_t ts);

#endif
