#include "layers/backup/archive/names.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/hex.h"

#define NUMBER_LEN 12
#define ID_LEN (2 * (size_t)BACKUP_ID_BYTES)

static struct backup_name numbered(const char *folder, uint64_t number) {
    struct backup_name name = {0};
    snprintf(name.text, sizeof name.text, "%s%0*" PRIu64, folder, NUMBER_LEN, number);
    return name;
}

struct backup_name backup_manifest_name(uint64_t number) {
    return numbered(BACKUP_MANIFEST_FOLDER, number);
}

struct backup_name backup_piece_name(uint64_t writer, const uint8_t *id) {
    struct backup_name name = numbered(BACKUP_PIECE_FOLDER, writer);
    char *at = name.text + strlen(name.text);
    *at++ = '-';
    hex_write(slice_make(id, BACKUP_ID_BYTES), at);
    return name;
}

static uint64_t parse_number(const char *name, const char *folder, char **ret_rest) {
    size_t len = strlen(folder);
    if (strncmp(name, folder, len) != 0 || strspn(name + len, "0123456789") != NUMBER_LEN) return 0;
    return strtoull(name + len, ret_rest, 10);
}

uint64_t backup_manifest_name_parse(const char *name) {
    char *rest = NULL;
    uint64_t number = parse_number(name, BACKUP_MANIFEST_FOLDER, &rest);
    return number && !*rest ? number : 0;
}

uint64_t backup_piece_name_parse(const char *name, uint8_t *ret_id) {
    char *rest = NULL;
    uint64_t writer = parse_number(name, BACKUP_PIECE_FOLDER, &rest);
    if (!writer || *rest != '-') return 0;
    const struct slice digits = slice_from_text(rest + 1);
    return digits.len == ID_LEN && hex_is_lower_case(digits) && hex_read(digits, ret_id) ? writer
                                                                                         : 0;
}

struct backup_name backup_bookmark_name(struct backup_bookmark bookmark) {
    struct backup_name name = {0};
    snprintf(name.text, sizeof name.text, BACKUP_BOOKMARK_FOLDER "%016" PRIx64 "-%016" PRIx64,
             bookmark.cluster_id, bookmark.ts);
    return name;
}

struct backup_bookmark backup_bookmark_name_parse(const char *name) {
    const size_t len = strlen(BACKUP_BOOKMARK_FOLDER);
    struct backup_bookmark bookmark = {0};
    char *rest = NULL;
    if (strncmp(name, BACKUP_BOOKMARK_FOLDER, len) != 0) return bookmark;
    bookmark.cluster_id = strtoull(name + len, &rest, 16);
    if (*rest == '-') bookmark.ts = strtoull(rest + 1, NULL, 16);
    bool is_exact = strcmp(name, backup_bookmark_name(bookmark).text) == 0;
    return is_exact ? bookmark : (struct backup_bookmark){0};
}
