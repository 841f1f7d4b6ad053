#include "cmd/ledger/scales.h"

#include "base/containers/hashmap.h"
#include "base/memory.h"
#include "cmd/ledger/decimal.h"

#define ACCOUNTS_KEPT_MAX 100000U /* from one page to the next */

struct scale {
    struct bytesmap_node node; /* first; its key is the account's id */
    uint8_t decimals;
};

struct ledger_scales {
    struct ledger_session session; /* its arena has the scales */
    struct bytesmap by_account;
    uint32_t unread_count;
    struct slice unread[LEDGER_PAGE_MAX];
};

struct ledger_scales *ledger_scales_new(const struct ledger_session *session) {
    struct ledger_scales *scales = MEMORY_NEW(struct ledger_scales);
    scales->session = *session;
    scales->session.client = ledger_client_new(kv_loop(session->kv), session->options->router);
    arena_init(&scales->session.arena, 0);
    return scales;
}

void ledger_scales_free(struct ledger_scales *scales) {
    if (!scales) return;
    ledger_client_free(scales->session.client);
    arena_done(&scales->session.arena);
    bytesmap_done(&scales->by_account);
    memory_free(scales);
}

static struct scale *find(const struct ledger_scales *scales, struct slice account) {
    return (struct scale *)bytesmap_get(&scales->by_account, account);
}

static int read_accounts(struct ledger_scales *scales) {
    const struct ledger_request request = {
        .op = LEDGER_LIST_ACCOUNTS, .name_count = scales->unread_count, .names = scales->unread};
    if (request.name_count == 0) return CMD_OK;
    const struct ledger_reply *reply = ledger_ask(&scales->session, request);
    scales->unread_count = 0;
    if (reply->result != LEDGER_DONE) return ledger_complain(&scales->session, reply);
    for (uint32_t i = 0; i < reply->account_count; i++) {
        struct scale *scale = find(scales, reply->accounts[i].id);
        if (scale) scale->decimals = reply->accounts[i].terms.decimals;
    }
    if (reply->account_count == request.name_count) return CMD_OK;
    common_complain_text(scales->session.command, "a transfer names an account that does not "
                                                  "exist; run `flotilla ledger check`");
    return CMD_FAILED;
}

static int note_accounts(struct ledger_scales *scales, const struct ledger_record *record) {
    struct arena *arena = &scales->session.arena;
    int exit_code = CMD_OK;
    for (uint32_t i = 0; exit_code == CMD_OK && i < record->leg_count; i++) {
        if (find(scales, record->legs[i].account)) continue;
        const struct slice account = arena_copy(arena, record->legs[i].account);
        struct scale *scale = arena_alloc(arena, sizeof(*scale));
        *scale = (struct scale){0};
        bytesmap_put(&scales->by_account, &scale->node, account);
        scales->unread[scales->unread_count++] = account;
        if (scales->unread_count == LEDGER_PAGE_MAX) exit_code = read_accounts(scales);
    }
    return exit_code;
}

int ledger_scales_learn(struct ledger_scales *scales, const struct ledger_reply *page) {
    int exit_code = CMD_OK;
    if (scales->by_account.count > ACCOUNTS_KEPT_MAX) {
        bytesmap_clear(&scales->by_account);
        arena_reset(&scales->session.arena);
    }
    for (uint32_t i = 0; exit_code == CMD_OK && i < page->transfer_count; i++)
        exit_code = note_accounts(scales, &page->transfers[i].record);
    for (uint32_t i = 0; exit_code == CMD_OK && i < page->entry_count; i++)
        if (page->entries[i].record)
            exit_code = note_accounts(scales, &page->entries[i].record->record);
    return exit_code == CMD_OK ? read_accounts(scales) : exit_code;
}

void ledger_scales_append(const struct ledger_scales *scales, const struct ledger_leg *leg,
                          struct buf *out) {
    const struct scale *scale = find(scales, leg->account);
    ASSERT(scale);
    ledger_decimal_append(out, leg->amount, scale->decimals);
}
