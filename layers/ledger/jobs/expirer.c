/* Decides when each ledger is visited (expirer_visit.h). A *section* is the deadlines of one ledger
 * in one range that the node leads, and a *pass* is the visits that take all its due ones.
 *
 * 1. Between two passes, no deadline of a section lies before its `first_ms`, but for damaged ones
 *    and those of which the store has yet to give notice (range/deadlines.h). So a ledger costs
 *    nothing until then, and no memory if it has no deadline.
 * 2. What a range held before the node led it is found by a *survey*, which lists its ledgers.
 * 3. Reads are stale, so they wake no quiet range and wait for no lock. One that may have missed a
 *    write is repeated.
 * 4. A section whose last visit was hindered waits in a lane of its own, which has its own bounds.
 *    So it delays no other.
 *
 * The cataloguer hears of each ledger that a survey lists, or whose directory changes. */
#include "layers/ledger/jobs/expirer.h"

#include "base/containers/hashmap.h"
#include "base/containers/heap.h"
#include "base/containers/list.h"
#include "base/memory.h"
#include "base/numbers.h"
#include "layers/ledger/jobs/cataloguer.h"
#include "layers/ledger/jobs/expirer_visit.h"
#include "layers/ledger/rows/catalog.h"
#include "range/deadlines.h"
#include "storage/mvcc.h"

#define LOOK_US UINT64_C(1000000)      /* between two looks at the store */
#define PASS_PAUSE_US UINT64_C(500000) /* between two passes over a section */
#define RETRY_US UINT64_C(1000000)
#define DAMAGED_PAUSE_US UINT64_C(10000000)
#define SURVEY_PAUSE_US_MAX UINT64_C(32000000)
#define POLL_US_MIN UINT64_C(2000)
#define POLL_US_MAX UINT64_C(100000)
#define CLOCK_STEP_MS 200U /* after a larger one, all sections are scheduled anew */
#define LEAD_MS_MAX (UINT64_C(48) * 3600000) /* no restore puts the oracle further ahead */
#define FAR_FUTURE_MS (UINT64_C(1) << 46)
#define HORIZON_MS 2000U
#define FIRST_PAGE_ROWS 4U
#define PAGE_ROWS 256U
#define SURVEY_ROWS 64U
#define SURVEYS_MAX 16U
#define LANE_LOAD_MAX 1024U  /* calls; a further page may begin below that */
#define RETRIES_PER_LOOK 64U /* not counting those that succeed */
#define VISIT_ARENA_BYTES 2048U

struct survey {
    enum { SURVEY_DUE, SURVEY_READING, SURVEY_DONE } state;
    bool is_outdated; /* the range has changed, so it must begin anew */
    struct buf cursor;
    uint64_t needed_ts; /* the store gives notice of all later writes */
    uint64_t known_ts;  /* the ledgers that had a row by then have been listed */
    uint64_t seen_ts;   /* by all pages of this round */
    uint64_t due_us, pause_us;
};

struct led_range {
    struct ledger_expirer *expirer;
    struct idmap_node by_id;
    struct list_node link;
    struct buf start, end; /* of its keys that lie in ledgers */
    uint64_t term, span_version, last_commit_ts;
    bool is_led; /* otherwise it goes when nothing is open */
    uint32_t open;
    struct survey survey;
    struct bytesmap by_ledger;
    struct list_node sections;
};

struct section {
    struct led_range *range;
    struct bytesmap_node by_ledger;
    struct list_node link;
    struct heap_node in_lane; /* unless it is being visited */
    struct buf ledger;
    uint64_t first_ms;   /* invariant 1 */
    uint64_t written_ts; /* a read must show the writes up to this one */
    uint64_t pause_until_us;
    uint64_t damaged_ms, repair_us; /* the first damaged deadline, and when it is tried again */
    bool is_changing;               /* it has had a notice since its last pass began */
    bool is_visited, is_hindered;
    /* ---- of the pass under way ---- */
    uint64_t from_ms, horizon_ms, needed_ts;
    struct buf resume; /* empty: the next visit begins a pass */
};

struct lane {
    struct heap waiting; /* by when they are due */
    uint32_t load;
};

struct section_visit {
    struct ledger_visit visit;
    struct section *section;
};

struct ledger_expirer {
    struct ledger_env env;
    const struct clock *node_clock;
    struct clock clock; /* of `env` */
    uint64_t newest_ts; /* of any write in the led ranges */
    struct arena scratch;
    struct idmap by_id;
    struct list_node ranges;
    struct lane usual, hindered;
    uint32_t retries_left;
    uint32_t surveys, open; /* under way; the latter with the visits */
    bool has_due_surveys;
    struct ledger_cataloguer *cataloguer;
    bool may_write; /* placement has answered, and the cluster takes writes */
    uint64_t restore_phase;
    uint64_t look_us;
    uint64_t sent_us;            /* when a visit or a page of a survey last began */
    uint64_t wall_ms, steady_us; /* one moment on both clocks, by which sections are scheduled */
    bool freed;
};

static uint64_t now_us(const struct ledger_expirer *expirer) {
    return expirer->env.port.now_us(expirer->env.port.ctx);
}

/* A wall clock that is days behind the cluster would hold money for as long. It then seems to have
 * passed every deadline, which leaves the decision to the oracle. */
static uint64_t read_wall_ms(void *ctx) {
    const struct ledger_expirer *expirer = ctx;
    const uint64_t wall_ms = clock_wall_ms(expirer->node_clock);
    const bool is_wrong = wall_ms + LEAD_MS_MAX < expirer->newest_ts >> MVCC_TS_COUNTER_BITS;
    return is_wrong ? wall_ms + FAR_FUTURE_MS : wall_ms;
}

static struct ledger_span deadlines_of(struct arena *arena, struct slice ledger) {
    return ledger_span_of(arena, ledger_section(arena, ledger, LEDGER_ROW_DEADLINE));
}

/* An empty `end` is none. */
static struct ledger_span clip(struct ledger_span span, const struct buf *start,
                               const struct buf *end) {
    if (slice_compare(slice_from_buf(start), span.start) > 0) span.start = slice_from_buf(start);
    if (end->len > 0 && slice_compare(slice_from_buf(end), span.end) < 0)
        span.end = slice_from_buf(end);
    return span;
}

/* ---- sections ---- */

static struct lane *lane_of(const struct section *section) {
    struct ledger_expirer *expirer = section->range->expirer;
    return section->is_hindered ? &expirer->hindered : &expirer->usual;
}

static void free_section(struct section *section) {
    ASSERT(!section->is_visited);
    heap_remove(&lane_of(section)->waiting, &section->in_lane);
    bytesmap_remove(&section->range->by_ledger, section->by_ledger.key);
    list_remove(&section->link);
    buf_done(&section->ledger);
    buf_done(&section->resume);
    memory_free(section);
}

/* UINT64_MAX: never. */
static uint64_t due_us_of(const struct section *section) {
    const struct ledger_expirer *expirer = section->range->expirer;
    uint64_t due_us = section->damaged_ms == LEDGER_NO_DEADLINE ? UINT64_MAX : section->repair_us;
    if (section->resume.len > 0) return section->pause_until_us;
    if (section->first_ms != LEDGER_NO_DEADLINE) {
        const uint64_t wait_ms = section->first_ms - min_u64(section->first_ms, expirer->wall_ms);
        due_us = min_u64(due_us, expirer->steady_us + wait_ms * 1000);
    }
    return max_u64(due_us, section->pause_until_us);
}

/* Frees a section that has nothing left to do. */
static void schedule(struct section *section) {
    if (section->is_visited) return;
    const uint64_t due_us = due_us_of(section);
    heap_remove(&lane_of(section)->waiting, &section->in_lane);
    if (due_us == UINT64_MAX || !section->range->is_led)
        free_section(section);
    else
        heap_push(&lane_of(section)->waiting, &section->in_lane, due_us);
}

static void schedule_all(struct led_range *range) {
    LIST_FOR_EACH_SAFE (link, &range->sections)
        schedule(CONTAINER_OF(link, struct section, link));
}

/* The caller schedules it. */
static struct section *section_of(struct led_range *range, struct slice ledger) {
    struct bytesmap_node *node = bytesmap_get(&range->by_ledger, ledger);
    if (node) return CONTAINER_OF(node, struct section, by_ledger);
    struct section *section = MEMORY_NEW(struct section);
    *section = (struct section){.range = range,
                                .ledger = buf_from_slice(ledger),
                                .first_ms = LEDGER_NO_DEADLINE,
                                .damaged_ms = LEDGER_NO_DEADLINE,
                                .pause_until_us = now_us(range->expirer)};
    bytesmap_put(&range->by_ledger, &section->by_ledger, slice_from_buf(&section->ledger));
    list_init(&section->link);
    list_push_back(&range->sections, &section->link);
    return section;
}

/* ---- what is under way ---- */

static void free_range(struct led_range *range) {
    ASSERT_CMP(range->open, ==, 0);
    LIST_FOR_EACH_SAFE (link, &range->sections)
        free_section(CONTAINER_OF(link, struct section, link));
    idmap_remove(&range->expirer->by_id, range->by_id.id);
    list_remove(&range->link);
    bytesmap_done(&range->by_ledger);
    buf_done(&range->survey.cursor);
    buf_done(&range->start);
    buf_done(&range->end);
    memory_free(range);
}

static void destroy(struct ledger_expirer *expirer) {
    ASSERT(expirer->usual.load == 0 && expirer->hindered.load == 0);
    LIST_FOR_EACH_SAFE (link, &expirer->ranges)
        free_range(CONTAINER_OF(link, struct led_range, link));
    idmap_done(&expirer->by_id);
    heap_done(&expirer->usual.waiting);
    heap_done(&expirer->hindered.waiting);
    ledger_memory_free(expirer->env.memory);
    arena_done(&expirer->scratch);
    memory_free(expirer);
}

static void begin_wait(struct led_range *range) {
    range->open++;
    range->expirer->open++;
    range->expirer->sent_us = now_us(range->expirer);
}

static void end_wait(struct led_range *range) {
    struct ledger_expirer *expirer = range->expirer;
    ASSERT_CMP(range->open, >, 0);
    range->open--;
    if (--expirer->open == 0 && expirer->freed) destroy(expirer);
}

/* ---- passes ---- */

/* Ended transfers leave deleted rows among the deadlines of the future. So while a section keeps
 * changing, a pass looks only a little ahead. */
static void begin_pass(struct section *section) {
    const struct ledger_expirer *expirer = section->range->expirer;
    section->from_ms = section->first_ms;
    if (now_us(expirer) >= section->repair_us) {
        section->from_ms = min_u64(section->from_ms, section->damaged_ms);
        section->damaged_ms = LEDGER_NO_DEADLINE;
        section->repair_us = now_us(expirer) + DAMAGED_PAUSE_US;
    }
    ASSERT(section->from_ms != LEDGER_NO_DEADLINE);
    section->horizon_ms =
        section->is_changing ? clock_wall_ms(expirer->env.clock) + HORIZON_MS : LEDGER_NO_DEADLINE;
    section->first_ms = section->horizon_ms;
    section->needed_ts = section->written_ts;
    section->is_changing = false;
}

static struct ledger_span keys_of_pass(const struct section *section, struct arena *arena) {
    struct ledger_key key = {.row = LEDGER_ROW_DEADLINE,
                             .ledger = slice_from_buf(&section->ledger),
                             .deadline_ms = section->from_ms};
    struct ledger_span keys = deadlines_of(arena, key.ledger);
    keys.start =
        section->resume.len > 0 ? slice_from_buf(&section->resume) : ledger_key_encode(arena, &key);
    key.deadline_ms = section->horizon_ms;
    if (key.deadline_ms != LEDGER_NO_DEADLINE) keys.end = ledger_key_encode(arena, &key);
    keys = clip(keys, &section->range->start, &section->range->end);
    return (struct ledger_span){arena_copy(arena, keys.start), arena_copy(arena, keys.end)};
}

static void take_visit(struct section *section, const struct ledger_visit *visit) {
    struct ledger_expirer *expirer = section->range->expirer;
    const bool is_complete = visit->as_of > 0 && visit->as_of >= section->needed_ts;
    section->first_ms = min_u64(section->first_ms, is_complete ? visit->left_ms : section->from_ms);
    section->damaged_ms = min_u64(section->damaged_ms, visit->damaged_ms);
    buf_assign(&section->resume, visit->resume);
    if (section->is_hindered && !visit->is_hindered) expirer->retries_left++;
    section->is_hindered = visit->is_hindered;
    section->pause_until_us = now_us(expirer);
    if (visit->is_hindered)
        section->pause_until_us += RETRY_US;
    else if (visit->resume.len == 0)
        section->pause_until_us += PASS_PAUSE_US;
    schedule(section);
}

static void on_visited(struct ledger_visit *visit) {
    struct section_visit *whole = CONTAINER_OF(visit, struct section_visit, visit);
    struct led_range *range = whole->section->range;
    whole->section->is_visited = false;
    if (!range->expirer->freed) take_visit(whole->section, visit);
    arena_done(&visit->arena);
    memory_free(whole);
    end_wait(range);
}

static void visit_section(struct section *section) {
    const struct ledger_expirer *expirer = section->range->expirer;
    struct section_visit *whole = MEMORY_NEW(struct section_visit);
    const bool goes_on = section->resume.len > 0;
    ASSERT(!section->is_visited && section->range->is_led);
    if (!goes_on) begin_pass(section);
    section->is_visited = true;
    whole->section = section;
    whole->visit = (struct ledger_visit){.arena.block_bytes = VISIT_ARENA_BYTES,
                                         .env = &expirer->env,
                                         .ledger = slice_from_buf(&section->ledger),
                                         .row_limit = goes_on ? PAGE_ROWS : FIRST_PAGE_ROWS,
                                         .load = &lane_of(section)->load,
                                         .is_stopped = &expirer->freed,
                                         .done = on_visited};
    whole->visit.keys = keys_of_pass(section, &whole->visit.arena);
    begin_wait(section->range);
    ledger_visit_begin(&whole->visit);
}

/* Begins at most `*visits_left`. Returns when the next is due, unless a bound holds it back. */
static uint64_t serve_lane(struct lane *lane, uint64_t now, uint32_t *visits_left) {
    while (lane->waiting.count > 0 && lane->load<LANE_LOAD_MAX && * visits_left> 0) {
        const uint64_t due_us = heap_min(&lane->waiting)->key;
        if (due_us > now) return due_us;
        --*visits_left;
        visit_section(CONTAINER_OF(heap_pop(&lane->waiting), struct section, in_lane));
    }
    return UINT64_MAX;
}

/* ---- surveys ---- */

static void read_survey_page(struct led_range *range);

static void rewind_survey(struct led_range *range) {
    buf_assign(&range->survey.cursor, slice_from_buf(&range->start));
    range->survey.seen_ts = UINT64_MAX;
}

/* A lock hides the ledgers that are younger than itself, so another round follows. */
static void end_round(struct led_range *range) {
    struct survey *survey = &range->survey;
    if (survey->seen_ts >= survey->needed_ts) survey->state = SURVEY_DONE;
    survey->known_ts = max_u64(survey->known_ts, survey->seen_ts);
    survey->due_us = now_us(range->expirer) + survey->pause_us;
    survey->pause_us = min_u64(2 * survey->pause_us + RETRY_US, SURVEY_PAUSE_US_MAX);
    rewind_survey(range);
}

/* A name that has only a marker may never have had an account. */
static bool is_marker(struct slice key, struct slice ledger) {
    return key.data + key.len == ledger.data + ledger.len + 1;
}

static void take_survey_page(struct led_range *range, const struct router_reply *page) {
    struct survey *survey = &range->survey;
    struct slice next = page->more ? page->resume : slice_from_buf(&range->end);
    struct slice ledger = SLICE_EMPTY;
    survey->seen_ts = min_u64(survey->seen_ts, page->as_of);
    for (uint32_t i = 0; i < page->row_count; i++) {
        const struct range_row *row = &page->rows[i];
        struct slice name;
        if (!ledger_of_key(row->key, &name) || slice_equal(name, ledger) ||
            is_marker(row->key, name))
            continue;
        ledger = name;
        if (range->expirer->may_write) ledger_cataloguer_add(range->expirer->cataloguer, ledger);
        if (row->version <= survey->known_ts) continue;
        struct section *section = section_of(range, ledger);
        section->first_ms = 0;
        section->written_ts = max_u64(section->written_ts, survey->needed_ts);
        schedule(section);
    }
    if (ledger.len > 0) {
        struct arena *scratch = &range->expirer->scratch;
        arena_reset(scratch);
        const struct slice behind = ledger_span_of(scratch, ledger_prefix(scratch, ledger)).end;
        if (slice_compare(behind, next) > 0) next = behind;
    }
    buf_assign(&survey->cursor, next);
    if (slice_compare(next, slice_from_buf(&range->end)) < 0)
        read_survey_page(range);
    else
        end_round(range);
}

static void on_survey_page(void *ctx, const struct router_reply *page) {
    struct led_range *range = ctx;
    struct ledger_expirer *expirer = range->expirer;
    ASSERT(range->survey.state == SURVEY_READING);
    range->survey.state = SURVEY_DUE;
    range->survey.due_us = expirer->look_us;
    expirer->surveys--;
    if (page->code == ROUTER_OK && !expirer->freed && !range->survey.is_outdated)
        take_survey_page(range, page);
    end_wait(range);
}

static void read_survey_page(struct led_range *range) {
    struct ledger_expirer *expirer = range->expirer;
    const struct router_request scan = {.op = ROUTER_SCAN,
                                        .read_mode = RANGE_READ_STALE,
                                        .deadline_us = now_us(expirer) + LEDGER_EXPIRER_TIMEOUT_US,
                                        .start = slice_from_buf(&range->survey.cursor),
                                        .end = slice_from_buf(&range->end),
                                        .keys_only = true,
                                        .row_limit = SURVEY_ROWS};
    range->survey.state = SURVEY_READING;
    expirer->surveys++;
    begin_wait(range);
    expirer->env.port.submit(expirer->env.port.ctx, &scan, on_survey_page, range);
}

static void begin_surveys(struct ledger_expirer *expirer) {
    LIST_FOR_EACH (link, &expirer->ranges) {
        struct led_range *range = CONTAINER_OF(link, struct led_range, link);
        struct survey *survey = &range->survey;
        if (expirer->surveys == SURVEYS_MAX) return;
        if (!range->is_led || survey->state == SURVEY_READING) continue;
        if (survey->is_outdated) {
            *survey = (struct survey){.cursor = survey->cursor, .needed_ts = range->last_commit_ts};
            rewind_survey(range);
        }
        if (survey->state == SURVEY_DUE && survey->due_us <= now_us(expirer))
            read_survey_page(range);
    }
    expirer->has_due_surveys = false;
}

/* ---- looks at the store ---- */

static struct led_range *find_range(const struct ledger_expirer *expirer, uint64_t range_id) {
    struct idmap_node *node = idmap_get(&expirer->by_id, range_id);
    return node ? CONTAINER_OF(node, struct led_range, by_id) : NULL;
}

/* The ranges are listed after the notices, so the survey of a new one covers what is dropped. */
static void take_notice(void *ctx, const struct range_deadline_notice *notice) {
    struct ledger_expirer *expirer = ctx;
    struct led_range *range = find_range(expirer, notice->range_id);
    struct slice ledger;
    struct ledger_key key;
    if (!ledger_of_key(notice->first_key, &ledger)) return;
    arena_reset(&expirer->scratch);
    if (slice_has_prefix(notice->first_key,
                         ledger_section(&expirer->scratch, ledger, LEDGER_ROW_DIRECTORY))) {
        if (expirer->may_write) ledger_cataloguer_add(expirer->cataloguer, ledger);
        return;
    }
    if (!range) return;
    const bool is_deadline = ledger_key_decode(&expirer->scratch, notice->first_key, &key);
    struct section *section = section_of(range, ledger);
    section->first_ms = min_u64(section->first_ms, is_deadline ? key.deadline_ms : 0);
    section->written_ts = max_u64(section->written_ts, notice->newest_ts);
    section->is_changing = true;
    schedule(section);
}

/* Whether the span lies within one ledger, and beside its directory and its deadlines, as most of a
 * large one do. */
static bool needs_no_survey(struct arena *arena, struct ledger_span span) {
    struct slice first;
    struct slice last;
    if (!ledger_of_key(span.start, &first) || !ledger_of_key(span.end, &last) ||
        !slice_equal(first, last))
        return false;
    return slice_compare(span.end, ledger_section(arena, first, LEDGER_ROW_DIRECTORY)) <= 0 ||
           slice_compare(span.start, deadlines_of(arena, first).end) >= 0;
}

static struct led_range *add_range(struct ledger_expirer *expirer, uint64_t range_id) {
    struct led_range *range = MEMORY_NEW(struct led_range);
    *range = (struct led_range){.expirer = expirer, .survey.is_outdated = true};
    list_init(&range->sections);
    list_init(&range->link);
    list_push_back(&expirer->ranges, &range->link);
    idmap_put(&expirer->by_id, &range->by_id, range_id);
    return range;
}

static void take_status(void *ctx, const struct range_status *status) {
    struct ledger_expirer *expirer = ctx;
    const struct range_descriptor *descriptor = status->descriptor;
    const struct ledger_span all = {SLICE_LITERAL(ACCESS_LEDGER_PREFIX),
                                    SLICE_LITERAL(ACCESS_LEDGER_END)};
    if (!status->leads) return;
    expirer->newest_ts = max_u64(expirer->newest_ts, status->last_commit_ts);
    const struct ledger_span span = clip(all, &descriptor->start, &descriptor->end);
    arena_reset(&expirer->scratch);
    if (slice_compare(span.start, span.end) >= 0 || needs_no_survey(&expirer->scratch, span))
        return;
    struct led_range *range = find_range(expirer, descriptor->range_id);
    if (!range) range = add_range(expirer, descriptor->range_id);
    if (range->term != status->term || range->span_version != descriptor->epoch.span_version)
        range->survey.is_outdated = true;
    range->is_led = true;
    range->term = status->term;
    range->span_version = descriptor->epoch.span_version;
    range->last_commit_ts = status->last_commit_ts;
    buf_assign(&range->start, span.start);
    buf_assign(&range->end, span.end);
}

/* True: the wall clock has been set, or has drifted from the steady one. */
static bool follow_wall_clock(struct ledger_expirer *expirer) {
    const uint64_t wall_ms = clock_wall_ms(expirer->env.clock);
    const uint64_t due_ms = expirer->wall_ms + (now_us(expirer) - expirer->steady_us) / 1000;
    if (max_u64(wall_ms, due_ms) - min_u64(wall_ms, due_ms) <= CLOCK_STEP_MS) return false;
    expirer->wall_ms = wall_ms;
    expirer->steady_us = now_us(expirer);
    return true;
}

/* A restore and a standby's follower write rows without notice. Both end with a new phase. */
static void look(struct ledger_expirer *expirer, struct range_store *store) {
    const uint64_t restore_phase = range_store_restore_phase(store);
    const bool could_write = expirer->may_write;
    expirer->may_write = range_store_is_informed(store) && range_store_takes_writes(store);
    const bool knows_all = range_deadlines_take(store, take_notice, expirer) &&
                           restore_phase == expirer->restore_phase &&
                           could_write == expirer->may_write;
    expirer->restore_phase = restore_phase;
    LIST_FOR_EACH (link, &expirer->ranges)
        CONTAINER_OF(link, struct led_range, link)->is_led = false;
    if (expirer->may_write) range_store_status(store, take_status, expirer);
    const bool has_stepped = follow_wall_clock(expirer);
    LIST_FOR_EACH_SAFE (link, &expirer->ranges) {
        struct led_range *range = CONTAINER_OF(link, struct led_range, link);
        if (!range->is_led || !knows_all) range->survey.is_outdated = true;
        if (!range->is_led && range->open == 0)
            free_range(range);
        else if (!range->is_led || has_stepped)
            schedule_all(range);
    }
    expirer->has_due_surveys = true;
    expirer->retries_left = RETRIES_PER_LOOK;
    expirer->look_us = now_us(expirer) + LOOK_US;
    if (expirer->may_write) ledger_cataloguer_begin(expirer->cataloguer);
}

/* ---- entry points ---- */

uint64_t ledger_expirer_turn(struct ledger_expirer *expirer, struct range_store *store) {
    if (now_us(expirer) >= expirer->look_us) look(expirer, store);
    if (expirer->has_due_surveys) begin_surveys(expirer);
    const uint64_t now = now_us(expirer);
    uint32_t visits_left = LANE_LOAD_MAX;
    uint64_t due_us = serve_lane(&expirer->hindered, now, &expirer->retries_left);
    due_us = min_u64(due_us, serve_lane(&expirer->usual, now, &visits_left));
    /* Replies make more work. The longer they take, the less often it looks for them. */
    if (expirer->open > 0 || visits_left == 0)
        due_us = min_u64(due_us, now + min_u64(now - min_u64(now, expirer->sent_us), POLL_US_MAX));
    return max_u64(min_u64(due_us, expirer->look_us), now + POLL_US_MIN);
}

struct ledger_expirer *ledger_expirer_new(const struct router_port *port, const struct clock *clock,
                                          uint64_t seed) {
    struct ledger_expirer *expirer = MEMORY_NEW(struct ledger_expirer);
    expirer->env = (struct ledger_env){
        .memory = ledger_memory_new(seed), .port = *port, .clock = &expirer->clock};
    expirer->cataloguer = ledger_cataloguer_new(port);
    expirer->node_clock = clock;
    expirer->clock = (struct clock){.ctx = expirer, .wall_ms = read_wall_ms};
    list_init(&expirer->ranges);
    return expirer;
}

void ledger_expirer_free(struct ledger_expirer *expirer) {
    if (!expirer) return;
    expirer->freed = true;
    ledger_cataloguer_free(expirer->cataloguer);
    if (expirer->open == 0) destroy(expirer);
}
