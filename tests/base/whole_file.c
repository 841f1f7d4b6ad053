/* A file is replaced whole or not at all. */
#include "base/resources/whole_file.h"

#include <criterion/criterion.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

static char directory[] = "/tmp/flotilla-whole-file-XXXXXX";
static struct buf error;

static void enter(void) {
    umask(022);
    cr_assert(mkdtemp(directory) && chdir(directory) == 0);
    cr_assert_eq(whole_file_write("f", WHOLE_FILE_SHARED, SLICE_LITERAL("old"), &error), STATUS_OK);
}

/* Also that no partial file is left. */
static void expect_only(off_t bytes, mode_t mode) {
    struct stat found;
    cr_assert_eq(stat("f", &found), 0);
    cr_assert(found.st_size == bytes && (found.st_mode & 0777) == mode);
    cr_assert(unlink("f") == 0 && rmdir(directory) == 0);
    buf_done(&error);
}

TestSuite(whole_file, .init = enter);

Test(whole_file, takes_the_place_of_the_old_one_with_its_own_mode) {
    cr_assert_eq(whole_file_write("f", WHOLE_FILE_PRIVATE, SLICE_EMPTY, &error), STATUS_OK);
    expect_only(0, 0600);
}

Test(whole_file, an_earlier_failed_print_keeps_the_old_one) {
    struct whole_file file = {0};
    struct rlimit limit;
    cr_assert(signal(SIGXFSZ, SIG_IGN) != SIG_ERR && getrlimit(RLIMIT_FSIZE, &limit) == 0);
    cr_assert_eq(whole_file_open(&file, "f", WHOLE_FILE_PRIVATE, &error), STATUS_OK);
    cr_assert_eq(setrlimit(RLIMIT_FSIZE, &(struct rlimit){10, limit.rlim_max}), 0);
    cr_assert_lt(fprintf(file.stream, "%100000s", ""), 0);
    cr_assert_eq(setrlimit(RLIMIT_FSIZE, &limit), 0);
    cr_assert_eq(whole_file_commit(&file, &error), STATUS_IO);
    whole_file_done(&file);
    expect_only(3, 0644);
}
