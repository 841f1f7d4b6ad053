/* Memory and files for keys. */
#include "base/access/secret.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

/* As the kernel says: the flag "dd" of the mapping. */
static bool is_dumped(const void *address) {
    FILE *maps = fopen("/proc/self/smaps", "re");
    char line[4096];
    bool inside = false, dumped = true;
    cr_assert(maps);
    while (fgets(line, sizeof(line), maps)) {
        char *rest;
        uintptr_t start = strtoul(line, &rest, 16), at = (uintptr_t)address;
        if (*rest == '-') inside = start <= at && at < strtoul(rest + 1, NULL, 16);
        if (inside && strstr(line, "VmFlags:")) dumped = !strstr(line, " dd");
    }
    cr_assert_eq(fclose(maps), 0);
    return dumped;
}

/* qemu takes the advice and drops it. */
static bool shows_advice(void) {
    void *page = mmap(NULL, 1, PROT_READ, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    cr_assert_neq(page, MAP_FAILED);
    cr_assert_eq(madvise(page, 1, MADV_DONTDUMP), 0);
    bool shows = !is_dumped(page);
    cr_assert_eq(munmap(page, 1), 0);
    return shows;
}

Test(secret, is_left_out_of_core_files) {
    if (!shows_advice()) cr_skip_test("this system does not show MADV_DONTDUMP");
    struct secret secret = secret_from_slice(SLICE_LITERAL("sesame"));
    cr_expect_str_eq((const char *)secret.data, "sesame");
    cr_expect_not(is_dumped(secret.data));
    secret_done(&secret);
}

Test(secret, is_read_only_from_a_small_private_file) {
    char path[] = "/tmp/flotilla-secret-XXXXXX";
    struct secret secret = {0};
    struct buf error = {0};
    int fd = mkstemp(path);
    cr_assert_eq(write(fd, "sesame", 6), 6);
    cr_assert_eq(secret_read_file(path, &error, &secret), STATUS_OK);
    cr_expect(slice_equal(slice_from_secret(&secret), SLICE_LITERAL("sesame")));
    secret_done(&secret);
    cr_assert_eq(ftruncate(fd, SECRET_FILE_BYTES_MAX + 1), 0);
    cr_expect_eq(secret_read_file(path, &error, &secret), STATUS_TOO_LARGE);
    cr_assert_eq(fchmod(fd, 0660), 0);
    cr_expect_eq(secret_read_file(path, &error, &secret), STATUS_INVALID);
    cr_assert(close(fd) == 0 && unlink(path) == 0);
    cr_expect_eq(secret_read_file(path, &error, &secret), STATUS_NOT_FOUND);
    buf_done(&error);
}
