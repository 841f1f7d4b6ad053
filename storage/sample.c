#include "storage/sample.h"

#include "base/assert.h"
#include "base/codec.h"
#include "base/numbers.h"
#include "base/prng.h"

#define DEPTH_MAX 48U         /* of the pieces; a deeper one is taken as it is */
#define PATH_MAX_HALVINGS 32U /* of a random path */
#define PIECE_RUNS_MAX 256U   /* a piece with the rows of more runs is halved */
#define SMALL_RUNS 16U        /* a piece with no more on the disk may be mostly in memory */
#define DEAD_SHARE 16U        /* behind a run of deleted keys, one byte in so many may be live */
/* A span is halved so often that it has four pieces, or eight in memory. */
#define DISK_HALVINGS_MIN 2U
#define MEMORY_HALVINGS_MIN 3U
#define PATH_RUN_KEYS 16U /* of the runs along a random path */
#define MIDDLE_DIGITS 3U
/* A *large* row has more than this share of `run_bytes`. A long run ends behind so many of them, or
 * after so many times `run_bytes` in other rows. A piece may have so many long runs. */
#define LARGE_ROW_SHARE 4U
#define LONG_RUN_LARGE_ROWS 8U
#define LONG_RUN_SMALL_RUNS 16U
#define PIECE_LONG_RUNS_MAX 16U

/* The keys at the start of a piece that have been read. */
struct run {
    struct storage_sample_size live;
    uint64_t stored_bytes;            /* of all the rows that it has passed */
    uint64_t large_rows, large_bytes; /* among those */
    bool is_long;
    struct buf first_live; /* empty: it has none */
    struct buf next;       /* the first key behind it; empty: it covers its piece */
};

/* Both of its bounds have rows, live or not. */
struct piece {
    struct buf first, last;
    struct run run;
};

struct sampler {
    const struct storage_sample *sample;
    struct storage_engine *engine;
    struct storage_iterator *rows;
    struct buf key; /* the user key of the row that it stands on */
    uint64_t commit_ts;
    struct buf target, other; /* scratch */
    struct prng prng;
    uint64_t steps;
    bool has_large;    /* it has met a large row, so all runs are long */
    bool has_advanced; /* a piece is done with */
    bool has_live;     /* one of those had live rows */
    struct buf *resume;
    enum status status;
};

/* ---- rows ---- */

/* After a move. False: there is no row, or the sampler has failed. */
static bool arrive(struct sampler *sampler, uint64_t steps) {
    sampler->steps += steps;
    if (sampler->status != STATUS_OK) return false;
    if (!storage_iterator_valid(sampler->rows)) {
        sampler->status = storage_iterator_status(sampler->rows);
        return false;
    }
    sampler->steps += storage_iterator_value(sampler->rows).len / MVCC_STEP_BYTES;
    sampler->status = mvcc_decode_version_key(storage_iterator_key(sampler->rows), &sampler->key,
                                              &sampler->commit_ts);
    return sampler->status == STATUS_OK;
}

static struct slice encoded(struct buf *out, struct slice key) {
    buf_clear(out);
    mvcc_encode_key(out, key);
    return slice_from_buf(out);
}

static struct slice encoded_behind(struct buf *out, struct slice key) {
    (void)encoded(out, key); /* it changes once more */
    mvcc_behind_key(out);
    return slice_from_buf(out);
}

static bool seek(struct sampler *sampler, struct slice target) {
    storage_iterator_seek(sampler->rows, target);
    return arrive(sampler, MVCC_SEEK_STEPS);
}

static bool is_on(const struct sampler *sampler, const struct buf *key) {
    return slice_equal(slice_from_buf(&sampler->key), slice_from_buf(key));
}

/* The row is the version of its key that the timestamp sees. */
static void count_version(struct sampler *sampler, struct run *run) {
    struct mvcc_version version;
    sampler->status = mvcc_decode_row(storage_iterator_value(sampler->rows), &version);
    if (sampler->status != STATUS_OK || version.kind != MVCC_PUT) return;
    if (run->live.rows++ == 0) buf_assign(&run->first_live, slice_from_buf(&sampler->key));
    run->live.bytes += sampler->key.len + version.value.len;
}

/* From the first row of a key to that of the next one. False: there is none. */
static bool pass_key(struct sampler *sampler, struct run *run) {
    struct buf *key = &sampler->other;
    const uint64_t at = sampler->sample->at;
    bool is_seen = false;
    bool has_row = true;
    buf_assign(key, slice_from_buf(&sampler->key));
    for (uint64_t key_bytes = 0; has_row && is_on(sampler, key);) {
        if (!is_seen && sampler->commit_ts <= at) {
            is_seen = true;
            count_version(sampler, run);
        }
        const uint64_t row_bytes =
            storage_iterator_key(sampler->rows).len + storage_iterator_value(sampler->rows).len;
        run->stored_bytes += row_bytes;
        if (row_bytes > sampler->sample->run_bytes / LARGE_ROW_SHARE) {
            run->large_rows++;
            run->large_bytes += row_bytes;
            sampler->has_large = true;
        }
        if (key_bytes < sampler->sample->run_bytes) {
            storage_iterator_next(sampler->rows);
            has_row = arrive(sampler, 1);
        } else if (is_seen) {
            has_row = seek(sampler, encoded_behind(&sampler->target, slice_from_buf(key)));
        } else {
            buf_clear(&sampler->target);
            mvcc_encode_version_key(&sampler->target, slice_from_buf(key), at);
            has_row = seek(sampler, slice_from_buf(&sampler->target));
        }
        key_bytes += row_bytes;
    }
    return has_row;
}

static bool is_complete(const struct sampler *sampler, const struct run *run, bool has_its_keys) {
    const struct storage_sample *sample = sampler->sample;
    if (run->live.bytes >= sample->grain_bytes) return true;
    if (!run->is_long) return has_its_keys || run->stored_bytes >= sample->run_bytes;
    return run->large_rows >= LONG_RUN_LARGE_ROWS ||
           run->stored_bytes - run->large_bytes >= LONG_RUN_SMALL_RUNS * sample->run_bytes;
}

/* The sampler stands on the piece's first row. */
static void read_run(struct sampler *sampler, struct piece *piece, uint64_t keys_max) {
    struct run *run = &piece->run;
    run->live = (struct storage_sample_size){0};
    run->stored_bytes = run->large_rows = run->large_bytes = 0;
    buf_clear(&run->first_live);
    buf_clear(&run->next);
    for (uint64_t keys = 1; pass_key(sampler, run); keys++) {
        if (slice_compare(slice_from_buf(&sampler->key), slice_from_buf(&piece->last)) > 0) return;
        run->is_long = sampler->has_large;
        if (!is_complete(sampler, run, keys >= keys_max)) continue;
        buf_assign(&run->next, slice_from_buf(&sampler->key));
        return;
    }
}

static void read_from_first(struct sampler *sampler, struct piece *piece, uint64_t keys_max) {
    if (seek(sampler, encoded(&sampler->target, slice_from_buf(&piece->first))))
        read_run(sampler, piece, keys_max);
}

/* ---- halving ---- */

/* The bytes that two keys count with from `at` on. Keys of digits are halved evenly only so. */
static const char *digits_of(struct slice first, struct slice last, size_t at) {
    static const char *const alphabets[] = {"0123456789", "0123456789abcdef", "0123456789ABCDEF"};
    const struct slice keys[] = {first, last};
    const char *best = NULL;
    uint32_t best_fit = 0;
    for (size_t i = 0; i < sizeof(alphabets) / sizeof(*alphabets); i++) {
        uint32_t fits[2] = {0};
        for (size_t k = 0; k < 2; k++)
            while (fits[k] < MIDDLE_DIGITS && at + fits[k] < keys[k].len &&
                   memchr(alphabets[i], keys[k].data[at + fits[k]], strlen(alphabets[i])))
                fits[k]++;
        if (fits[0] == 0 || fits[1] == 0 || fits[0] + fits[1] <= best_fit) continue;
        best = alphabets[i];
        best_fit = fits[0] + fits[1];
    }
    return best;
}

/* NULL digits: all bytes. */
static uint32_t number_of(struct slice key, size_t at, const char *digits, uint32_t base) {
    uint32_t number = 0;
    for (size_t i = at; i < at + MIDDLE_DIGITS; i++) {
        const uint8_t byte = i < key.len ? key.data[i] : 0;
        uint32_t digit = digits ? 0 : byte;
        while (digits && digit + 1 < base && (uint8_t)digits[digit] < byte)
            digit++;
        number = number * base + digit;
    }
    return number;
}

/* A key behind the piece's first, and not behind its last. */
static void find_middle(const struct piece *piece, struct buf *ret_middle) {
    const struct slice first = slice_from_buf(&piece->first);
    const struct slice last = slice_from_buf(&piece->last);
    ASSERT(slice_compare(first, last) < 0);
    size_t at = 0;
    while (at < first.len && first.data[at] == last.data[at])
        at++;
    const char *digits = digits_of(first, last, at);
    const uint32_t base = digits ? (uint32_t)strlen(digits) : UINT8_MAX + 1;
    uint32_t number =
        (number_of(first, at, digits, base) + number_of(last, at, digits, base) + 1) / 2;
    uint8_t tail[MIDDLE_DIGITS];
    for (size_t i = MIDDLE_DIGITS; i-- > 0; number /= base)
        tail[i] = digits ? (uint8_t)digits[number % base] : (uint8_t)(number % base);
    buf_assign(ret_middle, slice_make(last.data, at));
    buf_append(ret_middle, slice_make(tail, sizeof(tail)));
    const struct slice middle = slice_from_buf(ret_middle);
    if (slice_compare(middle, first) <= 0 || slice_compare(middle, last) > 0)
        buf_assign(ret_middle, slice_make(last.data, at + 1));
}

/* Moves the keys from the middle on into `right`. False: the sampler has failed. */
static bool halve(struct sampler *sampler, struct piece *left, struct piece *right,
                  uint64_t run_keys_max) {
    find_middle(left, &sampler->other);
    buf_assign(&right->last, slice_from_buf(&left->last));
    const struct slice middle = encoded(&sampler->target, slice_from_buf(&sampler->other));
    storage_iterator_seek_for_prev(sampler->rows, middle);
    if (!arrive(sampler, MVCC_SEEK_STEPS)) return false;
    buf_assign(&left->last, slice_from_buf(&sampler->key));
    if (!seek(sampler, middle)) return false;
    buf_assign(&right->first, slice_from_buf(&sampler->key));
    read_run(sampler, right, run_keys_max);
    if (slice_compare(slice_from_buf(&left->run.next), slice_from_buf(&left->last)) > 0)
        read_from_first(sampler, left, run_keys_max);
    return sampler->status == STATUS_OK;
}

static void piece_done(struct piece *piece) {
    buf_done(&piece->first);
    buf_done(&piece->last);
    buf_done(&piece->run.first_live);
    buf_done(&piece->run.next);
}

/* ---- estimates ---- */

static bool is_read(const struct piece *piece) {
    return piece->run.next.len == 0;
}

static uint64_t scaled(uint64_t number, double factor) {
    const double product = (double)number * factor;
    return product < (double)(UINT64_C(1) << 52) ? (uint64_t)product : UINT64_C(1) << 52;
}

static void add_run(struct storage_sample_size *size, const struct run *run, double factor) {
    size->rows += scaled(run->live.rows, factor);
    size->bytes += scaled(run->live.bytes, factor);
}

/* From a user key to an encoded one. */
static uint64_t disk_bytes(struct sampler *sampler, const struct buf *first, struct slice end) {
    const struct storage_span span = {STORAGE_DATA, encoded(&sampler->other, slice_from_buf(first)),
                                      end};
    sampler->steps += MVCC_SEEK_STEPS;
    return storage_approximate_bytes(sampler->engine, &span);
}

/* How many of its runs a piece would hold, by their sizes on the disk. 0: that does not tell. */
static double runs_in(struct sampler *sampler, const struct piece *piece) {
    if (piece->run.stored_bytes < sampler->sample->run_bytes) return 0;
    const uint64_t of_run = disk_bytes(sampler, &piece->first,
                                       encoded(&sampler->target, slice_from_buf(&piece->run.next)));
    if (of_run == 0) return 0;
    const uint64_t of_piece = disk_bytes(
        sampler, &piece->first, encoded_behind(&sampler->target, slice_from_buf(&piece->last)));
    return (double)max_u64(of_piece, of_run) / (double)of_run;
}

/* Any number of rows in memory may lie in a second half that has no size on the disk. */
static bool ends_in_memory(struct sampler *sampler, const struct piece *piece) {
    struct buf middle = {0};
    find_middle(piece, &middle);
    const struct slice end = encoded_behind(&sampler->target, slice_from_buf(&piece->last));
    const uint64_t bytes = disk_bytes(sampler, &middle, end);
    buf_done(&middle);
    return bytes == 0;
}

static bool ends_live(struct sampler *sampler, const struct piece *piece) {
    struct run run = {0};
    if (seek(sampler, encoded(&sampler->target, slice_from_buf(&piece->last))))
        (void)pass_key(sampler, &run); /* no further key is needed */
    buf_done(&run.first_live);
    return run.live.rows > 0;
}

/* It uses the piece up, and sets `first_live` if that is empty. A half that one run covers is
 * counted, and the path takes the other one without a choice. */
static struct storage_sample_size follow_path(struct sampler *sampler, struct piece *piece,
                                              struct buf *first_live) {
    struct storage_sample_size size = {0};
    struct piece other = {0};
    double factor = 1;
    for (uint32_t i = 0; i < PATH_MAX_HALVINGS && !is_read(piece); i++) {
        if (!halve(sampler, piece, &other, PATH_RUN_KEYS)) break;
        if (first_live->len == 0) buf_assign(first_live, slice_from_buf(&piece->run.first_live));
        if (first_live->len == 0) buf_assign(first_live, slice_from_buf(&other.run.first_live));
        const bool has_choice = !is_read(piece) && !is_read(&other);
        if (has_choice ? prng_below(&sampler->prng, 2) == 0 : is_read(piece)) {
            const struct piece left = *piece;
            *piece = other;
            other = left;
        }
        if (has_choice)
            factor *= 2;
        else
            add_run(&size, &other.run, factor);
    }
    add_run(&size, &piece->run, factor);
    piece_done(&other);
    return size;
}

/* ---- pieces ---- */

static bool has_ended(const struct sampler *sampler) {
    return sampler->status != STATUS_OK || sampler->resume->len > 0;
}

static void tell(struct sampler *sampler, const struct buf *key, struct storage_sample_size size) {
    const struct storage_sample *sample = sampler->sample;
    if (sampler->status != STATUS_OK) return;
    ASSERT(size.rows == 0 || key->len > 0);
    if (size.rows > 0 && !sample->piece(sample->ctx, slice_from_buf(key), size))
        buf_assign(sampler->resume, slice_from_buf(key));
    sampler->has_advanced = true;
    sampler->has_live |= size.rows > 0;
}

static void tell_runs(struct sampler *sampler, const struct piece *piece, double runs) {
    struct storage_sample_size size = {0};
    add_run(&size, &piece->run, runs);
    tell(sampler, &piece->run.first_live, size);
}

static void tell_path(struct sampler *sampler, struct piece *piece) {
    struct buf key = buf_from_slice(slice_from_buf(&piece->run.first_live));
    const struct storage_sample_size seen = piece->run.live; /* the path may miss all live rows */
    const struct storage_sample_size size = follow_path(sampler, piece, &key);
    tell(sampler, &key, size.rows > seen.rows ? size : seen);
    buf_done(&key);
}

/* Tells the run, and leaves the rest as the piece. */
static void take_off_run(struct sampler *sampler, struct piece *piece) {
    tell_runs(sampler, piece, 1);
    buf_assign(&piece->first, slice_from_buf(&piece->run.next));
    if (!has_ended(sampler)) read_from_first(sampler, piece, UINT64_MAX);
}

/* How far a piece is from the whole span. */
struct level {
    uint32_t depth;
    uint32_t halvings; /* those that did not just take off a few keys */
};

static bool is_coarse(struct sampler *sampler, const struct piece *piece, double runs,
                      struct level level, bool is_last) {
    const struct storage_sample *sample = sampler->sample;
    if (level.depth == DEPTH_MAX) return false;
    if (runs == 0) return level.halvings < MEMORY_HALVINGS_MIN;
    const uint64_t stored_bytes = scaled(piece->run.stored_bytes, runs);
    /* The live rows of a queue lie behind all its deleted ones. It must not seem empty. */
    const bool may_hide_much =
        stored_bytes > sample->grain_bytes || (is_last && !sampler->has_live);
    if (piece->run.live.rows == 0 && may_hide_much && ends_live(sampler, piece)) return true;
    const uint64_t live_bytes =
        piece->run.live.rows > 0 ? scaled(piece->run.live.bytes, runs) : stored_bytes / DEAD_SHARE;
    return level.halvings < DISK_HALVINGS_MIN || live_bytes > sample->grain_bytes ||
           (stored_bytes > PIECE_RUNS_MAX * sample->run_bytes && runs > PIECE_LONG_RUNS_MAX) ||
           (runs <= SMALL_RUNS && ends_in_memory(sampler, piece));
}

/* The pieces that wait for their turn, the next one last. */
struct waiting {
    struct piece pieces[DEPTH_MAX + 1];
    struct level levels[DEPTH_MAX + 1];
    uint32_t count;
};

static void halve_next(struct sampler *sampler, struct waiting *waiting) {
    const uint32_t top = waiting->count++;
    ASSERT_CMP(top, <=, DEPTH_MAX);
    struct piece *left = &waiting->pieces[top];
    struct piece *right = &waiting->pieces[top - 1];
    const struct piece spare = *left;
    *left = *right;
    *right = spare;
    if (!halve(sampler, left, right, UINT64_MAX)) return;
    struct level level = waiting->levels[top - 1];
    level.depth++;
    if (!is_read(left) && !is_read(right)) level.halvings++;
    waiting->levels[top] = waiting->levels[top - 1] = level;
}

static void step(struct sampler *sampler, struct waiting *waiting) {
    struct piece *piece = &waiting->pieces[waiting->count - 1];
    if (!is_read(piece) && sampler->has_large && !piece->run.is_long) {
        read_from_first(sampler, piece, UINT64_MAX);
        return;
    }
    const double runs = is_read(piece) ? 1 : runs_in(sampler, piece);
    if (runs == 0 && sampler->sample->grain_bytes != STORAGE_SAMPLE_WHOLE) {
        take_off_run(sampler, piece);
    } else if (!is_read(piece) &&
               is_coarse(sampler, piece, runs, waiting->levels[waiting->count - 1],
                         waiting->count == 1)) {
        halve_next(sampler, waiting);
    } else if (runs == 0) {
        tell_path(sampler, piece);
        waiting->count--;
    } else {
        tell_runs(sampler, piece, runs);
        waiting->count--;
    }
}

/* False: the span has no row. */
static bool find_whole(struct sampler *sampler, struct piece *whole) {
    storage_iterator_seek_last(sampler->rows);
    if (!arrive(sampler, MVCC_SEEK_STEPS)) return false;
    buf_assign(&whole->last, slice_from_buf(&sampler->key));
    storage_iterator_seek_first(sampler->rows);
    if (!arrive(sampler, MVCC_SEEK_STEPS)) return false;
    buf_assign(&whole->first, slice_from_buf(&sampler->key));
    prng_init(&sampler->prng, checksum64(slice_from_buf(&whole->last)));
    read_run(sampler, whole, UINT64_MAX);
    return true;
}

enum status storage_sample(const struct mvcc_reader *reader, const struct storage_sample *sample,
                           struct buf *ret_resume, uint64_t *ret_steps) {
    ASSERT(sample->grain_bytes > 0 && sample->run_bytes > 0);
    struct sampler sampler = {.sample = sample, .engine = reader->engine, .resume = ret_resume};
    struct waiting waiting = {0};
    buf_clear(ret_resume);
    mvcc_span_bounds(STORAGE_DATA, sample->start, sample->end, &sampler.target, &sampler.other);
    sampler.rows = mvcc_iterator_new(reader, slice_from_buf(&sampler.target),
                                     slice_from_buf(&sampler.other), MVCC_TS_MAX);
    if (find_whole(&sampler, &waiting.pieces[0])) waiting.count = 1;
    while (waiting.count > 0 && !has_ended(&sampler)) {
        if (sampler.has_advanced && sampler.steps >= sample->steps_max)
            buf_assign(ret_resume, slice_from_buf(&waiting.pieces[waiting.count - 1].first));
        else
            step(&sampler, &waiting);
    }
    for (size_t i = 0; i <= DEPTH_MAX; i++)
        piece_done(&waiting.pieces[i]);
    storage_iterator_free(sampler.rows);
    buf_done(&sampler.key);
    buf_done(&sampler.target);
    buf_done(&sampler.other);
    *ret_steps = sampler.steps;
    return sampler.status;
}
