#include "layers/backup/io/target/store.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/memory.h"

const char *backup_verb_text(enum backup_verb verb) {
    static const char *const texts[] = {[BACKUP_VERB_PUT] = "write",
                                        [BACKUP_VERB_GET] = "read",
                                        [BACKUP_VERB_LIST] = "list",
                                        [BACKUP_VERB_REMOVE] = "delete"};
    return texts[verb];
}

void backup_request_add_name(struct backup_request *request, const char *entry) {
    const size_t len = strspn(entry, "abcdefghijklmnopqrstuvwxyz0123456789.-");
    if (len == 0 || entry[len] != '\0' || entry[0] == '.') return;
    char name[BACKUP_NAME_BYTES_MAX];
    if (snprintf(name, sizeof(name), "%s%s", request->name, entry) >= (int)sizeof(name)) return;
    if (strcmp(name, request->after) <= 0) return;
    /* Once a page has overflowed, its last name bounds what can still get in. */
    if (request->more && strcmp(name, request->names[BACKUP_DIRECTORY_NAMES_MAX - 1]) > 0) return;
    MEMORY_RESERVE(request->names, request->name_cap, request->name_count + 1);
    request->names[request->name_count++] = memory_copy_text(name);
    if (request->name_count / 2 == BACKUP_DIRECTORY_NAMES_MAX) backup_request_sort_names(request);
}

static int compare_names(const void *a, const void *b) {
    return strcmp(*(char *const *)a, *(char *const *)b);
}

void backup_request_sort_names(struct backup_request *request) {
    if (request->name_count == 0) return;
    qsort(request->names, request->name_count, sizeof(char *), compare_names);
    while (request->name_count > BACKUP_DIRECTORY_NAMES_MAX) {
        memory_free(request->names[--request->name_count]);
        request->more = true;
    }
}

void backup_request_done(struct backup_request *request) {
    for (size_t i = 0; i < request->name_count; i++)
        memory_free(request->names[i]);
    memory_free(request->names);
    buf_done(&request->error);
    buf_done(&request->received);
}
