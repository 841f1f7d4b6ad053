/* Gets and scans over ranges: order, pages, limits, and which answers the router believes. */
#include "tests/range/harness/router_fake.h"

#include <stdio.h>

/* Keys over all ranges, unsorted, some twice: answers in the asked order. */
Test(router, gets_keys_of_many_ranges_in_the_asked_order) {
    struct fake fake;
    struct answer answer;
    static const char *const keys[] = {"z", "a", "h", "none", "a", "q", "b"};
    static const char *const present[] = {"z", "a", "h", "q", "b"};
    fake_start_warm(&fake, 1);
    fake_lead(&fake, "h", 2);
    fake_lead(&fake, "q", 3);
    for (int i = 0; i < 5; i++) {
        fake_put(&fake, present[i], present[i], NULL, &answer);
        fake_run(&fake, fake.now_us + FAKE_SECOND);
    }
    for (uint32_t rows = 0; rows < 3; rows++) { /* nodes that answer all, one, two at a time */
        fake.get_rows_max = rows;
        fake_get(&fake, keys, 7, &answer);
        fake_run(&fake, fake.now_us + FAKE_SECOND);
        cr_assert(answer.times == 1 && answer.code == ROUTER_OK);
        cr_assert_str_eq(answer.rows, "z=z,a=a,h=h,-,a=a,q=q,b=b,");
    }
    fake_done(&fake);
}

Test(router, a_page_that_outlasts_all_patience_is_asked_for_in_a_smaller_size) {
    struct fake fake;
    struct answer answer;
    fake_start_warm(&fake, 1);
    fake_put(&fake, "b", "1", NULL, &answer);
    fake_run(&fake, fake.now_us + FAKE_SECOND);
    fake.slow_page_bytes = RANGE_REPLY_BYTES_MAX / 8;
    struct router_request request = {.op = ROUTER_SCAN,
                                     .start = SLICE_LITERAL("b"),
                                     .end = SLICE_LITERAL("c"),
                                     .deadline_us = fake.now_us + 30 * FAKE_SECOND};
    fake_submit(&fake, &request, &answer);
    fake_run(&fake, request.deadline_us + FAKE_SECOND);
    cr_assert(answer.times == 1 && answer.code == ROUTER_OK, "%s", answer.text);
    cr_assert_str_eq(answer.rows, "b=1,");
    fake_done(&fake);
}

/* Page after page, each from where the one before says, until there are `limit` rows (0: any
 * number). answer->rows has all of them; returns whether there may be more. */
static bool scan_pages(struct fake *fake, const char *start, const char *end, bool reverse,
                       uint32_t limit, struct answer *answer) {
    char all[sizeof(answer->rows)] = "", from[64] = "";
    uint32_t rows = 0;
    do {
        fake_scan(fake, !reverse && from[0] ? from : start, reverse && from[0] ? from : end,
                  reverse, limit ? limit - rows : 0, answer);
        fake_run(fake, fake->now_us + FAKE_SECOND);
        cr_assert(answer->times == 1 && answer->code == ROUTER_OK, "%s", answer->text);
        cr_assert_eq(answer->more, answer->resume[0] != 0);
        rows += answer->row_count;
        (void)strncat(all, answer->rows, sizeof(all) - strlen(all) - 1);
        (void)snprintf(from, sizeof(from), "%s", answer->resume);
    } while (answer->more && (limit == 0 || rows < limit));
    (void)snprintf(answer->rows, sizeof(answer->rows), "%s", all);
    return answer->more;
}

/* Scans go over ranges in order, in both directions, and stop at their limits with `more`. */
Test(router, scans_over_ranges) {
    struct fake fake;
    struct answer answer;
    static const char *const keys[] = {"a", "f", "g", "h", "o", "p", "q", "z"};
    fake_start_warm(&fake, 1);
    fake_lead(&fake, "h", 2);
    for (int i = 0; i < 8; i++) {
        fake_put(&fake, keys[i], keys[i], NULL, &answer);
        fake_run(&fake, fake.now_us + FAKE_SECOND);
    }
    static const struct {
        const char *start, *end;
        bool reverse;
        uint32_t limit;
        const char *rows;
        bool more;
    } cases[] = {
        {"", "", false, 0, "a=a,f=f,g=g,h=h,o=o,p=p,q=q,z=z,", false},
        {"", "", true, 0, "z=z,q=q,p=p,o=o,h=h,g=g,f=f,a=a,", false},
        {"b", "q", false, 0, "f=f,g=g,h=h,o=o,p=p,", false},
        {"b", "q", true, 0, "p=p,o=o,h=h,g=g,f=f,", false},
        {"b", "p", true, 0, "o=o,h=h,g=g,f=f,", false},
        {"g", "p", false, 0, "g=g,h=h,o=o,", false},
        {"g", "", false, 3, "g=g,h=h,o=o,", true},
        {"f", "", false, 2, "f=f,g=g,", true},
        {"", "q", true, 2, "p=p,o=o,", true},
        {"r", "s", false, 0, "", false},
    };
    for (uint32_t rows = 0; rows < 3; rows++) {
        fake.get_rows_max = rows;
        for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
            bool more = scan_pages(&fake, cases[i].start, cases[i].end, cases[i].reverse,
                                   cases[i].limit, &answer);
            cr_expect_str_eq(answer.rows, cases[i].rows, "case %zu: %s", i, answer.rows);
            cr_expect_eq(more, cases[i].more, "case %zu", i);
        }
    }
    fake_done(&fake);
}

/* A node answers a scan over many deleted rows piece by piece, without a row. The router goes on by
 * itself; and what the deadline cuts off is an answer, too, that says where to go on: else a client
 * whose deadlines are short would never get past them. */
Test(router, scans_get_past_deleted_rows_whatever_the_deadline) {
    struct fake fake;
    struct answer answer;
    char key[16];
    fake_start_warm(&fake, 1);
    fake_put(&fake, "a", "first", NULL, &answer);
    fake_put(&fake, "z", "last", NULL, &answer);
    for (int i = 0; i < 60; i++) {
        (void)snprintf(key, sizeof(key), "c%02d", i);
        fake_put(&fake, key, "gone", NULL, &answer);
        fake_run(&fake, fake.now_us + FAKE_SECOND / 10);
        fake_delete(&fake, key, &answer);
        fake_run(&fake, fake.now_us + FAKE_SECOND / 10);
    }
    fake.scan_steps_max = 12;
    for (int reverse = 0; reverse < 2; reverse++) {
        const char *in_time = reverse ? "z=last,a=first," : "a=first,z=last,";
        (void)scan_pages(&fake, "", "", reverse, 2, &answer);
        cr_assert_str_eq(answer.rows, in_time);
        /* A page that finds no row goes on for as long as it may. */
        fake_scan(&fake, "b", "d", reverse, 2, &answer);
        fake_run(&fake, fake.now_us + FAKE_SECOND);
        cr_assert(answer.times == 1 && answer.code == ROUTER_OK && !answer.more);
        /* A few pieces fit into this deadline, not all. */
        struct router_request request = {.op = ROUTER_SCAN,
                                         .start = SLICE_LITERAL("b"),
                                         .end = SLICE_LITERAL("d"),
                                         .reverse = reverse,
                                         .deadline_us = fake.now_us + 8 * fake.delay_max_us};
        fake_submit(&fake, &request, &answer);
        fake_run(&fake, fake.now_us + FAKE_SECOND);
        cr_assert(answer.times == 1 && answer.code == ROUTER_OK, "%s", answer.text);
        cr_assert(answer.more && answer.row_count == 0);
        int order = strcmp(answer.resume, reverse ? "c55" : "c05");
        cr_assert(reverse ? order < 0 : order > 0, "%s", answer.resume);
    }
    fake_done(&fake);
}

/* A GET's answer stays below what a client takes: it is one for the first keys then, and never for
 * none. */
Test(router, gets_answer_for_the_first_keys_that_fit) {
    static char large[900 * 1024];
    struct fake fake;
    struct answer answer;
    char names[12][8];
    struct slice keys[12];
    memset(large, 'x', sizeof(large) - 1);
    fake_start_warm(&fake, 1);
    fake_lead(&fake, "h", 2);
    for (int i = 0; i < 12; i++) {
        /* Over three ranges, and not in their order. */
        (void)snprintf(names[i], sizeof(names[i]), "%c%02d", "zhaq"[i % 4], 99 - i);
        keys[i] = slice_from_text(names[i]);
        fake_put(&fake, names[i], i % 5 == 3 ? "small" : large, NULL, &answer);
        fake_run(&fake, fake.now_us + FAKE_SECOND);
        cr_assert_eq(answer.code, ROUTER_OK);
    }
    for (uint32_t rows = 0; rows < 3; rows++) {
        fake.get_rows_max = rows;
        for (uint32_t at = 0; at < 12; at += answer.row_count) {
            struct router_request request = {
                .op = ROUTER_GET, .keys = keys + at, .key_count = 12 - at};
            fake_submit(&fake, &request, &answer);
            fake_run(&fake, fake.now_us + FAKE_SECOND);
            cr_assert(answer.times == 1 && answer.code == ROUTER_OK, "%s", answer.text);
            cr_assert(answer.row_count > 0 && answer.row_count <= 12 - at);
            cr_assert_leq(answer.value_bytes, RANGE_REPLY_BYTES_MAX);
            cr_assert(rows > 0 || answer.row_count >= 3 || at + answer.row_count == 12,
                      "%u keys from %u", answer.row_count, at);
            cr_assert_eq(answer.found, answer.row_count);
        }
    }
    fake_done(&fake);
}

/* Pages that end early are put together as they come, but none is longer than it may be. */
Test(router, scans_keep_to_their_bytes_over_ranges) {
    static char large[1000 * 1024];
    struct fake fake;
    struct answer answer;
    static const char *const keys[] = {"a", "b", "f", "h", "i", "q", "z"};
    memset(large, 'x', sizeof(large) - 1);
    fake_start_warm(&fake, 1);
    for (int i = 0; i < 7; i++) {
        fake_put(&fake, keys[i], large, NULL, &answer);
        fake_run(&fake, fake.now_us + FAKE_SECOND);
    }
    char from[64] = "";
    uint32_t rows = 0;
    fake.get_rows_max = 2;
    do {
        fake_scan(&fake, from, "", false, 0, &answer);
        fake_run(&fake, fake.now_us + FAKE_SECOND);
        cr_assert(answer.times == 1 && answer.code == ROUTER_OK);
        cr_assert_leq(answer.value_bytes, RANGE_REPLY_BYTES_MAX);
        rows += answer.row_count;
        (void)snprintf(from, sizeof(from), "%s", answer.resume);
    } while (answer.more);
    cr_assert_eq(rows, 7);
    fake_done(&fake);
}

/* The key right after another one is that key and a zero byte: a resumed scan must not skip it. */
Test(router, a_resumed_scan_skips_no_key) {
    struct fake fake;
    struct answer answer;
    fake_start_warm(&fake, 1);
    for (size_t len = 1; len <= 3; len++) {
        struct txn_op op = {
            .kind = TXN_OP_PUT, .key = slice_make("h\0\0", len), .value = slice_from_text("v")};
        struct txn_command command = {.op_count = 1, .ops = &op};
        struct router_request request = {.op = ROUTER_WRITE, .command = &command};
        fake_submit(&fake, &request, &answer);
        fake_run(&fake, fake.now_us + FAKE_SECOND);
        cr_assert_eq(answer.code, ROUTER_OK);
    }
    fake.get_rows_max = 1;
    for (int reverse = 0; reverse < 2; reverse++) {
        struct buf from = {0};
        uint32_t rows = 0;
        do {
            struct router_request request = {.op = ROUTER_SCAN, .reverse = reverse};
            *(reverse ? &request.end : &request.start) = slice_from_buf(&from);
            fake_submit(&fake, &request, &answer);
            fake_run(&fake, fake.now_us + FAKE_SECOND);
            cr_assert_eq(answer.code, ROUTER_OK);
            rows += answer.row_count;
            buf_assign(&from, slice_make(answer.resume, answer.resume_len));
        } while (answer.more && rows < 9);
        cr_assert_eq(rows, 3);
        buf_done(&from);
    }
    fake_done(&fake);
}

/* What the node makes of a scan of [h, ), of whichever attempt it is: true when the router believes
 * it. */
static bool believes_scan(uint32_t row_limit, struct range_reply reply) {
    struct fake fake;
    struct answer answer;
    struct buf frame = {0};
    fake_start_warm(&fake, 1);
    struct router_request request = {.op = ROUTER_SCAN,
                                     .per_range = true,
                                     .start = slice_from_text("h"),
                                     .row_limit = row_limit};
    fake_submit(&fake, &request, &answer);
    router_flush(fake.router, fake.now_us);
    bool believed = true;
    reply.code = RANGE_REPLY_OK;
    reply.kind = RANGE_SCAN;
    for (reply.call_id = 1; reply.call_id < 100; reply.call_id++) {
        range_frame_begin(&frame);
        range_reply_encode(&frame, &reply);
        if (router_replies(fake.router, 1, slice_from_buf(&frame), fake.now_us) != STATUS_OK)
            believed = false;
    }
    buf_done(&frame);
    fake_done(&fake);
    return believed;
}

/* Rows and the place to go on lie in the piece that was asked for, in order, and no more than that.
 * The range ends at p. */
Test(router, believes_no_scan_that_leaves_its_piece) {
    struct range_row rows[] = {{.key = slice_from_text("i"), .version = 1},
                               {.key = slice_from_text("j"), .version = 1}};
    struct range_reply sound = {.row_count = 2, .rows = rows, .more = true};
    sound.resume = slice_from_text("k");
    cr_expect(believes_scan(0, sound));
    cr_expect(believes_scan(2, sound));
    cr_expect_not(believes_scan(1, sound), "more rows than asked for");
    struct range_reply reply = sound;
    reply.resume = slice_from_text("p");
    cr_expect_not(believes_scan(0, reply), "goes on behind the piece");
    reply.resume = slice_from_text("j");
    cr_expect_not(believes_scan(0, reply), "goes on at a row that it shows");
    reply.resume = slice_from_text("h");
    reply.row_count = 0;
    cr_expect_not(believes_scan(0, reply), "gets nowhere");
    reply = sound;
    rows[1].key = slice_from_text("p");
    reply.more = false;
    cr_expect_not(believes_scan(0, reply), "a row behind the piece");
    rows[0].key = slice_from_text("g");
    rows[1].key = slice_from_text("i");
    cr_expect_not(believes_scan(0, reply), "a row before the piece");
    rows[0].key = slice_from_text("i");
    cr_expect_not(believes_scan(0, reply), "a row twice");
}
