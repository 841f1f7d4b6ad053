#include "placement/report/finding_kinds.h"

#include <string.h>

enum level { FINDING, PROBED, NOTE };

static const struct {
    const char *name;
    enum level level;
} kinds[PLACEMENT_KINDS] = {
#define ROW(enumerator, name, level) {name, level},
    PLACEMENT_KIND_TABLE(ROW)
#undef ROW
};

const char *placement_kind_name(enum placement_kind kind) {
    return kinds[kind].name;
}

bool placement_kind_is_note(enum placement_kind kind) {
    return kinds[kind].level == NOTE;
}

bool placement_kind_is_probed(enum placement_kind kind) {
    return kinds[kind].level == PROBED;
}

enum placement_kind placement_kind_named(const char *name, bool is_note) {
    for (enum placement_kind kind = 0; kind < PLACEMENT_KINDS; kind++)
        if (strcmp(kinds[kind].name, name) == 0 && placement_kind_is_note(kind) == is_note)
            return kind;
    return is_note ? PLACEMENT_KIND_OTHER_NOTE : PLACEMENT_KIND_OTHER;
}
