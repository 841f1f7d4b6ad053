/* Any bytes as the JSON of a Txn: it is refused with a reason, or survives a round trip. */
#include "base/assert.h"
#include "etcd/kv.pb-c.h"
#include "layers/etcd/json/codec.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const ProtobufCMessageDescriptor *type = &etcdserverpb__txn_request__descriptor;
    struct buf wire = {0};
    struct buf text = {0};
    struct buf again = {0};
    struct buf error = {0};
    if (etcd_json_parse(type, slice_make(data, size), &wire, &error) == STATUS_OK) {
        cJSON *object = json_object();
        ASSERT(etcd_json_render(type, slice_from_buf(&wire), object) == STATUS_OK);
        json_print_take(&text, object);
        ASSERT(etcd_json_parse(type, slice_from_buf(&text), &again, &error) == STATUS_OK);
        ASSERT(slice_equal(slice_from_buf(&wire), slice_from_buf(&again)));
    } else {
        ASSERT(error.len > 0);
    }
    buf_done(&wire);
    buf_done(&text);
    buf_done(&again);
    buf_done(&error);
    return 0;
}
