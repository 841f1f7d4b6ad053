/* Any bytes are no tuple, or one whose elements pack into a key that is as short and stays so.
 * They can be shown as a tuple too. */
#include "base/assert.h"
#include "base/tuple.h"
#include "clients/c/flotilla.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct buf shown = {0};
    tuple_format(&shown, slice_make(data, size));
    ASSERT(shown.data[0] == '(' && !memchr(shown.data, 0, shown.len));
    ASSERT(!tuple_is_likely(slice_make(data, size)) || data[0] != TUPLE_CODE_NULL);
    buf_done(&shown);
    struct flotilla_tuple *read = flotilla_tuple_unpack((struct flotilla_bytes){data, size});
    if (!read) return 0;
    struct flotilla_tuple *packed = flotilla_tuple_pack(read->elements, read->count);
    ASSERT(packed && packed->count == read->count && packed->key.len <= size);
    struct flotilla_tuple *again = flotilla_tuple_pack(packed->elements, packed->count);
    ASSERT(again && slice_equal(slice_make(again->key.data, again->key.len),
                                slice_make(packed->key.data, packed->key.len)));
    flotilla_tuple_free(again);
    flotilla_tuple_free(packed);
    flotilla_tuple_free(read);
    return 0;
}
