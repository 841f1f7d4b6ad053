/* Makes up calls. Balances are low and accounts few, so that many calls meet a bound or a rival. */
#include <stdio.h>

#include "storage/mvcc.h"
#include "tests/sim/ledger/clients.h"
#include "tests/sim/rules/rules.h"
#include "txn/journal/entry.h"

#define TEXT_BYTES 32U
#define DOLLAR ((txn_amount)1 << 80)
#define UNIT 10 /* amounts are multiples of it, so their tenths balance too */
#define SECOND_TS (UINT64_C(1000) << MVCC_TS_COUNTER_BITS)
#define CONTENTS_PER_ORDER 12U

static uint32_t draw(struct books *books, uint32_t first, uint32_t end) {
    return first + (uint32_t)prng_below(&books->sim->prng, end - first);
}

static bool chance(struct books *books, uint32_t per_mille) {
    return sim_chance(books->sim, per_mille);
}

struct slice books_numbered(struct arena *arena, const char *prefix, uint32_t number) {
    char *text = arena_alloc(arena, TEXT_BYTES);
    ASSERT(snprintf(text, TEXT_BYTES, "%s%u", prefix, number) > 0);
    return slice_from_text(text);
}

static struct slice id_text(struct arena *arena, uint32_t id) {
    return books_numbered(arena, "t", id);
}

/* Some ids are prefixes of others, and some need escapes. */
struct slice books_account_name(struct arena *arena, uint32_t account) {
    return books_numbered(arena, account % 3 == 0 ? "a/%" : "a", account);
}

void books_cut(struct sim *sim, struct buf *key) {
    struct prng *prng = &sim->prng;
    struct arena arena = {0};
    const struct slice hash = ledger_hash(&arena, id_text(&arena, (uint32_t)prng_below(prng, 200)));
    const struct ledger_key row = {
        .row = (enum ledger_row)prng_below(prng, LEDGER_ROW_REVERSAL + 1),
        .ledger = SLICE_LITERAL(BOOKS_NAME),
        .account = books_account_name(&arena, (uint32_t)prng_below(prng, BOOKS_FIRST_GUEST + 2)),
        .hash = hash,
        .reversal_hash = hash,
        .deadline_ms = sim_wall_ms(sim)};
    struct slice cut = ledger_key_encode(&arena, &row);
    /* The name lies in the past, since a bound in a journal's head would refuse all adds. */
    const uint64_t newest_ts = sim->rules->last_timestamp;
    if (row.row == LEDGER_ROW_AVAILABLE && newest_ts > SECOND_TS && sim_chance(sim, 400))
        cut = txn_journal_key(&arena, cut, (struct txn_journal_name){newest_ts - SECOND_TS});
    buf_append(key, sim_chance(sim, 100) ? SLICE_LITERAL(BOOKS_ORDER_PREFIX) : cut);
    arena_done(&arena);
}

/* ---- accounts ---- */

static uint32_t some_customer(struct books *books) {
    return draw(books, BOOKS_FIRST_CUSTOMER,
                chance(books, 900) ? BOOKS_FIRST_IMPORTED : BOOKS_FIRST_GUEST);
}

static uint32_t some_account(struct books *books) {
    return draw(books, 0, books->guest + 1);
}

static struct books_call account_call(struct books *books, enum ledger_op op, uint32_t account) {
    return (struct books_call){.subject = account,
                               .request = {.op = op, .id = books->names[account]}};
}

static void open_account(struct books *books, uint32_t account) {
    struct books_call call = account_call(books, LEDGER_OPEN_ACCOUNT, account);
    struct ledger_terms *terms = &call.request.change.terms;
    const bool is_imported = account >= BOOKS_FIRST_IMPORTED && account < BOOKS_FIRST_GUEST;
    *terms = (struct ledger_terms){
        .currency = "EUR", .decimals = 2, .state = is_imported ? LEDGER_IMPORTING : LEDGER_OPEN};
    if (account < BOOKS_WORLD) memcpy(terms->currency, "USD", sizeof("USD"));
    terms->floor.is_set = account != BOOKS_WORLD && account != BOOKS_DOLLAR_WORLD;
    if (account == BOOKS_FIRST_CUSTOMER || account == BOOKS_FIRST_IMPORTED)
        terms->ceiling = (struct ledger_bound){true, (txn_amount)12 * UNIT};
    books_begin(books, &call);
}

void books_open_accounts(struct books *books) {
    for (uint32_t account = 0; account <= BOOKS_FIRST_GUEST; account++)
        open_account(books, account);
}

static void set_state(struct books *books, uint32_t account, enum ledger_state state) {
    struct books_call call = account_call(books, LEDGER_UPDATE_ACCOUNT, account);
    call.request.change.terms.state = state;
    books_begin(books, &call);
}

void books_seal_some_account(struct books *books) {
    const uint32_t account = draw(books, BOOKS_FIRST_IMPORTED, BOOKS_FIRST_GUEST);
    struct books_call call = account_call(books, LEDGER_UPDATE_ACCOUNT, account);
    call.request.change.seals = call.request.change.forced = true;
    books_begin(books, &call);
}

static void change_terms(struct books *books) {
    const uint32_t account = draw(books, BOOKS_FIRST_CUSTOMER, BOOKS_FIRST_IMPORTED);
    struct books_call call = account_call(books, LEDGER_UPDATE_ACCOUNT, account);
    struct ledger_change *change = &call.request.change;
    if (chance(books, 600)) change->terms.state = chance(books, 300) ? LEDGER_FROZEN : LEDGER_OPEN;
    change->sets_floor = chance(books, 250);
    change->sets_ceiling = chance(books, 500);
    if (change->sets_floor)
        change->terms.floor =
            (struct ledger_bound){true, UNIT - (txn_amount)draw(books, 0, 5) * UNIT};
    if (change->sets_ceiling && chance(books, 500))
        change->terms.ceiling = (struct ledger_bound){true, (txn_amount)draw(books, 4, 20) * UNIT};
    books_begin(books, &call);
}

static void redact(struct books *books) {
    struct books_call call = account_call(books, LEDGER_REDACT, some_account(books));
    call.request.limit = draw(books, 20, 200);
    books_begin(books, &call);
}

/* ---- contents ---- */

static struct books_content *content_new(struct books *books, enum ledger_kind kind) {
    struct books_content *content = arena_alloc(&books->arena, sizeof(*content));
    const uint32_t number = books->content_count++;
    *content = (struct books_content){.number = number,
                                      .id = number,
                                      .of = BOOKS_NONE,
                                      .order = BOOKS_NONE,
                                      .transfer.kind = kind,
                                      .asked_ts = books_newest_ts(books),
                                      .asked_ms = sim_wall_ms(books->sim)};
    return books->contents[number] = content;
}

static void move(struct books_content *content, uint32_t from, uint32_t to, txn_amount amount) {
    content->legs.named |= 1U << from | 1U << to;
    content->legs.amounts[from] -= amount;
    content->legs.amounts[to] += amount;
}

static void add_order(struct books *books, struct books_content *content) {
    struct txn_op *insert = arena_alloc(&books->arena, sizeof(*insert));
    struct txn_guard *guard = arena_alloc(&books->arena, sizeof(*guard));
    content->order = content->number / CONTENTS_PER_ORDER;
    const struct slice key = books_numbered(&books->arena, BOOKS_ORDER_PREFIX, content->order);
    *insert = (struct txn_op){.kind = TXN_OP_INSERT, .key = key};
    *guard = (struct txn_guard){.kind = TXN_GUARD_ABSENT, .key = key};
    content->transfer.op_count = 1;
    content->transfer.ops = insert;
    content->transfer.guard_count = chance(books, 500);
    content->transfer.guards = guard;
}

/* Fills in the rest of its transfer. */
static void spell_out(struct books *books, struct books_content *content) {
    struct ledger_transfer *transfer = &content->transfer;
    struct ledger_leg *legs = ARENA_NEW_ARRAY(&books->arena, struct ledger_leg, BOOKS_LEGS_MAX);
    const uint32_t first = draw(books, 0, BOOKS_ACCOUNTS);
    transfer->id = id_text(&books->arena, content->id);
    transfer->data = books_numbered(&books->arena, "", content->number);
    if (content->of != BOOKS_NONE) transfer->of = id_text(&books->arena, content->of);
    transfer->legs = legs;
    for (uint32_t i = 0; i < BOOKS_ACCOUNTS; i++) {
        const uint32_t account = (first + i) % BOOKS_ACCOUNTS;
        if (!books_name(&content->legs, account)) continue;
        ASSERT_CMP(transfer->leg_count, <, BOOKS_LEGS_MAX);
        const enum ledger_choice choice = content->choices[account];
        const bool has_amount = choice == LEDGER_CHOICE_FIXED || choice == LEDGER_CHOICE_UP_TO;
        legs[transfer->leg_count++] =
            (struct ledger_leg){books->names[account],
                                has_amount ? content->legs.amounts[account] : 0, .choice = choice};
    }
}

static void send_transfer(struct books *books, struct books_content *content) {
    if (content->transfer.kind != LEDGER_PENDING && chance(books, 120))
        content->transfer.forced = true;
    if (chance(books, 150)) add_order(books, content);
    spell_out(books, content);
    const struct books_call call = {.subject = content->id,
                                    .contents = {content},
                                    .request = {.op = LEDGER_MAKE_TRANSFER,
                                                .transfer_count = 1,
                                                .transfers = &content->transfer}};
    books_begin(books, &call);
    if (chance(books, 150)) books_begin(books, &call);
}

static void choose_legs(struct books *books, struct books_content *content) {
    const uint32_t payer = chance(books, 400) ? BOOKS_WORLD : some_customer(books);
    const txn_amount amount = (txn_amount)draw(books, 1, payer == BOOKS_WORLD ? 9 : 5) * UNIT;
    const uint32_t shape = draw(books, 0, 100);
    uint32_t payee = some_customer(books);
    if (payee == payer) payee = BOOKS_WORLD;
    if (shape < 2) { /* it does not balance */
        move(content, payer, BOOKS_DOLLARS, amount);
        return;
    }
    move(content, payer, payee, amount);
    if (shape < 12)
        move(content, BOOKS_DOLLAR_WORLD, BOOKS_DOLLARS, (shape % 2 ? amount : -amount) * DOLLAR);
    else if (shape < 40)
        move(content, payee, BOOKS_FEES, shape % 2 ? UNIT : 0);
}

static enum ledger_choice some_source(struct books *books) {
    return chance(books, 600) ? LEDGER_CHOICE_UP_TO : LEDGER_CHOICE_ALL;
}

static uint32_t customer_after(uint32_t account) {
    return account + 1 < BOOKS_FIRST_IMPORTED ? account + 1 : BOOKS_FIRST_CUSTOMER;
}

/* A purchase from two accounts, or a sweep of one or both. */
static void leave_choices(struct books *books, struct books_content *content) {
    const uint32_t cash = draw(books, BOOKS_FIRST_CUSTOMER, BOOKS_FIRST_IMPORTED);
    const uint32_t payee = customer_after(cash);
    const uint32_t promo = chance(books, 50) ? BOOKS_WORLD : customer_after(payee);
    const bool sweeps = chance(books, 400);
    content->has_choices = true;
    move(content, promo, payee, (txn_amount)draw(books, 1, 6) * UNIT);
    content->choices[promo] = some_source(books);
    if (sweeps) content->choices[payee] = LEDGER_CHOICE_REST;
    if (!sweeps || chance(books, 400)) {
        move(content, cash, payee, UNIT);
        content->choices[cash] =
            !sweeps && chance(books, 600) ? LEDGER_CHOICE_REST : some_source(books);
    }
    if (content->choices[cash] == LEDGER_CHOICE_REST) content->choices[promo] = LEDGER_CHOICE_UP_TO;
    if (chance(books, sweeps ? 500 : 150)) move(content, promo, BOOKS_FEES, UNIT);
    if (!chance(books, 100)) return;
    move(content, BOOKS_DOLLARS, BOOKS_DOLLAR_WORLD, UNIT * DOLLAR);
    content->choices[BOOKS_DOLLARS] = some_source(books);
    content->choices[BOOKS_DOLLAR_WORLD] = LEDGER_CHOICE_REST;
}

static struct books_content *payment_new(struct books *books, enum ledger_kind kind) {
    struct books_content *content = content_new(books, kind);
    if (chance(books, 300))
        leave_choices(books, content);
    else
        choose_legs(books, content);
    if (kind == LEDGER_PENDING && chance(books, 700))
        content->transfer.timeout_ms = draw(books, 1, 1000);
    return content;
}

/* Mostly a recent one of that kind, which is not known to be declined. */
static const struct books_content *some_content(struct books *books, enum ledger_kind kind) {
    uint32_t at = books->content_count - 1;
    if (chance(books, 100)) return books->contents[draw(books, 0, at + 1)];
    while (at > 0 &&
           (books->contents[at]->transfer.kind != kind || books->contents[at]->is_declined ||
            books_adjusts(books->contents[at]) || chance(books, 500)))
        at--;
    return books->contents[at];
}

/* Mostly one whose first deadline has passed lately, so that it has expired or is about to. */
static const struct books_content *some_overdue(struct books *books) {
    for (uint32_t at = books->content_count; at-- > 0;) {
        const struct books_content *content = books->contents[at];
        if (content->transfer.timeout_ms > 0 && !content->is_declined && !books_adjusts(content) &&
            content->asked_ms + content->transfer.timeout_ms <= sim_wall_ms(books->sim) &&
            chance(books, 400))
            return content;
    }
    return some_content(books, LEDGER_PENDING);
}

/* It names no legs, or some tenths of what was asked at first: perhaps more than there is. */
static struct books_content *sequel_new(struct books *books, enum ledger_kind kind,
                                        const struct books_content *named, txn_amount tenths) {
    struct books_content *content = content_new(books, kind);
    const struct books_content *first = named;
    content->of = named->id;
    while (first->of != BOOKS_NONE)
        first = books->contents[first->of];
    content->legs.named = tenths != 0 ? first->legs.named : 0;
    for (uint32_t account = 0; content->legs.named && account < BOOKS_ACCOUNTS; account++)
        content->legs.amounts[account] = first->legs.amounts[account] / UNIT * tenths;
    if (kind == LEDGER_POSTING && books_name(&content->legs, BOOKS_FEES)) {
        uint32_t payee = BOOKS_ACCOUNTS - 1;
        while (payee > BOOKS_FEES && content->legs.amounts[payee] <= 0)
            payee--;
        move(content, payee, BOOKS_FEES, 1);
    }
    return content;
}

static txn_amount some_tenths(struct books *books, uint32_t end) {
    return chance(books, 700) ? draw(books, 1, end) : 0;
}

static struct books_content *posting_new(struct books *books, const struct books_content *pending,
                                         bool keep_open) {
    const bool may_exceed = chance(books, 350);
    const uint32_t tenths_end = (keep_open ? 6 : 12) + (may_exceed ? 12 : 0);
    struct books_content *content =
        sequel_new(books, LEDGER_POSTING, pending, some_tenths(books, tenths_end));
    content->transfer.keep_open = keep_open;
    content->transfer.may_exceed = may_exceed;
    return content;
}

static void adjust(struct books *books, const struct books_content *pending) {
    const txn_amount tenths = some_tenths(books, 12);
    struct books_content *content =
        sequel_new(books, LEDGER_PENDING, pending, chance(books, 500) ? tenths : -tenths);
    if (tenths == 0 || chance(books, 300)) content->transfer.timeout_ms = draw(books, 1, 1500);
    send_transfer(books, content);
}

static void ask_about(struct books *books, enum ledger_op op, const struct books_content *content) {
    books_begin(books, &(struct books_call){.subject = content->id,
                                            .request = {.op = op, .id = content->transfer.id}});
}

/* ---- calls that write ---- */

static uint32_t some_account_of(struct books *books, const struct books_content *content) {
    const struct ledger_transfer *transfer = &content->transfer;
    if (transfer->leg_count == 0) return some_account(books);
    return books_account_of(books, transfer->legs[draw(books, 0, transfer->leg_count)].account);
}

/* A top-up races with most choices. */
static void pay(struct books *books) {
    struct books_content *content = payment_new(books, LEDGER_TRANSFER);
    send_transfer(books, content);
    const uint32_t topped = some_account_of(books, content);
    if (!content->has_choices || topped <= BOOKS_FEES) return;
    struct books_content *rival = content_new(books, LEDGER_TRANSFER);
    move(rival, BOOKS_WORLD, topped, (txn_amount)draw(books, 1, 6) * UNIT);
    send_transfer(books, rival);
}

static void authorize(struct books *books) {
    struct books_content *content = payment_new(books, LEDGER_PENDING);
    send_transfer(books, content);
    if (chance(books, 100)) ask_about(books, LEDGER_VOID_TRANSFER, content);
}

void books_leave_pending(struct books *books, uint64_t timeout_ms) {
    if (books->content_count == BOOKS_CONTENTS_MAX) return;
    struct books_content *content = content_new(books, LEDGER_PENDING);
    content->transfer.timeout_ms = timeout_ms;
    move(content, BOOKS_WORLD, BOOKS_FEES, UNIT);
    send_transfer(books, content);
}

static void end_pending(struct books *books) {
    const struct books_content *pending = some_content(books, LEDGER_PENDING);
    for (uint32_t rivals = draw(books, 1, 3); rivals > 0; rivals--) {
        if (chance(books, 700))
            send_transfer(books, posting_new(books, pending, false));
        else
            ask_about(books, LEDGER_VOID_TRANSFER, pending);
    }
}

static void change_pending(struct books *books) {
    const struct books_content *pending = books->authorized;
    if (!pending || chance(books, 300)) pending = some_content(books, LEDGER_PENDING);
    for (uint32_t rivals = draw(books, 1, 3); rivals > 0; rivals--) {
        if (chance(books, 500))
            adjust(books, pending);
        else
            send_transfer(books, posting_new(books, pending, true));
    }
    if (chance(books, 200)) send_transfer(books, sequel_new(books, LEDGER_REVERSAL, pending, -1));
}

static void race_expiry(struct books *books) {
    const struct books_content *pending = some_overdue(books);
    if (chance(books, 400)) {
        adjust(books, pending);
        return;
    }
    for (uint32_t rivals = draw(books, 1, 3); rivals > 0; rivals--) {
        struct books_content *content = posting_new(books, pending, chance(books, 200));
        content->transfer.forced = true;
        send_transfer(books, content);
    }
}

static void reverse(struct books *books) {
    const enum ledger_kind kind =
        chance(books, 700) ? LEDGER_TRANSFER : (enum ledger_kind)draw(books, 1, 4);
    const struct books_content *original = some_content(books, kind);
    for (uint32_t rivals = draw(books, 1, 3); rivals > 0; rivals--)
        send_transfer(books, sequel_new(books, LEDGER_REVERSAL, original, -some_tenths(books, 12)));
}

static void reuse_id(struct books *books) {
    const uint32_t id = some_content(books, (enum ledger_kind)draw(books, 0, 4))->id;
    struct books_content *content = payment_new(books, LEDGER_TRANSFER);
    content->id = id;
    send_transfer(books, content);
}

static void repeat(struct books *books) {
    const uint32_t count = (uint32_t)books->call_count;
    const struct books_call *call = books->calls[draw(books, draw(books, 0, count), count)];
    if (books_call_writes(call)) books_begin(books, call);
}

/* A guest pays and is paid one unit at a time, so it often has nothing when it is to close. */
static void serve_guest(struct books *books) {
    struct books_content *content =
        content_new(books, chance(books, 300) ? LEDGER_PENDING : LEDGER_TRANSFER);
    const uint32_t guest = books->guest - (books->guest > BOOKS_FIRST_GUEST && chance(books, 150));
    if (content->transfer.kind == LEDGER_PENDING) content->transfer.timeout_ms = 100;
    if (chance(books, 400)) open_account(books, guest);
    move(content, BOOKS_WORLD, guest, chance(books, 400) ? UNIT : -UNIT);
    send_transfer(books, content);
    if (chance(books, 500)) set_state(books, guest, LEDGER_CLOSED);
}

/* The dates of one call ascend. Calls may overtake each other, and a seal. */
static void import(struct books *books) {
    struct books_call call = {.subject = books->content_count,
                              .request = {.op = LEDGER_IMPORT,
                                          .transfer_count = draw(books, 1, BOOKS_IMPORTS_MAX + 1),
                                          .dry_run = chance(books, 100)}};
    struct ledger_transfer *transfers =
        ARENA_NEW_ARRAY(&books->arena, struct ledger_transfer, BOOKS_IMPORTS_MAX);
    if (chance(books, 100)) books->import_ms -= 3;
    for (uint32_t i = 0; i < call.request.transfer_count; i++) {
        struct books_content *content = content_new(books, LEDGER_TRANSFER);
        const uint32_t from = draw(books, BOOKS_FIRST_IMPORTED, BOOKS_FIRST_GUEST);
        move(content, from, from + 1 < BOOKS_FIRST_GUEST ? from + 1 : BOOKS_FIRST_IMPORTED,
             (txn_amount)draw(books, 1, 6) * UNIT);
        books->import_ms += draw(books, 0, 3);
        content->transfer.time_ms = books->import_ms;
        spell_out(books, content);
        call.contents[i] = content;
        transfers[i] = content->transfer;
    }
    call.request.transfers = transfers;
    books_begin(books, &call);
    if (chance(books, 200)) books_begin(books, &call);
    if (chance(books, 150)) books_seal_some_account(books);
    if (chance(books, 50))
        set_state(books, draw(books, BOOKS_FIRST_IMPORTED, BOOKS_FIRST_GUEST), LEDGER_FROZEN);
}

/* ---- calls that read ---- */

static uint64_t some_moment(struct books *books) {
    const uint64_t age = (uint64_t)draw(books, 0, 2) * draw(books, 0, 2000) << MVCC_TS_COUNTER_BITS;
    if (chance(books, 100)) return (books->import_ms - draw(books, 0, 4)) << MVCC_TS_COUNTER_BITS;
    if (books->moved_ts > 0 && chance(books, 200)) return books->moved_ts - age;
    return books->told_version == 0 || chance(books, 400) ? 0 : books->told_version - age;
}

static void choose_period(struct books *books, struct ledger_request *request) {
    request->after = some_moment(books);
    request->until = some_moment(books);
    if (request->until > 0 && request->after > request->until) request->after = 0;
    request->with_pending = chance(books, 500);
}

static void read_statement(struct books *books) {
    struct books_call call = account_call(books, LEDGER_STATEMENT, some_account(books));
    struct ledger_request *request = &call.request;
    choose_period(books, request);
    request->newest_first = chance(books, 500);
    request->with_transfers = chance(books, 500);
    request->limit = draw(books, 3, 30);
    books_begin(books, &call);
}

/* Whole ids of accounts, or prefixes of them. One may come twice. */
static void add_names(struct books *books, struct ledger_request *request) {
    struct slice *names = ARENA_NEW_ARRAY(&books->arena, struct slice, BOOKS_NAMES_MAX);
    request->names = names;
    request->name_count = draw(books, 1, BOOKS_NAMES_MAX + 1);
    for (uint32_t i = 0; i < request->name_count; i++) {
        names[i] = books->names[some_account(books)];
        names[i].len -= chance(books, 300);
    }
}

static void list_accounts(struct books *books) {
    struct books_call call = {.request = {LEDGER_LIST_ACCOUNTS, .until = some_moment(books)}};
    if (chance(books, 300)) {
        add_names(books, &call.request);
    } else {
        call.request.limit = draw(books, 2, 12);
        if (chance(books, 300))
            call.request.id = slice_make(books->names[some_account(books)].data, 2);
    }
    books_begin(books, &call);
}

static void read_trial_balance(struct books *books) {
    struct books_call call = {.request = {LEDGER_TRIAL_BALANCE, .until = some_moment(books)}};
    if (chance(books, 700)) call.request.limit = draw(books, 3, 12);
    if (chance(books, 700)) add_names(books, &call.request);
    books_begin(books, &call);
}

static void list_transfers(struct books *books) {
    struct books_call call = {.request = {LEDGER_LIST_TRANSFERS, .limit = draw(books, 5, 60)}};
    choose_period(books, &call.request);
    books_begin(books, &call);
}

static void list_pending(struct books *books) {
    const uint32_t account = some_account_of(books, some_content(books, LEDGER_PENDING));
    struct books_call call = account_call(books, LEDGER_LIST_PENDING, account);
    call.request.until = some_moment(books);
    call.request.limit = draw(books, 0, 4);
    books_begin(books, &call);
}

static void look_up(struct books *books) {
    if (chance(books, 600)) {
        ask_about(books, LEDGER_GET_TRANSFER,
                  some_content(books, (enum ledger_kind)draw(books, 0, 3)));
        return;
    }
    struct books_call call = account_call(books, LEDGER_GET_ACCOUNT, some_account(books));
    call.request.until = some_moment(books);
    books_begin(books, &call);
}

void books_ask_something(struct books *books) {
    static const struct {
        void (*ask)(struct books *books);
        uint32_t percent;
    } kinds[] = {{pay, 20},           {authorize, 11},    {change_pending, 8},
                 {race_expiry, 4},    {end_pending, 7},   {reverse, 7},
                 {reuse_id, 2},       {repeat, 5},        {change_terms, 8},
                 {serve_guest, 6},    {import, 3},        {look_up, 6},
                 {read_statement, 4}, {list_accounts, 2}, {read_trial_balance, 2},
                 {list_transfers, 2}, {list_pending, 2},  {redact, 1}};
    if (books->content_count + BOOKS_IMPORTS_MAX > BOOKS_CONTENTS_MAX) return;
    size_t kind = 0;
    for (uint32_t rest = books->content_count > 0 ? draw(books, 0, 100) : 0;
         rest >= kinds[kind].percent; kind++)
        rest -= kinds[kind].percent;
    kinds[kind].ask(books);
}
