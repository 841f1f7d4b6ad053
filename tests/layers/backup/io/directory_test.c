/* A directory target whose volume comes and goes. Renaming stands in for mounting. */
#include "layers/backup/io/target/directory.h"

#include <criterion/criterion.h>
#include <ftw.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

static char scratch[] = "/tmp/flotilla-directory-XXXXXX";
static struct backup_store *store;

static enum status perform(enum backup_verb verb, const char *name) {
    struct backup_request request = {.verb = verb, .bytes = SLICE_LITERAL("x"), .extent.len = 1};
    cr_assert_gt(snprintf(request.name, sizeof(request.name), "%s", name), 0);
    const enum status status = store->perform(store, &request, 0);
    backup_request_done(&request);
    return status;
}

static void set_up(void) {
    cr_assert(mkdtemp(scratch) && chdir(scratch) == 0);
    const struct backup_target_config config = {.writes = true};
    struct buf error = {0};
    cr_assert_eq(backup_directory_open(SLICE_LITERAL("mount"), &config, &error, &store), STATUS_OK);
    cr_assert_eq(perform(BACKUP_VERB_PUT, "manifest/1"), STATUS_OK);
}

static int remove_entry(const char *path, const struct stat *file, int kind, struct FTW *walk) {
    return remove(path);
}

static void tear_down(void) {
    store->close(store);
    cr_assert_eq(nftw(scratch, remove_entry, 4, FTW_DEPTH | FTW_PHYS), 0);
}

TestSuite(directory, .init = set_up, .fini = tear_down);

static void unmount(void) {
    cr_assert(rename("mount", "away") == 0 && mkdir("mount", 0700) == 0);
}

Test(directory, every_call_fails_until_the_volume_is_back) {
    unmount();
    cr_assert_eq(perform(BACKUP_VERB_GET, "manifest/1"), STATUS_IO);
    cr_assert_eq(perform(BACKUP_VERB_LIST, "manifest/"), STATUS_IO);
    cr_assert_eq(perform(BACKUP_VERB_REMOVE, "manifest/1"), STATUS_IO);
    cr_assert_eq(perform(BACKUP_VERB_PUT, "manifest/2"), STATUS_IO);
    cr_assert(rmdir("mount") == 0 && rename("away", "mount") == 0);
    cr_assert_eq(perform(BACKUP_VERB_PUT, "manifest/2"), STATUS_OK);
}

Test(directory, another_inode_counts_only_with_the_newest_file) {
    cr_assert_eq(perform(BACKUP_VERB_PUT, "manifest/2"), STATUS_OK);
    unmount();
    cr_assert_eq(mkdir("mount/manifest", 0700), 0);
    cr_assert_eq(link("away/manifest/1", "mount/manifest/1"), 0);
    cr_assert_eq(perform(BACKUP_VERB_PUT, "manifest/3"), STATUS_IO);
    cr_assert_eq(link("away/manifest/2", "mount/manifest/2"), 0);
    cr_assert_eq(perform(BACKUP_VERB_PUT, "manifest/3"), STATUS_OK);
}

Test(directory, others_may_delete_a_file_but_not_its_folder) {
    cr_assert_eq(unlink("mount/manifest/1"), 0);
    cr_assert_eq(perform(BACKUP_VERB_GET, "manifest/1"), STATUS_NOT_FOUND);
    cr_assert_eq(rmdir("mount/manifest"), 0);
    cr_assert_eq(perform(BACKUP_VERB_PUT, "manifest/2"), STATUS_IO);
}

Test(backup_directory_names, a_page_has_the_lowest_names_of_a_huge_folder) {
    struct backup_request request = {.verb = BACKUP_VERB_LIST};
    char name[16];
    for (unsigned i = 2 * BACKUP_DIRECTORY_NAMES_MAX + 10; i-- > 0;) {
        (void)snprintf(name, sizeof name, "%06u", i); /* fits */
        backup_request_add_name(&request, name);
    }
    backup_request_sort_names(&request);
    cr_assert(request.more && request.name_count == BACKUP_DIRECTORY_NAMES_MAX);
    cr_assert_str_eq(request.names[0], "000000");
    cr_assert_str_eq(request.names[BACKUP_DIRECTORY_NAMES_MAX - 1], "099999");
    backup_request_done(&request);
}
