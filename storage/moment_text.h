/* The time of a version, as text. Threads: any. */
#ifndef FLOTILLA_STORAGE_MOMENT_TEXT_H
#define FLOTILLA_STORAGE_MOMENT_TEXT_H

#include <stdint.h>

#include "base/utc.h"

/* "2026-12-26T14:05:07.250Z", which every command reads back. */
struct utc_text moment_format(uint64_t ts);

#endif
