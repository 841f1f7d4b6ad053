/* The audit log and its rotating files. */
#include "base/access/audit.h"

#include <criterion/criterion.h>
#include <ftw.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/log.h"
#include "base/telemetry/rotating_file.h"

static char directory[] = "/tmp/flotilla-audit-XXXXXX";
static struct buf error;

static void set_up(void) {
    cr_assert(mkdtemp(directory) && chdir(directory) == 0);
}

static int remove_one(const char *path, const struct stat *found, int kind, struct FTW *where) {
    return remove(path);
}

static void tear_down(void) {
    buf_done(&error);
    cr_assert_eq(nftw(directory, remove_one, 4, FTW_DEPTH | FTW_PHYS), 0);
}

TestSuite(audit, .init = set_up, .fini = tear_down);

static void open_log(bool keys, uint64_t file_bytes_max) {
    const struct audit_config config = {
        .path = "log", .keys = keys, .file_bytes_max = file_bytes_max, .files_kept = 2};
    cr_assert_eq(audit_open(&config, &error), STATUS_OK);
}

static void record(enum audit_kind kind, const char *action) {
    audit_record(&(struct audit_event){.kind = kind,
                                       .principal = "user:ada",
                                       .action = action,
                                       .key = SLICE_LITERAL("salary/bob"),
                                       .succeeded = kind != AUDIT_REFUSAL});
}

static int64_t lines_with(const char *path, const char *text) {
    FILE *file = fopen(path, "re");
    char line[8192];
    int64_t count = 0;
    cr_assert(file, "%s is missing", path);
    while (fgets(line, sizeof(line), file))
        count += strstr(line, text) != NULL;
    cr_assert_eq(fclose(file), 0);
    return count;
}

Test(audit, redacts_keys_unless_asked) {
    for (int keys = 0; keys <= 1; keys++) {
        open_log(keys, 1u << 20);
        record(AUDIT_REFUSAL, "Get");
        audit_close();
        cr_expect_eq(lines_with("log", "\"key_bytes\":10"), keys + 1);
        cr_expect_eq(lines_with("log", "salary"), keys);
    }
}

Test(audit, a_field_can_neither_forge_a_record_nor_fill_the_file) {
    char action[20000] = "\"}\n{\"kind\":\"admin\"";
    memset(action + strlen(action), 0xff, 19000);
    open_log(false, 1u << 20);
    record(AUDIT_REFUSAL, action);
    audit_close();
    cr_expect_eq(lines_with("log", ""), 1);
    cr_expect_eq(lines_with("log", "\"kind\":\"admin\""), 0);
    cr_expect_eq(lines_with("log", "\"truncated\":true"), 1);
}

Test(audit, a_flood_of_refusals_drops_only_refusals_and_says_so) {
    char action[1000] = {0};
    int64_t commands = 0, refusals = 0;
    memset(action, 0xff, sizeof(action) - 1);
    open_log(false, 1u << 30);
    while (metric_audit_records_dropped_total.value < 100) {
        cr_assert_lt(refusals++, 20000, "the queue has no bound");
        record(AUDIT_REFUSAL, action);
        record(AUDIT_ADMIN, "user add");
        commands++;
    }
    audit_close();
    cr_expect_eq(lines_with("log", "user add"), commands);
    cr_expect_eq(lines_with("log", "refusal"), refusals - 100);
    cr_expect_gt(lines_with("log", "\"kind\":\"dropped\""), 0);
}

Test(audit, refusals_rotate_away_neither_commands_nor_logins) {
    for (int round = 0; round < 5; round++) {
        open_log(false, 1000);
        if (round == 0) record(AUDIT_ADMIN, "user add");
        if (round == 0) record(AUDIT_LOGIN, "Login");
        for (int i = 0; i < 10; i++)
            record(AUDIT_REFUSAL, "Get");
        audit_close();
    }
    cr_expect_eq(lines_with("log.2", "user add"), 0);
    cr_expect_neq(access("log.3", F_OK), 0);
    cr_expect_eq(lines_with("log.admin", "user add"), 1);
    cr_expect_eq(lines_with("log.logins", "Login"), 1);
}

Test(audit, delegates_do_not_rotate_away_what_administrators_did) {
    for (int round = 0; round < 5; round++) {
        open_log(false, 1000);
        if (round == 0) record(AUDIT_ADMIN, "user add");
        for (int i = 0; i < 10; i++)
            audit_record(&(struct audit_event){.kind = AUDIT_ADMIN,
                                               .delegated = true,
                                               .principal = "user:ops",
                                               .action = "range split"});
        audit_close();
    }
    cr_expect_eq(lines_with("log.admin", "user add"), 1);
    cr_expect_gt(lines_with("log.delegated.1", "range split"), 0);
}

Test(audit, a_failed_write_is_counted) {
    log_set_level(LOG_NONE);
    open_log(false, 1000);
    cr_assert(unlink("log") == 0 && symlink("elsewhere", "log") == 0);
    record(AUDIT_ADMIN, "user add");
    audit_close();
    cr_expect_eq(metric_audit_write_failures_total.value, 1);
    cr_expect_eq(lines_with("log.admin", "user add"), 1);
}

Test(audit, an_old_file_is_made_private_and_its_torn_line_ended) {
    struct rotating_file file = {.bytes_max = 1000, .files_kept = 1};
    struct stat found;
    buf_printf(&file.path, "log");
    cr_assert_eq(rotating_file_append(&file, SLICE_LITERAL("torn"), false, &error), STATUS_OK);
    cr_assert_eq(chmod("log", 0644), 0);
    cr_assert_eq(rotating_file_append(&file, SLICE_LITERAL("whole\n"), true, &error), STATUS_OK);
    cr_expect_eq(lines_with("log", "\n"), 2);
    cr_expect(stat("log", &found) == 0 && (found.st_mode & ALLPERMS) == 0600);
    rotating_file_done(&file);
}
