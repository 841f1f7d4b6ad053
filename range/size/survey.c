/* Reading a range: the rows of all its families, merged in the order of their user keys.
 *
 * Each step sees the latest state, so writes behind the place that it has reached are missed. The
 * middle is not known before the end. Therefore the survey keeps a bounded number of borders,
 * evenly spread over the bytes so far, and chooses among them. */
#include "range/size/internal.h"

#include "base/memory.h"
#include "base/numbers.h"
#include "range/protocol/key_group.h"
#include "storage/forget.h"
#include "storage/mvcc.h"
#include "storage/short_keys.h"

#define BORDERS_MAX 128u
#define CLOSING_BYTES 2U /* of an encoded key; without them, it is a prefix */
#define WORK_PER_ROW 64u /* what a row costs beside its bytes */
/* The group of a tuple is cut unless a border has more than this part of the bytes on each side. */
#define TUPLE_PART_DIVISOR 16U

struct border {
    struct buf key;
    uint64_t bytes_before;
};

/* Borders between units, which are groups or keys. */
struct borders {
    bool of_groups;
    uint64_t stride;  /* they lie at least so many bytes apart */
    struct buf ahead; /* the next border comes behind the rows with this prefix; empty: not soon */
    uint32_t count;
    struct border items[BORDERS_MAX];
};

struct family {
    struct range_survey_part part;
    struct buf begin, end;
    struct storage_forget_judge judge;
    size_t prefix_len;             /* bytes of a row's key before enc(user key) */
    struct storage_iterator *rows; /* during a step */
};

struct range_survey {
    struct storage_engine *engine;
    struct storage_forget_map map;
    struct family families[RANGE_SURVEY_FAMILIES];
    struct buf next; /* the place of the first row that was not read; empty: none was */
    bool finished;
    uint64_t bytes; /* kept, of all families */
    struct borders groups, keys;
    struct buf key; /* scratch */
};

/* ---- borders ---- */

static void thin_out(struct borders *borders, uint64_t bytes) {
    uint32_t kept = 1;
    borders->stride = 2 * bytes / BORDERS_MAX + 1;
    for (uint32_t i = 1; i < borders->count; i++) {
        struct border border = borders->items[i];
        if (border.bytes_before - borders->items[kept - 1].bytes_before < borders->stride) continue;
        borders->items[i] = borders->items[kept]; /* its memory is used again */
        borders->items[kept++] = border;
    }
    borders->count = kept;
}

static bool is_due(const struct borders *borders, uint64_t bytes) {
    return borders->count == 0 ||
           bytes - borders->items[borders->count - 1].bytes_before >= borders->stride;
}

/* Whether the group has begun before the unit that was just passed, so that it makes no border.
 * The path ("a/b/c") has such a group if it comes behind the tuple ("a/b/b", 1). */
static bool has_begun(const struct borders *borders, struct slice group) {
    struct buf prefix = {0};
    mvcc_encode_key(&prefix, group);
    prefix.len -= CLOSING_BYTES;
    const bool begun = slice_has_prefix(slice_from_buf(&borders->ahead), slice_from_buf(&prefix));
    buf_done(&prefix);
    return begun;
}

/* Notes a row of `row_bytes` at `place`, which begins with enc(user key). Most rows are not
 * decoded.
 */
static enum status pass_row(struct range_survey *survey, struct borders *borders,
                            struct slice place, uint64_t row_bytes) {
    bool waits = borders->ahead.len > 0;
    if (waits ? slice_has_prefix(place, slice_from_buf(&borders->ahead))
              : !is_due(borders, survey->bytes + row_bytes))
        return STATUS_OK;
    enum status status = mvcc_decode_key(&place, &survey->key);
    if (status != STATUS_OK) return status;
    struct slice unit = slice_from_buf(&survey->key);
    bool is_group = borders->of_groups && range_key_group_len(unit) > 0 &&
                    !has_begun(borders, range_key_group(unit));
    if (is_group) unit = range_key_group(unit);
    if (waits) {
        if (borders->count == BORDERS_MAX) thin_out(borders, survey->bytes);
        buf_assign(&borders->items[borders->count].key, unit);
        borders->items[borders->count++].bytes_before = survey->bytes;
    }
    buf_clear(&borders->ahead);
    if (!is_due(borders, survey->bytes + row_bytes)) return STATUS_OK;
    mvcc_encode_key(&borders->ahead, unit);
    if (is_group) borders->ahead.len -= CLOSING_BYTES;
    return STATUS_OK;
}

static void choose_cut(const struct borders *borders, uint64_t bytes, struct range_cut *ret_cut) {
    buf_clear(&ret_cut->key);
    ret_cut->smaller_bytes = 0;
    for (uint32_t i = 0; i < borders->count; i++) {
        const struct border *border = &borders->items[i];
        uint64_t smaller_bytes = min_u64(border->bytes_before, bytes - border->bytes_before);
        if (smaller_bytes <= ret_cut->smaller_bytes) continue;
        buf_assign(&ret_cut->key, slice_from_buf(&border->key));
        ret_cut->smaller_bytes = smaller_bytes;
    }
}

static void borders_done(struct borders *borders) {
    buf_done(&borders->ahead);
    for (uint32_t i = 0; i < BORDERS_MAX; i++)
        buf_done(&borders->items[i].key);
}

/* ---- rows ---- */

/* Where its row stands among those of all families. */
static struct slice place_of(const struct family *family) {
    struct slice key = storage_iterator_key(family->rows);
    return slice_make(key.data + family->prefix_len, key.len - family->prefix_len);
}

static enum status count_row(struct range_survey *survey, struct family *family, uint64_t *work) {
    struct slice key = storage_iterator_key(family->rows);
    struct slice value = storage_iterator_value(family->rows);
    enum storage_family name = family->part.span.family;
    uint64_t stored_bytes = storage_key_stored_bytes(survey->engine, name, key) + value.len;
    uint64_t row_bytes = storage_key_counted_bytes(survey->engine, name, key) + value.len;
    *work += stored_bytes + WORK_PER_ROW;
    if (storage_forget_judge_drops(&family->judge, key, value)) {
        family->part.forgettable_bytes += stored_bytes;
        return STATUS_OK;
    }
    enum status status = pass_row(survey, &survey->groups, place_of(family), row_bytes);
    if (status == STATUS_OK) status = pass_row(survey, &survey->keys, place_of(family), row_bytes);
    family->part.kept_bytes += stored_bytes;
    survey->bytes += row_bytes;
    return status;
}

static void open_rows(struct range_survey *survey, struct family *family) {
    family->rows = storage_iterator_new_uncached(survey->engine, &family->part.span);
    if (survey->next.len == 0) {
        storage_iterator_seek_first(family->rows);
        return;
    }
    buf_assign(&survey->key, slice_make(family->begin.data, family->prefix_len));
    buf_append(&survey->key, slice_from_buf(&survey->next));
    storage_iterator_seek(family->rows, slice_from_buf(&survey->key));
}

/* NULL: all have ended, or failed. */
static struct family *first_of(struct range_survey *survey) {
    struct family *first = NULL;
    for (uint32_t i = 0; i < RANGE_SURVEY_FAMILIES; i++) {
        struct family *family = &survey->families[i];
        if (!storage_iterator_valid(family->rows)) continue;
        if (!first || slice_compare(place_of(family), place_of(first)) < 0) first = family;
    }
    return first;
}

enum status range_survey_step(struct range_survey *survey, uint64_t *work) {
    enum status status = STATUS_OK;
    uint64_t spent = 0;
    for (uint32_t i = 0; i < RANGE_SURVEY_FAMILIES; i++)
        open_rows(survey, &survey->families[i]);
    struct family *first = first_of(survey);
    for (; first && spent < *work && status == STATUS_OK; first = first_of(survey)) {
        status = count_row(survey, first, &spent);
        storage_iterator_next(first->rows);
    }
    if (first) buf_assign(&survey->next, place_of(first));
    for (uint32_t i = 0; i < RANGE_SURVEY_FAMILIES; i++) {
        if (status == STATUS_OK) status = storage_iterator_status(survey->families[i].rows);
        storage_iterator_free(survey->families[i].rows);
    }
    survey->finished = !first && status == STATUS_OK;
    *work = spent;
    return status;
}

/* ---- the whole ---- */

struct range_survey *range_survey_new(struct storage_engine *engine,
                                      const struct range_descriptor *descriptor,
                                      struct storage_safe_point point) {
    static const enum storage_family names[RANGE_SURVEY_FAMILIES] = {STORAGE_DATA, STORAGE_LOCK,
                                                                     STORAGE_META};
    struct range_survey *survey = MEMORY_NEW(struct range_survey);
    survey->engine = engine;
    survey->groups.of_groups = true;
    storage_forget_map_init(&survey->map);
    storage_forget_map_set(&survey->map, SLICE_EMPTY, SLICE_EMPTY, point);
    for (uint32_t i = 0; i < RANGE_SURVEY_FAMILIES; i++) {
        struct family *family = &survey->families[i];
        mvcc_span_bounds(names[i], slice_from_buf(&descriptor->start),
                         slice_from_buf(&descriptor->end), &family->begin, &family->end);
        family->part.span = (struct storage_span){names[i], slice_from_buf(&family->begin),
                                                  slice_from_buf(&family->end)};
        family->prefix_len = names[i] == STORAGE_META ? 1 : 0;
        storage_forget_judge_init(&family->judge, &survey->map, names[i]);
    }
    return survey;
}

void range_survey_free(struct range_survey *survey) {
    if (!survey) return;
    for (uint32_t i = 0; i < RANGE_SURVEY_FAMILIES; i++) {
        storage_forget_judge_done(&survey->families[i].judge);
        buf_done(&survey->families[i].begin);
        buf_done(&survey->families[i].end);
    }
    storage_forget_map_done(&survey->map);
    borders_done(&survey->groups);
    borders_done(&survey->keys);
    buf_done(&survey->next);
    buf_done(&survey->key);
    memory_free(survey);
}

uint64_t range_survey_glance(struct range_survey *survey) {
    uint64_t bytes = 0;
    for (uint32_t i = 0; i < RANGE_SURVEY_FAMILIES; i++) {
        struct range_survey_part *part = &survey->families[i].part;
        part->disk_bytes = storage_approximate_bytes(survey->engine, &part->span);
        bytes += part->disk_bytes;
    }
    return bytes;
}

bool range_survey_finished(const struct range_survey *survey) {
    return survey->finished;
}

const struct range_survey_part *range_survey_part(const struct range_survey *survey, uint32_t idx) {
    return &survey->families[idx].part;
}

void range_survey_measure(const struct range_survey *survey, struct range_measure *ret_measure) {
    ret_measure->bytes = survey->bytes;
    ret_measure->unreadable = false;
    choose_cut(&survey->groups, survey->bytes, &ret_measure->between_groups);
    choose_cut(&survey->keys, survey->bytes, &ret_measure->between_keys);
    if (ret_measure->between_groups.smaller_bytes <= survey->bytes / TUPLE_PART_DIVISOR &&
        range_key_tuple_group_len(slice_from_buf(&ret_measure->between_keys.key)) > 0)
        choose_cut(&survey->keys, survey->bytes, &ret_measure->between_groups);
}

void range_measure_done(struct range_measure *measure) {
    buf_done(&measure->between_groups.key);
    buf_done(&measure->between_keys.key);
}
