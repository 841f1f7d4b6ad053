/* Which subjects have series of their own. */
#include "base/telemetry/busiest.h"

#include <criterion/criterion.h>

#include "base/prng.h"
#include "base/telemetry/prometheus.h"

#define SHOP_FAMILIES(X) X(shop_sale_us, HISTOGRAM, "us", "by shop", "shop", BUSIEST_MEMBERS)
METRIC_FAMILIES_DECLARE(SHOP_FAMILIES)
void shop_families_register(void);
METRIC_FAMILIES_DEFINE(shop, SHOP_FAMILIES)

#define SHOPS 2000U
#define SECOND_US UINT64_C(1000000)

static struct busiest busiest = {.family = &family_shop_sale_us, .lock = PTHREAD_MUTEX_INITIALIZER};
static struct busiest_subject shops[SHOPS + 1];
static uint64_t now_us = SECOND_US;

/* Each sale takes 1 us, so a member's sum is its count. */
static void sell(uint64_t shop, uint32_t count) {
    for (uint32_t i = 0; i < count; i++) {
        shops[shop].score.events++;
        struct metric *member = busiest_member(&busiest, shop, &shops[shop], now_us);
        if (member) metric_observe(member, 1);
    }
}

static void sell_at_each(uint64_t first, uint64_t last, uint32_t count) {
    for (uint64_t shop = first; shop <= last; shop++)
        sell(shop, count);
}

/* The count of each shop that is shown, and -1 for the others. */
struct scrape {
    int64_t counts[SHOPS + 1];
    uint32_t shown;
};

static struct scrape scrape(void) {
    struct scrape page = {0};
    memset(page.counts, -1, sizeof(page.counts));
    for (uint32_t i = 0; i < BUSIEST_MEMBERS; i++) {
        const struct metric *member = &family_shop_sale_us.members[i];
        if (member->hidden || member->label_value == 0) continue;
        cr_assert_eq(page.counts[member->label_value], -1, "a shop has two series");
        page.counts[member->label_value] = member->value;
        page.shown++;
    }
    cr_assert_leq(page.shown, BUSIEST_SHOWN);
    return page;
}

/* The shop that matters need not have been among the first. */
Test(busiest, a_late_busy_subject_replaces_the_least_busy) {
    shop_families_register();
    sell(1, 1);
    sell_at_each(2, 300, 5);
    cr_assert_eq(scrape().counts[1], 1);
    cr_assert_eq(scrape().counts[300], -1);
    sell(300, 100);
    cr_assert_gt(scrape().counts[300], 0);
    struct buf text = {0};
    prometheus_render_registry(&text);
    cr_assert_not_null(strstr(buf_text(&text), "_count{shop=\"300\"}"));
    cr_assert_null(strstr(buf_text(&text), "{shop=\"1\""));
    buf_done(&text);
}

/* Chance alone must not change the series from one scrape to the next. */
Test(busiest, equal_loads_do_not_take_turns) {
    struct prng prng;
    prng_init(&prng, 1);
    for (uint32_t second = 0; second < 600; second++, now_us += SECOND_US)
        for (uint32_t i = 0; i < 300; i++)
            sell(1 + prng_below(&prng, 200), 1);
    cr_assert_eq(busiest.used_count, BUSIEST_SHOWN);
}

/* A load that has ended gives way, also to a small one. */
Test(busiest, an_idle_subject_gives_way) {
    sell_at_each(1, BUSIEST_SHOWN, 100);
    now_us += 300 * SECOND_US;
    sell(100, 1);
    cr_assert_eq(scrape().counts[100], -1);
    now_us += 360 * SECOND_US;
    sell(100, 1);
    cr_assert_eq(scrape().counts[100], 1);
}

/* A scraper may miss a short absence, and would take a lower count for a restart. */
Test(busiest, counts_never_fall_while_a_series_lives) {
    static int64_t last_count[SHOPS + 1];
    static uint64_t last_us[SHOPS + 1];
    uint32_t returns = 0;
    struct prng prng;
    prng_init(&prng, 2);
    for (uint32_t round = 0; round < 360; round++, now_us += 10 * SECOND_US) {
        for (uint32_t i = 0; i < 20; i++)
            sell(1 + prng_below(&prng, SHOPS), 1U << prng_below(&prng, 11));
        const struct scrape page = scrape();
        for (uint32_t shop = 1; shop <= SHOPS; shop++) {
            if (page.counts[shop] < 0) continue;
            uint64_t absent_us = now_us - last_us[shop];
            if (last_us[shop] && absent_us <= 300 * SECOND_US) {
                if (page.counts[shop] < last_count[shop]) cr_assert_fail("shop %u", shop);
                returns += absent_us > 10 * SECOND_US;
            }
            last_count[shop] = page.counts[shop];
            last_us[shop] = now_us;
        }
    }
    cr_assert_gt(returns, 10);
    cr_assert_eq(busiest.used_count, BUSIEST_MEMBERS, "members were reused");
}
