/* The views of a ledger's transfers: one, those of a period, and those that are pending on an
 * account. */
#include "base/numbers.h"
#include "layers/console/reading/reading.h"
#include "layers/ledger/rows/json.h"
#include "layers/ledger/rows/keys.h"

/* ---- pending transfers ---- */

static void add_pending(const struct ledger_history *history, struct slice account, cJSON *object) {
    const struct ledger_record *record = &history->record;
    const struct ledger_leg *legs = history->remaining ? history->remaining : record->legs;
    txn_amount amount = 0;
    for (uint32_t i = 0; i < record->leg_count; i++)
        if (slice_equal(legs[i].account, account)) amount = legs[i].amount;
    ledger_json_transfer(object, LEDGER_JSON_CONSOLE, history);
    ledger_json_amount(object, "amount", amount);
}

static void on_pending(struct console_reading *reading, const void *response) {
    const Flotilla__V1__ListPendingResponse *page = response;
    struct ledger_reply reply;
    if (!console_reading_has_found(reading, page->result)) return;
    if (!console_reading_ledger_reply(reading, response, &reply)) return;
    cJSON *list = json_add_array(reading->json, "transfers");
    for (uint32_t i = 0; i < reply.transfer_count; i++)
        add_pending(&reply.transfers[i], reading->parameters.id, json_add_object(list, NULL));
    console_reading_add_string(reading->json, "cursor", page->cursor);
    console_reading_finish(reading);
}

void console_read_pending(struct console_reading *reading) {
    const struct console_reading_parameters *parameters = &reading->parameters;
    Flotilla__V1__ListPendingRequest page = FLOTILLA__V1__LIST_PENDING_REQUEST__INIT;
    page.ledger = console_reading_text(parameters->ledger);
    page.account = console_reading_text(parameters->id);
    page.limit = parameters->limit;
    page.cursor = console_reading_text(parameters->cursor);
    console_reading_call(reading, LEDGER_METHOD("ListPending"), &page.base,
                         &flotilla__v1__list_pending_response__descriptor, on_pending);
}

/* ---- the decimals of legs ---- */

_Static_assert(RANGE_GET_KEYS_MAX / LEDGER_LEGS_MAX >= CONSOLE_READING_PAGE_MAX,
               "a page takes one read");

/* A declined transfer records no currencies, and may name an account that does not exist. */
static void add_terms(const Flotilla__V1__BatchGetResponse *rows, size_t index, cJSON *leg) {
    struct ledger_terms terms;
    const bool is_known =
        index < rows->n_results && rows->results[index]->found &&
        ledger_terms_decode(rpc_slice_from_bytes(rows->results[index]->value), &terms);
    cJSON_DeleteItemFromObject(leg, "currency");
    json_add_text(leg, "currency", is_known ? terms.currency : NULL);
    json_add_known(leg, "decimals", is_known ? terms.decimals : UINT64_MAX);
}

static void on_terms(struct console_reading *reading, const void *response) {
    size_t index = 0;
    for (const cJSON *transfer = reading->state; transfer; transfer = transfer->next)
        for (cJSON *leg = cJSON_GetObjectItem(transfer, "legs")->child; leg; leg = leg->next)
            add_terms(response, index++, leg);
    console_reading_finish(reading);
}

/* Only an account's terms have its decimals. One read gets those of all legs, and unlike GetAccount
 * it does not wait for busy counters. `first` and its siblings show the reply's transfers. */
static void finish_with_decimals(struct console_reading *reading, const struct ledger_reply *reply,
                                 cJSON *first) {
    Flotilla__V1__BatchGetRequest get = FLOTILLA__V1__BATCH_GET_REQUEST__INIT;
    size_t leg_count = 0;
    for (uint32_t i = 0; i < reply->transfer_count; i++)
        leg_count += reply->transfers[i].record.leg_count;
    get.keys = ARENA_NEW_ARRAY(&reading->arena, ProtobufCBinaryData, leg_count + 1);
    get.per_range = true;
    for (uint32_t i = 0; i < reply->transfer_count; i++) {
        const struct ledger_record *record = &reply->transfers[i].record;
        for (uint32_t leg = 0; leg < record->leg_count; leg++) {
            const struct ledger_key terms = {.row = LEDGER_ROW_TERMS,
                                             .ledger = reading->parameters.ledger,
                                             .account = record->legs[leg].account};
            get.keys[get.n_keys++] =
                rpc_bytes_from_slice(ledger_key_encode(&reading->arena, &terms));
        }
    }
    reading->state = first;
    if (get.n_keys > 0)
        console_reading_call(reading, KV_METHOD("BatchGet"), &get.base,
                             &flotilla__v1__batch_get_response__descriptor, on_terms);
    else
        console_reading_finish(reading);
}

/* ---- a period ---- */

static void on_period(struct console_reading *reading, const void *response) {
    const Flotilla__V1__ListTransfersResponse *page = response;
    struct ledger_reply reply;
    if (!console_reading_ledger_reply(reading, response, &reply)) return;
    cJSON *list = json_add_array(reading->json, "transfers");
    for (uint32_t i = 0; i < reply.transfer_count; i++)
        ledger_json_transfer(json_add_object(list, NULL), LEDGER_JSON_CONSOLE, &reply.transfers[i]);
    json_add_u64(reading->json, "at", page->until);
    json_add_bool(reading->json, "exact", page->exact);
    console_reading_add_string(reading->json, "cursor", page->cursor);
    finish_with_decimals(reading, &reply, list->child);
}

void console_read_transfers(struct console_reading *reading) {
    const struct console_reading_parameters *parameters = &reading->parameters;
    Flotilla__V1__ListTransfersRequest page = FLOTILLA__V1__LIST_TRANSFERS_REQUEST__INIT;
    page.ledger = console_reading_text(parameters->ledger);
    page.after = parameters->after;
    page.until = parameters->until;
    page.limit = parameters->limit;
    page.cursor = console_reading_text(parameters->cursor);
    console_reading_call(reading, LEDGER_METHOD("ListTransfers"), &page.base,
                         &flotilla__v1__list_transfers_response__descriptor, on_period);
}

/* ---- one transfer ---- */

/* Adds the transfer with one page of its reversals. One without legs gets that list too. */
static void add_transfer(const struct ledger_history *history,
                         const struct console_reading_parameters *page, cJSON *object) {
    static const txn_amount nothing_reversed[LEDGER_LEGS_MAX] = {0};
    const uint32_t skipped = (uint32_t)min_u64(page->offset, history->reversal_count);
    struct ledger_history shown = *history;
    shown.reversals += skipped;
    shown.reversal_count = (uint32_t)min_u64(page->limit, history->reversal_count - skipped);
    if (!shown.reversed) shown.reversed = nothing_reversed;
    ledger_json_transfer(object, LEDGER_JSON_CONSOLE, &shown);
    json_add_u64(object, "reversal_count", history->reversal_count);
}

static void on_transfer(struct console_reading *reading, const void *response) {
    const Flotilla__V1__TransferResponse *told = response;
    struct ledger_reply reply;
    if (!console_reading_has_found(reading, told->result)) return;
    if (!console_reading_ledger_reply(reading, response, &reply)) return;
    add_transfer(reply.transfers, &reading->parameters, reading->json);
    finish_with_decimals(reading, &reply, reading->json);
}

void console_read_transfer(struct console_reading *reading) {
    Flotilla__V1__TransferName name = FLOTILLA__V1__TRANSFER_NAME__INIT;
    name.ledger = console_reading_text(reading->parameters.ledger);
    name.id = console_reading_text(reading->parameters.id);
    console_reading_call(reading, LEDGER_METHOD("GetTransfer"), &name.base,
                         &flotilla__v1__transfer_response__descriptor, on_transfer);
}
