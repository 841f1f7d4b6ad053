/* The units and scripts of a folder. They depend only on the release, so they can be brought up to
 * date without the arguments of the first run. renew.sh does that for each. */
#include <errno.h>
#include <spawn.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cmd/setup/setup.h"
#include "rpc/security/tls/pem.h"

#define ORIGINALS ".originals" /* in each folder: the texts as they were before any edit */
#define EXIT_UNMERGED 3        /* of renew.sh */

struct shipped {
    const char *name, *text;
    bool is_optional; /* only some folders have it */
};

/* The last file of each list marks a folder as complete. */
static const struct shipped of_host[] = {
    {"flotilla-placement@.service", setup_file_flotilla_placement, true},
    {"flotilla-node@.service", setup_file_flotilla_node},
    {"flotilla-backup@.service", setup_file_flotilla_backup, true},
    {"flotilla-standby@.service", setup_file_flotilla_standby, true},
    {"flotilla.sysusers", setup_file_flotilla},
    {"renew.sh", setup_file_renew},
    {"start.sh", setup_file_start},
    {NULL},
};
static const struct shipped of_operator[] = {
    {SETUP_ADD_USER, setup_file_add_backup_user},
    {"check.sh", setup_file_check},
    {NULL},
};

static const char *originals_of(struct setup *setup, const char *folder) {
    return setup_text(setup, "%s/" ORIGINALS, folder);
}

void setup_ship(struct setup *setup, const char *folder, const char *name, const char *text) {
    setup_replace(setup, originals_of(setup, folder), name, slice_from_text(text));
    setup_replace(setup, folder, name, slice_from_text(text));
}

/* Returns the number of files for which `visit` has returned true. */
static size_t count_files(struct setup *setup, bool (*visit)(struct setup *, const char *folder,
                                                             const struct shipped *)) {
    size_t count = 0;
    for (size_t i = 0; i <= setup->host_count; i++) {
        const bool is_host = i < setup->host_count;
        const char *folder = is_host ? setup_host_folder(setup, &setup->hosts[i])
                                     : setup_text(setup, "%s/operator", setup->directory);
        for (const struct shipped *file = is_host ? of_host : of_operator; file->name; file++)
            if (!setup->status && (!file->is_optional || pem_file_exists(folder, file->name)))
                count += visit(setup, folder, file);
    }
    return count;
}

static bool refuse_incomplete(struct setup *setup, const char *folder, const struct shipped *file) {
    if (file[1].name || pem_file_exists(folder, file->name)) return false;
    setup_fail(setup, STATUS_INVALID,
               setup_text(setup,
                          "%s/%s is missing: put it back, or first run `flotilla setup %s`, which "
                          "adds what is missing",
                          folder, file->name, setup_quote(setup, setup->directory)));
    return true;
}

static bool is_behind(struct setup *setup, const char *folder, const struct shipped *file) {
    if (pem_file_exists(folder, setup_text(setup, "%s.new", file->name))) return true;
    return strcmp(setup_text_of(setup, folder, file->name), file->text) != 0 &&
           strcmp(setup_text_of(setup, originals_of(setup, folder), file->name), file->text) != 0;
}

/* True: the file has edits that the operator must merge. */
static bool run_renew(struct setup *setup, const char *mode, const char *folder,
                      const struct shipped *file) {
    const char *path = setup_text(setup, "%s/%s", folder, file->name);
    const char *original = setup_text(setup, "%s/%s", originals_of(setup, folder), file->name);
    const char *words[] = {"sh", "-c",     setup_file_renew, "renew.sh", mode,
                           path, original, file->text,       NULL};
    pid_t child;
    int ending = 0;
    int error = posix_spawnp(&child, words[0], NULL, NULL, (char *const *)words, environ);
    while (!error && waitpid(child, &ending, 0) < 0)
        if (errno != EINTR) error = errno;
    if (!error && WIFEXITED(ending) && WEXITSTATUS(ending) == EXIT_UNMERGED) return true;
    if (error || ending)
        setup_fail(setup, STATUS_IO,
                   setup_text(setup, "cannot %s %s%s%s; correct that, and run the command again",
                              mode, path, error ? ": sh: " : "", error ? strerror(error) : ""));
    return false;
}

static bool show(struct setup *setup, const char *folder, const struct shipped *file) {
    if (!is_behind(setup, folder, file)) return false;
    (void)run_renew(setup, "diff", folder, file); /* only an update fails for unmerged edits */
    return true;
}

static bool update(struct setup *setup, const char *folder, const struct shipped *file) {
    return run_renew(setup, "update", folder, file);
}

void setup_note_differences(struct setup *setup) {
    const size_t count = count_files(setup, is_behind);
    if (count == 0) return;
    printf("Units and scripts differ from this release's (%zu in all), and were kept.\n"
           "`flotilla setup %s --diff` shows how, and --update renews them.\n",
           count, setup_quote(setup, setup->directory));
}

void setup_show_differences(struct setup *setup) {
    if (count_files(setup, refuse_incomplete) > 0) return;
    if (count_files(setup, show) == 0 && !setup->status)
        printf("The folder's units and scripts are up to date.\n");
}

void setup_update(struct setup *setup) {
    if (count_files(setup, refuse_incomplete) > 0) return;
    (void)umask(0077); /* as private as the folder's other files */
    if (count_files(setup, update) > 0)
        setup_fail(
            setup, STATUS_EXISTS,
            "some edits could not be merged: settle each file that has a NAME.new beside it, "
            "and run the command again");
}
