/* The views of a ledger's transfers: one, and those that are pending on an account. */
#include "base/assert.h"
#include "ledger/keys.h"
#include "rpc/kv/views/reading.h"

static void add_if_set(cJSON *object, const char *name, uint64_t value) {
    json_add_known(object, name, value > 0 ? value : UINT64_MAX);
}

/* ---- pending transfers ---- */

static void add_pending(const Flotilla__V1__TransferRecord *transfer, const char *account,
                        cJSON *object) {
    const char *amount = "0";
    for (size_t i = 0; i < transfer->n_legs; i++)
        if (strcmp(transfer->legs[i]->account, account) == 0) amount = transfer->legs[i]->amount;
    kv_view_add_string(object, "id", transfer->id);
    json_add_text(object, "amount", amount);
    json_add_u64(object, "version", transfer->version);
    add_if_set(object, "deadline_ms", transfer->deadline_ms);
}

static void on_pending(struct kv_reading *reading, const void *response) {
    const Flotilla__V1__ListPendingResponse *page = response;
    if (!kv_reading_has_found(reading, page->result)) return;
    cJSON *list = json_add_array(reading->json, "transfers");
    for (size_t i = 0; i < page->n_transfers; i++)
        add_pending(page->transfers[i], kv_reading_text(reading->parameters.id),
                    json_add_object(list, NULL));
    kv_view_add_string(reading->json, "cursor", page->cursor);
    kv_reading_finish(reading);
}

void kv_view_pending(struct kv_reading *reading) {
    const struct kv_view_parameters *parameters = &reading->parameters;
    Flotilla__V1__ListPendingRequest page = FLOTILLA__V1__LIST_PENDING_REQUEST__INIT;
    page.ledger = kv_reading_text(parameters->ledger);
    page.account = kv_reading_text(parameters->id);
    page.limit = parameters->limit;
    page.cursor = kv_reading_text(parameters->cursor);
    kv_reading_call(reading, LEDGER_METHOD("ListPending"), &page.base,
                    &flotilla__v1__list_pending_response__descriptor, on_pending);
}

/* ---- one transfer ---- */

static void add_decline(const Flotilla__V1__Decline *decline, cJSON *parent) {
    if (!decline) {
        json_add_null(parent, "decline");
        return;
    }
    cJSON *object = json_add_object(parent, "decline");
    json_add_text(object, "cause", ledger_cause_name((enum ledger_cause)decline->cause));
    kv_view_add_string(object, "account", decline->account);
}

static void add_record(const Flotilla__V1__TransferRecord *transfer, cJSON *object) {
    static const char *const states[] = {[LEDGER_IS_POSTED] = "posted",
                                         [LEDGER_IS_DECLINED] = "declined",
                                         [LEDGER_IS_PENDING] = "pending",
                                         [LEDGER_IS_VOIDED] = "voided",
                                         [LEDGER_IS_EXPIRED] = "expired"};
    ASSERT_CMP((unsigned)transfer->state, <=, LEDGER_IS_EXPIRED);
    kv_view_add_string(object, "id", transfer->id);
    json_add_text(object, "kind", ledger_kind_name((enum ledger_kind)transfer->kind));
    json_add_text(object, "state", states[transfer->state]);
    json_add_u64(object, "version", transfer->version);
    json_add_bool(object, "imported", transfer->imported);
    json_add_escaped(object, "data", rpc_slice_from_bytes(transfer->data));
    kv_view_add_string(object, "of", transfer->of);
    kv_view_add_string(object, "posting", transfer->posting);
    add_if_set(object, "deadline_ms", transfer->deadline_ms);
    add_if_set(object, "ended_version", transfer->ended_at);
    add_decline(transfer->decline, object);
}

static void add_reversals(const Flotilla__V1__TransferRecord *transfer,
                          const struct kv_view_parameters *page, cJSON *object) {
    cJSON *list = json_add_array(object, "reversals");
    for (size_t i = page->offset; i < transfer->n_reversals && i - page->offset < page->limit; i++)
        kv_view_add_string(list, NULL, transfer->reversals[i]);
    json_add_u64(object, "reversal_count", transfer->n_reversals);
    json_add_bool(object, "more_reversals", transfer->more_reversals);
}

/* A declined transfer may name an account that does not exist. */
static void on_terms(struct kv_reading *reading, const void *response) {
    const Flotilla__V1__BatchGetResponse *rows = response;
    const cJSON *legs = reading->state;
    size_t index = 0;
    for (cJSON *leg = legs->child; leg; leg = leg->next, index++) {
        struct ledger_terms terms;
        const bool is_known =
            index < rows->n_results && rows->results[index]->found &&
            ledger_terms_decode(rpc_slice_from_bytes(rows->results[index]->value), &terms);
        json_add_text(leg, "currency", is_known ? terms.currency : NULL);
        json_add_known(leg, "decimals", is_known ? terms.decimals : UINT64_MAX);
    }
    kv_reading_finish(reading);
}

/* Only an account's terms have its decimals. One read gets those of all legs, and unlike GetAccount
 * it does not wait for busy counters. */
static void on_transfer(struct kv_reading *reading, const void *response) {
    const Flotilla__V1__TransferResponse *told = response;
    if (!kv_reading_has_found(reading, told->result)) return;
    const Flotilla__V1__TransferRecord *transfer = told->transfer;
    add_record(transfer, reading->json);
    add_reversals(transfer, &reading->parameters, reading->json);
    reading->state = json_add_array(reading->json, "legs");
    Flotilla__V1__BatchGetRequest get = FLOTILLA__V1__BATCH_GET_REQUEST__INIT;
    get.keys = ARENA_NEW_ARRAY(&reading->arena, ProtobufCBinaryData, transfer->n_legs + 1);
    get.per_range = true;
    for (; get.n_keys < transfer->n_legs; get.n_keys++) {
        const Flotilla__V1__Leg *leg = transfer->legs[get.n_keys];
        const struct ledger_key terms = {.row = LEDGER_ROW_TERMS,
                                         .ledger = reading->parameters.ledger,
                                         .account = slice_from_text(leg->account)};
        get.keys[get.n_keys] = rpc_bytes_from_slice(ledger_key_encode(&reading->arena, &terms));
        cJSON *object = json_add_object(reading->state, NULL);
        kv_view_add_string(object, "account", leg->account);
        json_add_text(object, "amount", leg->amount);
        json_add_text(object, "reversed", leg->reversed[0] ? leg->reversed : "0");
    }
    if (get.n_keys > 0)
        kv_reading_call(reading, KV_METHOD("BatchGet"), &get.base,
                        &flotilla__v1__batch_get_response__descriptor, on_terms);
    else
        kv_reading_finish(reading);
}

void kv_view_transfer(struct kv_reading *reading) {
    Flotilla__V1__TransferName name = FLOTILLA__V1__TRANSFER_NAME__INIT;
    name.ledger = kv_reading_text(reading->parameters.ledger);
    name.id = kv_reading_text(reading->parameters.id);
    kv_reading_call(reading, LEDGER_METHOD("GetTransfer"), &name.base,
                    &flotilla__v1__transfer_response__descriptor, on_transfer);
}
