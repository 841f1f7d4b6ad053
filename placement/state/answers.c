#include "placement/state/answers.h"

#include "base/assert.h"
#include "base/memory.h"

void placement_answers_done(struct placement_answers *answers) {
    for (uint32_t i = 0; i < answers->count; i++)
        memory_free((void *)answers->items[i].result.text.data);
    memory_free(answers->items);
    *answers = (struct placement_answers){0};
}

/* Cuts at a blank, so that the text stays valid UTF-8. */
static struct slice cut_short(struct slice text) {
    if (text.len <= PLACEMENT_ANSWER_TEXT_BYTES_MAX) return text;
    text.len = PLACEMENT_ANSWER_TEXT_BYTES_MAX;
    while (text.len > 0 && text.data[text.len] != ' ')
        text.len--;
    return text;
}

static void forget_oldest(struct placement_answers *answers) {
    memory_free((void *)answers->items[0].result.text.data);
    answers->forgotten++;
    answers->count--;
    memmove(answers->items, answers->items + 1, answers->count * sizeof(*answers->items));
}

void placement_answers_add(struct placement_answers *answers, struct placement_request_id id,
                           struct placement_result result) {
    ASSERT(id.client != 0);
    if (answers->count == PLACEMENT_ANSWERS_MAX) forget_oldest(answers);
    const struct buf text = buf_from_slice(cut_short(result.text));
    result.text = (struct slice){.data = text.data, .len = text.len};
    MEMORY_RESERVE(answers->items, answers->cap, answers->count + 1);
    answers->items[answers->count++] = (struct placement_kept_answer){id, result};
}

const struct placement_result *placement_answers_find(const struct placement_answers *answers,
                                                      struct placement_request_id id) {
    for (uint32_t i = 0; i < answers->count; i++) {
        const struct placement_kept_answer *kept = &answers->items[i];
        if (kept->id.client == id.client && kept->id.serial == id.serial) return &kept->result;
    }
    return NULL;
}

bool placement_answers_is_new(const struct placement_answers *answers,
                              struct placement_request_id id) {
    if (id.since <= answers->forgotten || id.since > placement_answers_next(answers)) return false;
    for (uint32_t i = 0; i < answers->count; i++) {
        const struct placement_request_id *kept = &answers->items[i].id;
        if (kept->client == id.client && kept->serial >= id.serial) return false;
    }
    return true;
}

/* ---- bytes ---- */

void placement_request_id_encode(struct buf *out, struct placement_request_id id) {
    encode_u64(out, id.client);
    encode_varint(out, id.serial);
    encode_varint(out, id.since);
}

struct placement_request_id placement_request_id_decode(struct decoder *in) {
    struct placement_request_id id = {.client = decode_u64(in)};
    id.serial = decode_varint(in);
    id.since = decode_varint(in);
    if (id.client == 0) in->failed = true;
    return id;
}

void placement_result_encode(struct buf *out, struct placement_result result) {
    encode_u8(out, (uint8_t)-result.status);
    encode_varint(out, result.subject);
    encode_bytes(out, cut_short(result.text));
}

struct placement_result placement_result_decode(struct decoder *in) {
    const int status = -decode_u8(in);
    struct placement_result result = {.subject = decode_varint(in)};
    result.text = decode_bytes(in);
    if (status < STATUS_UNKNOWN_OUTCOME || result.text.len > PLACEMENT_ANSWER_TEXT_BYTES_MAX)
        in->failed = true;
    else
        result.status = (enum status)status;
    return result;
}
