#include "tests/layers/ledger/copier/runs.h"

struct ledger_snapshot past;
uint64_t runs, writes;
struct ledger_copier_report last;
const char *notes, *overtaking;
void (*between_polls)(void);

void set_up(void) {
    rig_start(RIG_MANY_RANGES);
}

void tear_down(void) {
    ledger_snapshot_clear(&past);
    rig_stop();
}

/* ---- the books ---- */

const char *make(const char *calls) {
    const char *outcomes = "";
    for (char *rest = calls_format("%s", calls); rest && *rest;)
        outcomes = calls_format("%s%s;", outcomes, calls_make_one(calls_take(&rest, ';'))->outcome);
    return outcomes;
}

void take_snapshot(void) {
    const struct rig_rows all = rig_scan(PREFIX);
    ledger_snapshot_clear(&past);
    for (uint32_t i = 0; i < all.count; i++)
        ledger_snapshot_add(&past, &all.rows[i]);
}

void book_the_past(void) {
    make("open bank EUR floor=none;open ada EUR data=Ada;open bob EUR ceiling=900;"
         "transfer fund bank:-500 ada:500 data=secret;transfer sale ada:-50 bob:50;"
         "reverse part of=sale ada:5 bob:-5;authorize ride ada:-20 bob:20 timeout=900000;"
         "authorize tip ada:-3 bob:3");
    take_snapshot();
}

void book_later(void) {
    const char *outcomes =
        make("post fare of=ride ada:-15 bob:15;void tip;reverse more of=sale ada:7 bob:-7;"
             "open cy EUR;transfer gift ada:-9 cy:9;reverse back of=gift ada:1 cy:-1;"
             "authorize room ada:-30 cy:30 timeout=900000;freeze bob id=f;update ada ceiling=999;"
             "update bob ceiling=none;redact ada;transfer much cy:-99 ada:99");
    cr_assert_str_eq(strstr(outcomes, "declined"), "declined insufficient_funds cy;");
}

static void cut_word(char *text, const char *word) {
    const size_t len = strlen(word);
    for (char *found; (found = strstr(text, word)) != NULL;)
        memmove(found, found + len, strlen(found + len) + 1);
}

const char *view(void) {
    char *entries =
        calls_format("%s", make("statement ada with-pending;statement bob;statement cy"));
    cut_word(entries, "imported");
    for (enum ledger_kind kind = LEDGER_TRANSFER; kind < LEDGER_OPENING; kind++)
        cut_word(entries, ledger_kind_name(kind));
    return calls_format(
        "%s%s", entries,
        make("accounts;terms ada;terms bob;terms cy;pending ada;look-up sale;look-up ride;"
             "look-up tip;look-up gift;look-up fund;look-up much;changes bob"));
}

struct slice key_of(const char *rest) {
    return slice_from_text(calls_format(RIG_PREFIX "%s", rest));
}

struct slice record_of(const char *id) {
    const struct slice hash = ledger_hash(&rig.arena, slice_from_text(id));
    return key_of(calls_format("t:%s/", arena_copy_text(&rig.arena, hash)));
}

void erase(struct slice prefix) {
    const struct rig_rows all = rig_scan(prefix);
    for (uint32_t i = 0; i < all.count; i++)
        rig_delete(all.rows[i].key);
    rig_await();
}

void forge(const char *rest, const char *value) {
    rig_put(key_of(rest), slice_from_text(value));
    rig_await();
}

void book_a_draft(void) {
    expect(make(OPEN_DRAFT ";import i1 x:-5 y:5 on=2020-01-01;import i2 y:-2 z:2 on=2020-01-02"),
           "done;done;done;done;done;");
}

/* ---- runs ---- */

static void count_and_submit(void *ctx, const struct router_request *request, router_done_fn *done,
                             void *done_ctx) {
    writes += request->op == ROUTER_WRITE;
    if (overtaking && writes > 0) {
        make(overtaking);
        overtaking = NULL;
    }
    rig_port().submit(ctx, request, done, done_ctx);
}

static void take_note(void *ctx, const char *sentence) {
    if (strlen(notes) < 3000) notes = calls_format("%s%s\n", notes, sentence);
}

const char *run_until(struct ledger_copier_config config, uint64_t writes_max) {
    const char *result = NULL;
    config.port = rig_port();
    config.port.submit = count_and_submit;
    config.note = take_note;
    notes = "";
    config.entropy[0] = ++runs;
    config.source = ledger_snapshot_source(&past);
    config.may_repair = config.task > LEDGER_TASK_IMPORT;
    if (config.cluster_version == 0) config.cluster_version = CLUSTER_VERSION_NEWEST;
    struct ledger_copier *copier = ledger_copier_new(&config);
    ledger_copier_add(copier, SLICE_LITERAL(RIG_LEDGER), LEDGER_EARLIER_UNKNOWN);
    for (writes = 0; !result; rig_await()) {
        if (between_polls) between_polls();
        if (ledger_copier_poll(copier, LEDGER_STAGE_OPEN)) result = DONE;
        last = *ledger_copier_report(copier);
        if (last.error) result = calls_format("%s", last.error);
        if (!result && writes == writes_max) result = KILLED;
        if (result) ledger_copier_free(copier);
    }
    return result;
}

enum ledger_read replay_deletion(void *ctx, struct ledger_replay *asked, struct buf *error) {
    const struct ledger_event event = {key_of("a:ada/"), .version = asked->until,
                                       .is_deletion = true};
    asked->take(asked, &event);
    return LEDGER_READ_END;
}

void succeed(struct ledger_copier_config config) {
    const char *result = run_until(config, UINT64_MAX);
    cr_assert_str_eq(result, DONE, "%s", result);
}

void expect_refusal(struct ledger_copier_config config, const char *words) {
    const char *result = run_until(config, UINT64_MAX);
    cr_assert(strstr(result, words) && writes == 0, "%s", result);
}

void expect(const char *found, const char *wanted) {
    cr_assert_str_eq(found, wanted, "found\n%s\nand not\n%s", found, wanted);
}

bool has_marker(void) {
    const struct rig_rows all = rig_scan(PREFIX);
    return all.count > 0 && slice_equal(all.rows->key, PREFIX);
}
