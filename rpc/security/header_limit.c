#include "rpc/security/header_limit.h"

#include "base/memory.h"
#include "rpc/limits.h"

#define PREFACE_BYTES 24u
#define FRAME_HEADER_BYTES 9u
#define PRIORITY_BYTES 5u
#define FIELD_OVERHEAD_BYTES 32u /* RFC 7541, 4.1 */
#define DYNAMIC_INDEX_MIN 62u
#define DYNAMIC_ENTRIES_MAX (4096u / FIELD_OVERHEAD_BYTES)
#define INTEGER_SHIFT_MAX 21u  /* no length or index within the limit needs more */
#define CONTINUATIONS_MAX 8u   /* the core decodes an unfinished field anew with each */
#define GOAWAY_BYTES_MAX 1024u /* it copies this text for each open call */

enum { FRAME_HEADERS = 1, FRAME_SETTINGS = 4, FRAME_GOAWAY = 7, FRAME_CONTINUATION = 9 };
enum { FLAG_ACK = 0x01, FLAG_END_HEADERS = 0x04, FLAG_PADDED = 0x08, FLAG_PRIORITY = 0x20 };

/* What the integer at hand means. */
enum step { NEXT_FIELD, FIELD_INDEX, TABLE_SIZE, NAME_INDEX, NAME_LENGTH, VALUE_LENGTH };

struct field {
    uint32_t name_bytes, value_bytes;
};

struct block_scanner {
    enum step step;
    bool integer_continues;
    uint32_t integer, shift;
    uint32_t skip_bytes;  /* left of a string or of the priority */
    uint32_t block_bytes; /* decoded so far */
    struct field field;   /* the literal at hand */
    bool inserts;         /* it goes into the dynamic table */
    /* A ring. Eviction is not followed: the core refuses the index of an evicted entry. */
    struct field table[DYNAMIC_ENTRIES_MAX];
    uint32_t newest;
};

struct header_limit {
    uint8_t frame_header[FRAME_HEADER_BYTES];
    uint32_t frame_header_len;
    uint32_t payload_left_bytes;
    bool has_fields, ends_block; /* the frame at hand */
    uint32_t continuations;      /* of the block at hand */
    bool acknowledged;           /* the server's settings: the core enforces them from then on */
    uint32_t early_blocks;       /* begun before that */
    bool failed;
    struct block_scanner block;
};

/* ---- fields ---- */

/* The entries of the static table are short, and count by their overhead alone. */
static struct field look_up(const struct block_scanner *block, uint32_t index) {
    if (index < DYNAMIC_INDEX_MIN) return (struct field){0};
    return block->table[(block->newest - (index - DYNAMIC_INDEX_MIN)) % DYNAMIC_ENTRIES_MAX];
}

static void count_field(struct block_scanner *block, struct field field) {
    block->block_bytes += field.name_bytes + field.value_bytes + FIELD_OVERHEAD_BYTES;
}

/* Returns the next step. */
static enum step use_integer(struct block_scanner *block) {
    switch (block->step) {
    case FIELD_INDEX:
        count_field(block, look_up(block, block->integer));
        break;
    case NAME_INDEX:
        block->field = look_up(block, block->integer);
        return block->integer ? VALUE_LENGTH : NAME_LENGTH;
    case NAME_LENGTH:
        block->skip_bytes = block->field.name_bytes = block->integer;
        return VALUE_LENGTH;
    case VALUE_LENGTH:
        block->skip_bytes = block->field.value_bytes = block->integer;
        count_field(block, block->field);
        if (block->inserts) block->table[++block->newest % DYNAMIC_ENTRIES_MAX] = block->field;
        break;
    case NEXT_FIELD:
    case TABLE_SIZE:
        break;
    }
    return NEXT_FIELD;
}

/* Returns the bits of `byte` that belong to the field's first integer. */
static uint8_t begin_field(struct block_scanner *block, uint8_t byte) {
    if (byte & 0x80) {
        block->step = FIELD_INDEX;
        return 0x7f;
    }
    if ((byte & 0xe0) == 0x20) {
        block->step = TABLE_SIZE;
        return 0x1f;
    }
    block->step = NAME_INDEX;
    block->inserts = byte & 0x40;
    return block->inserts ? 0x3f : 0x0f;
}

static bool scan_integer_byte(struct block_scanner *block, uint8_t byte) {
    if (block->integer_continues) {
        if (block->shift > INTEGER_SHIFT_MAX) return false;
        block->integer += (uint32_t)(byte & 0x7f) << block->shift;
        block->shift += 7;
        block->integer_continues = byte & 0x80;
    } else {
        uint8_t mask = block->step == NEXT_FIELD ? begin_field(block, byte) : 0x7f;
        block->integer = byte & mask;
        block->shift = 0;
        block->integer_continues = block->integer == mask;
    }
    if (!block->integer_continues) block->step = use_integer(block);
    return block->block_bytes <= HEADER_LIMIT_BYTES && block->skip_bytes <= HEADER_LIMIT_BYTES;
}

/* Takes up to *left bytes from the front, and counts them off. */
static struct slice take(struct slice *bytes, uint32_t *left) {
    struct slice part = slice_make(bytes->data, bytes->len < *left ? bytes->len : *left);
    *bytes = slice_make(bytes->data + part.len, bytes->len - part.len);
    *left -= (uint32_t)part.len;
    return part;
}

static uint8_t take_byte(struct slice *bytes) {
    bytes->len--;
    return *bytes->data++;
}

static bool scan_fields(struct block_scanner *block, struct slice bytes) {
    while (bytes.len > 0) {
        if (block->skip_bytes > 0)
            (void)take(&bytes, &block->skip_bytes); /* Only its length counts. */
        else if (!scan_integer_byte(block, take_byte(&bytes)))
            return false;
    }
    return true;
}

/* ---- frames ---- */

/* Returns whether it begins a block. */
static bool begin_frame(struct header_limit *limit) {
    const uint8_t *header = limit->frame_header, type = header[3], flags = header[4];
    limit->frame_header_len = 0;
    limit->payload_left_bytes = (uint32_t)(header[0] << 16 | header[1] << 8 | header[2]);
    if (type == FRAME_HEADERS) limit->continuations = 0;
    limit->failed = (type == FRAME_CONTINUATION && ++limit->continuations > CONTINUATIONS_MAX) ||
                    (type == FRAME_GOAWAY && limit->payload_left_bytes > GOAWAY_BYTES_MAX);
    limit->has_fields = type == FRAME_HEADERS || type == FRAME_CONTINUATION;
    limit->ends_block = limit->has_fields && (flags & FLAG_END_HEADERS);
    if (type == FRAME_SETTINGS && (flags & FLAG_ACK)) limit->acknowledged = true;
    if (type != FRAME_HEADERS) return false;
    limit->block.block_bytes = 0;
    limit->block.skip_bytes = flags & FLAG_PRIORITY ? PRIORITY_BYTES : 0;
    /* The core would read padding, or a priority that is cut off, as fields. */
    limit->failed = (flags & FLAG_PADDED) || limit->payload_left_bytes < limit->block.skip_bytes;
    /* When a connection ends, the core cancels all its open calls in one go. */
    if (!limit->acknowledged && ++limit->early_blocks > RPC_SERVER_CALLS_PER_CONNECTION)
        limit->failed = true;
    return true;
}

static bool ends_within_field(const struct header_limit *limit) {
    return limit->ends_block && limit->payload_left_bytes == 0 &&
           (limit->block.step != NEXT_FIELD || limit->block.skip_bytes > 0);
}

int header_limit_scan(struct header_limit *limit, struct slice bytes) {
    int blocks = 0;
    while (bytes.len > 0 && !limit->failed) {
        if (limit->payload_left_bytes > 0) {
            struct slice payload = take(&bytes, &limit->payload_left_bytes);
            limit->failed = limit->has_fields && !scan_fields(&limit->block, payload);
        } else {
            limit->frame_header[limit->frame_header_len++] = take_byte(&bytes);
            if (limit->frame_header_len == FRAME_HEADER_BYTES) blocks += begin_frame(limit);
        }
        if (ends_within_field(limit)) limit->failed = true;
    }
    return limit->failed ? -1 : blocks;
}

struct header_limit *header_limit_new(void) {
    struct header_limit *limit = MEMORY_NEW(struct header_limit);
    limit->payload_left_bytes = PREFACE_BYTES; /* skipped like a payload */
    return limit;
}

void header_limit_free(struct header_limit *limit) {
    memory_free(limit);
}
