/* The record of this member's longest promise. */
#include "placement/service/promise.h"

#include <inttypes.h>

#include "base/assert.h"
#include "placement/driver.h"

#define RECORD_KEY SLICE_LITERAL("\0e")
#define RECORD_VERSION 1u

static uint64_t own_us(const struct placement_driver *driver) {
    return driver->config.election_ticks * driver->config.tick_us;
}

/* What the record has to cover for this process. */
static uint64_t needed_us(const struct placement_driver *driver) {
    uint64_t promised_us = own_us(driver);
    return promised_us > PLACEMENT_PROMISE_USUAL_US ? promised_us : PLACEMENT_PROMISE_USUAL_US;
}

static enum status read_record(const struct placement_driver *driver, uint64_t *ret_us) {
    struct buf bytes = {0};
    uint64_t promised_us = PLACEMENT_PROMISE_USUAL_US;
    enum status status = storage_get(driver->engine, NULL, STORAGE_META, RECORD_KEY, &bytes);
    if (status == STATUS_OK) {
        struct decoder in = decoder_make(slice_from_buf(&bytes));
        uint8_t version = decode_u8(&in);
        promised_us = decode_varint(&in);
        if (version != RECORD_VERSION || !decoder_finished(&in)) status = STATUS_CORRUPTION;
    }
    buf_done(&bytes);
    if (status != STATUS_OK && status != STATUS_NOT_FOUND) return status;
    *ret_us = promised_us;
    return STATUS_OK;
}

static enum status write_record(const struct placement_driver *driver) {
    struct storage_batch *batch = storage_batch_new(driver->engine);
    struct buf bytes = {0};
    encode_u8(&bytes, RECORD_VERSION);
    encode_varint(&bytes, needed_us(driver));
    storage_batch_put(batch, STORAGE_META, RECORD_KEY, slice_from_buf(&bytes));
    enum status status = storage_write(driver->engine, batch, STORAGE_SYNCED);
    storage_batch_free(batch);
    buf_done(&bytes);
    return status;
}

enum status placement_promise_open(struct placement_driver *driver, struct buf *error) {
    uint64_t recorded_us = 0;
    enum status status = read_record(driver, &recorded_us);
    if (status == STATUS_OK && recorded_us < needed_us(driver)) status = write_record(driver);
    if (status != STATUS_OK) {
        buf_printf(error, "the record of promises to leaders cannot be kept: %s; %s",
                   status_text(status),
                   status == STATUS_CORRUPTION ? "start the newer binary, or replace this member"
                                               : "check the disk");
        return status;
    }
    driver->promise.grace_us = recorded_us;
    if (recorded_us > needed_us(driver))
        driver->promise.lowers_at_us = driver->now_us + recorded_us;
    return STATUS_OK;
}

void placement_promise_follow(struct placement_driver *driver) {
    if (!driver->promise.lowers_at_us || driver->now_us < driver->promise.lowers_at_us) return;
    driver->promise.lowers_at_us = 0;
    enum status status = write_record(driver);
    if (status != STATUS_OK)
        fatal("placement member %" PRIu64 ": writing its record of promises failed: %s",
              driver->config.member_id, status_text(status));
}
