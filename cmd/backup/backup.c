/* The group `flotilla backup`. */
#include "cmd/commands.h"

static const struct command *const backup_parts[] = {&command_backup_run, NULL};

const struct command command_backup = {
    .name = "backup", .help = "take, list, verify and prune backups", .parts = backup_parts};
