/* A benchmark turns off the delays that it names, and no other. */
#include "base/control/delays.h"

#include <criterion/criterion.h>
#include <string.h>

Test(delays, only_the_named_ones_lose_their_bounds) {
    struct buf error = {0};
    struct delays delays;
    cr_assert_eq(delays_parse("", &error, &delays), STATUS_OK);
    cr_assert_eq(delay_bound_us(delays, DELAY_PACING), DELAY_PACING_US);
    cr_assert_eq(delays_parse("pacing,previous-batch", &error, &delays), STATUS_OK);
    for (enum delay delay = 0; delay < DELAY_COUNT; delay++)
        cr_assert_eq(delay_bound_us(delays, delay) == 0,
                     delay == DELAY_PACING || delay == DELAY_PREVIOUS_BATCH);
}

Test(delays, an_unknown_name_is_refused_with_the_known_ones) {
    struct buf error = {0};
    struct delays delays = {0};
    cr_assert_eq(delays_parse("pacing,previous", &error, &delays), STATUS_INVALID);
    cr_assert_eq(delays.off, 0);
    buf_append_byte(&error, 0);
    cr_assert(strstr((const char *)error.data, "'previous'; choose from previous-batch, "));
    buf_done(&error);
}
