/* The group `flotilla backup`. */
#include "cmd/backup/upkeep.h"
#include "cmd/commands.h"

static const struct command *const backup_parts[] = {&command_backup_run,
                                                     &command_backup_list,
                                                     &command_backup_verify,
                                                     &command_backup_prune,
                                                     &command_backup_extract_placement,
                                                     NULL};

const struct command command_backup = {
    .name = "backup", .help = "take, list, verify and prune backups", .parts = backup_parts};
