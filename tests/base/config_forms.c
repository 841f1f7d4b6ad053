/* Configuration as people write it: units, lists, maps, paths, and a file for several commands. */
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/config/config.h"
#include "base/config/config_text.h"
#include "base/log.h"
#include "base/prng.h"
#include "tests/base/config_print.h"

struct settings {
    char *dir, *json, *routers, *hosts, *labels, *age, *key, *mode;
    uint64_t bytes, rate, ms, s, count, threads;
    double seconds;
    bool insecure;
};

#define OPTION(field, kind, fallback, unit, maximum) \
    { #field, kind, offsetof(struct settings, field), fallback, unit, 0, maximum, "" }

static const struct config_option options[] = {
    OPTION(dir, CONFIG_PATH, "", "", 0),
    OPTION(json, CONFIG_PATH, "", "", 0),
    OPTION(routers, CONFIG_ADDRESSES, "", "", 0),
    OPTION(hosts, CONFIG_WORDS, "", "", 0),
    OPTION(labels, CONFIG_LABELS, "", "", 0),
    OPTION(age, CONFIG_DURATION, "", "", 0),
    OPTION(key, CONFIG_TEXT, "", "", 0),
    OPTION(bytes, CONFIG_U64, "0", "bytes", 1u << 30),
    OPTION(rate, CONFIG_U64, "0", "bytes/s", 0),
    OPTION(ms, CONFIG_U64, "0", "ms", 0),
    OPTION(s, CONFIG_U64, "0", "s", 0),
    OPTION(count, CONFIG_U64, "0", "rows", 0),
    {"threads", CONFIG_U64, offsetof(struct settings, threads), CONFIG_AUTO, "", 1, 8, ""},
    OPTION(seconds, CONFIG_DOUBLE, "0", "s", 0),
    OPTION(insecure, CONFIG_BOOL, "false", "", 0),
    OPTION(mode, CONFIG_CHOICE, "low", "low|normal|high", 0)};
static const struct config_table table = {
    .command = "get", .options = options, .option_count = sizeof(options) / sizeof(options[0])};

static const struct config_option other_options[] = {
    {"placement", CONFIG_ADDRESSES, 0, "", "", 0, 0, ""},
    {"json", CONFIG_BOOL, 0, "false", "", 0, 0, ""},
    {"put", CONFIG_LIST, 0, "", "", 0, 0, ""}};
static const struct config_table other_table = {.options = other_options, .option_count = 3};

/* The values as config_print_values prints them, or the error, must contain `expected`. */
static void check(const char *yaml, const char *flag, enum status wanted, const char *expected) {
    const struct config_table *const others[] = {&other_table};
    struct settings settings = {0};
    struct buf text = {0};
    char config[64], *arguments[] = {config, (char *)(uintptr_t)flag};
    int fd = memfd_create("config", MFD_CLOEXEC);
    cr_assert_eq(write(fd, yaml, strlen(yaml)), (ssize_t)strlen(yaml));
    (void)snprintf(config, sizeof(config), "--config=/proc/self/fd/%d", fd); /* always fits */
    enum status status = config_load(&table, (struct config_tables){others, 1}, flag ? 2 : 1,
                                     arguments, &settings, &text);
    if (status == STATUS_OK) config_print_values(&table, &settings, &text);
    buf_append_byte(&text, 0);
    cr_expect(status == wanted && strstr((const char *)text.data, expected), "%s%s gives: %s", yaml,
              flag ? flag : "", (const char *)text.data);
    config_free_values(&table, &settings);
    buf_done(&text);
    cr_assert_eq(close(fd), 0);
}

static void takes(const char *yaml, const char *expected) {
    check(yaml, NULL, STATUS_OK, expected);
}

static void refuses(const char *yaml, const char *expected) {
    check(yaml, NULL, STATUS_INVALID, expected);
}

Test(base_config_forms, quantities_are_converted_to_the_unit_of_the_option) {
    takes("bytes: 64MiB", "\nbytes: 67108864\n");
    takes("rate: 1 MiB/s", "\nrate: 1048576\n");
    takes("ms: 1h30m", "\nms: 5400000\n");
    takes("s: 1h30m", "\ns: 5400\n");
    takes("seconds: 1500ms", "\nseconds: 1.5\n");
    takes("age: 1h30m", "\nage: \"90m\"\n");
    check("", "--s=2m", STATUS_OK, "\ns: 120\n");
    setenv("FLOTILLA_MS", "2s\r", 1);
    takes("", "\nms: 2000\n");
    refuses("\nbytes: 2GiB", "line 2); allowed 0 to 1073741824 bytes");
    refuses("s: 1500ms", "'1500ms' is not a whole number of seconds");
    refuses("bytes: 5s", "'5s' is not a size");
    refuses("bytes: 250,000", "has a comma");
    refuses("count: 5s", "'5s' is not a whole number");
    refuses("age: 5", "'5' is not a duration");
}

Test(base_config_forms, auto_is_a_number_only_where_it_is_the_default) {
    check("", NULL, STATUS_OK, "threads: 0");
    check("threads: 3\n", NULL, STATUS_OK, "threads: 3");
    check("threads: 3\n", "--threads=auto", STATUS_OK, "threads: 0");
    check("", "--threads=0", STATUS_INVALID, "too small");
    check("", "--count=auto", STATUS_INVALID, "auto");
}

Test(base_config_forms, a_wrong_word_is_named_with_its_source) {
    takes("mode: High", "\nmode: \"high\"\n");
    refuses("key: a\nmode: urgent", "line 2); allowed low, normal or high");
    refuses("mode: norm", "'norm' is not known");
    refuses("mode: low|normal", "is not known");
    refuses("mode: ''", "is not known");
    check("mode: urgent", "--mode=normal", STATUS_OK, "\nmode: \"normal\"\n");
    check("mode: high", "--mode=urgent", STATUS_INVALID, "(from the command line)");
}

Test(base_config_forms, files_are_read_as_editors_save_them) {
    takes("\xef\xbb\xbfinsecure: True\r\nkey: a\r\n", "\nkey: \"a\"\n");
    takes("insecure: TRUE", "\ninsecure: true\n");
    takes("---\n# all is commented out\n", "\ninsecure: false\n");
    refuses("key: a\nms: 1\n# caf\xe9\ns: 1\n", "line 3: not valid YAML");
    refuses("labels:\n\tzone: a\n", "indents with spaces");
}

Test(base_config_forms, lists_may_have_blanks_but_text_stays_as_it_is) {
    takes("routers: a:1, b:2 c:3", "\nrouters: \"a:1,b:2,c:3\"\n");
    takes("hosts: db1 , db2", "\nhosts: \"db1,db2\"\n");
    takes("labels: region = eu, zone=a", "\nlabels: \"region=eu,zone=a\"\n");
    takes("labels:\n  region: eu\n  rack: 07\n", "\nlabels: \"region=eu,rack=07\"\n");
    takes("key: ' a, b '", "\nkey: \" a, b \"\n");
    takes("key: 'null'", "\nkey: \"null\"\n");
    refuses("routers: a:1, , b:2", "is not HOST:PORT");
    refuses("labels: {zone: eu west}", "KEY=VALUE");
    refuses("labels: {zone: {a: b}}", "plain values only");
}

Test(base_config_forms, a_path_that_nobody_filled_in_is_expanded_or_refused) {
    setenv("HOME", "/home/ada", 1);
    takes("dir: ~/data", "dir: \"/home/ada/data\"\n");
    takes("dir: ${HOME}/data", "dir: \"/home/ada/data\"\n");
    takes("dir: data~/a$", "dir: \"data~/a$\"\n");
    takes("key: ~/data", "\nkey: \"~/data\"\n");
    check("", "--dir=$HOME", STATUS_OK, "dir: \"/home/ada\"\n");
    refuses("dir: null", "line 1: a value is missing");
    refuses("dir: ~", "line 1: a value is missing");
    check("", "--dir=null", STATUS_INVALID, "a value is missing");
    refuses("dir: ~bob/data", "another user");
    refuses("dir: /srv/${CLUSTER}/data", "has a variable");
    check("", "--dir=data\r", STATUS_INVALID, "'data\\x0d' has a control character");
    unsetenv("HOME");
    refuses("dir: ~/data", "HOME is not set");
}

/* A server whose data lies in a directory named ~ must not start afresh somewhere else. */
Test(base_config_forms, a_path_that_exists_as_written_is_kept) {
    char directory[] = "/tmp/flotilla-config-XXXXXX";
    log_set_level(LOG_ERROR);
    setenv("HOME", "/home/ada", 1);
    cr_assert(mkdtemp(directory) && chdir(directory) == 0);
    cr_assert(mkdir("~", 0700) == 0 && mkdir("~/old", 0700) == 0);
    takes("dir: ~/old", "dir: \"./~/old\"\n");
    takes("dir: ~/new", "dir: \"/home/ada/new\"\n");
    cr_assert(rmdir("~/old") == 0 && rmdir("~") == 0 && chdir("/") == 0 && rmdir(directory) == 0);
}

Test(base_config_forms, a_shared_file_may_hold_the_keys_of_other_commands) {
    takes("placement: a:1\nrouters: b:2\n", "\nrouters: \"b:2\"\n");
    takes("json: true", "\njson: \"\"\n");
    takes("json: out.json", "\njson: \"out.json\"\n");
    refuses("placemnet: a:1", "did you mean placement?");
    refuses("put: a b", "unknown option");
    check("", "--placement=a:1", STATUS_INVALID, "unknown option");
}

static void append_blanks(struct prng *prng, struct buf *text) {
    for (uint64_t count = prng_below(prng, 3); count > 0; count--)
        buf_append_byte(text, (uint8_t) " \t\r\n"[prng_below(prng, 4)]);
}

Test(base_config_forms, blanks_around_the_items_of_a_list_change_nothing) {
    struct prng prng;
    prng_init(&prng, 3);
    for (int round = 0; round < 1000; round++) {
        struct buf plain = {0}, spaced = {0}, tidy = {0};
        for (uint64_t i = 0, count = 2 * prng_between(&prng, 1, 4); i < count; i++) {
            const char *separator = i + 1 == count ? "" : i % 2 ? "," : "=";
            unsigned word = (unsigned)prng_below(&prng, 1000);
            buf_printf(&plain, "w%u%s", word, separator);
            append_blanks(&prng, &spaced);
            buf_printf(&spaced, "w%u", word);
            append_blanks(&prng, &spaced);
            buf_printf(&spaced, "%s", separator);
        }
        cr_assert_null(config_text_labels(slice_from_buf(&spaced), &tidy));
        cr_assert(slice_equal(slice_from_buf(&tidy), slice_from_buf(&plain)));
        buf_done(&plain);
        buf_done(&spaced);
        buf_done(&tidy);
    }
}
