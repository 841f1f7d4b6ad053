#include "base/memory.h"
#include "clients/c/retry.h"
#include "cmd/cli/cli.h"
#include "cmd/shell/shell.h"
#include "program/security_options.h"

struct candidates {
    struct shell_completion *completion;
    struct slice partial; /* the word so far */
    char quote;           /* that is open in it */
    struct buf shared;    /* the longest prefix of all that were offered, behind `partial` */
};

static size_t shared_len(struct slice a, struct slice b) {
    size_t len = 0;
    while (len < a.len && len < b.len && a.data[len] == b.data[len])
        len++;
    while (len > 0 && len < a.len && (a.data[len] & 0xc0) == 0x80) /* inside of a character */
        len--;
    return len;
}

static void add(struct candidates *candidates, struct slice word) {
    struct shell_completion *completion = candidates->completion;
    struct slice partial = candidates->partial;
    if (!slice_has_prefix(word, partial) || memchr(word.data, 0, word.len)) return;
    struct slice rest = slice_make(word.data + partial.len, word.len - partial.len);
    if (completion->count == 0) buf_assign(&candidates->shared, rest);
    candidates->shared.len = shared_len(slice_from_buf(&candidates->shared), rest);
    struct buf typed = {0};
    shell_words_append_typed(&typed, rest, candidates->quote);
    if (candidates->quote) buf_append_byte(&typed, (uint8_t)candidates->quote);
    buf_append_byte(&typed, 0);
    completion->each = memory_realloc(completion->each, (completion->count + 1) * sizeof(typed));
    completion->each[completion->count++] = typed;
}

static void offer(void *ctx, const char *word, const char *help) {
    add(ctx, slice_from_text(word));
}

/* ---- keys ---- */

struct key_search {
    struct candidates *candidates;
    bool more;
};

static void keys_came(void *ctx, const struct router_reply *reply) {
    struct key_search *search = ctx;
    if (reply->code != ROUTER_OK) return; /* the command that is being typed will say why */
    search->more = reply->more;
    for (uint32_t i = 0; i < reply->row_count; i++)
        add(search->candidates, reply->rows[i].key);
}

/* The first keys, and the last one if there are more: what those share, all share. */
static void search_keys(struct candidates *candidates, struct library_client *client) {
    struct key_search search = {.candidates = candidates};
    struct buf end = {0};
    if (!buf_assign_prefix_end(&end, candidates->partial)) buf_clear(&end);
    struct router_request request = {.op = ROUTER_SCAN,
                                     .per_range = true,
                                     .start = candidates->partial,
                                     .end = slice_from_buf(&end),
                                     .keys_only = true,
                                     .row_limit = SHELL_COMPLETE_KEYS_MAX - 1};
    library_read(client, &request, SHELL_COMPLETE_TIMEOUT_US, keys_came, &search);
    if (search.more) {
        size_t count = candidates->completion->count;
        request.reverse = true;
        request.row_limit = 1;
        library_read(client, &request, SHELL_COMPLETE_TIMEOUT_US, keys_came, &search);
        if (candidates->completion->count == count) buf_clear(&candidates->shared);
    }
    buf_done(&end);
}

static void add_keys(struct candidates *candidates, const char *router) {
    const struct library_route_config config = {.addresses = router, .fail_fast = true};
    struct rpc_loop *loop = security_loop_new();
    struct library_client *client = NULL;
    struct buf error = {0};
    if (library_client_new(loop, &config, &error, &client) == STATUS_OK)
        search_keys(candidates, client);
    library_client_free(client);
    rpc_loop_free(loop);
    buf_done(&error);
}

/* ---- a line ---- */

static bool encodes_keys(const struct shell_words *words) {
    for (size_t i = 0; i < words->count; i++)
        if (strcmp(words->words[i], "--hex") == 0 || strcmp(words->words[i], "--tuple") == 0 ||
            strcmp(words->words[i], "--escaped") == 0)
            return true;
    return false;
}

static void complete_words(const struct command *root, const struct shell_words *words,
                           const char *router, struct shell_completion *completion) {
    const char *partial = words->in_word ? words->words[words->count - 1] : "";
    struct candidates candidates = {
        .completion = completion, .partial = slice_from_text(partial), .quote = words->open_quote};
    struct complete_request request = {.root = root,
                                       .words = words->words,
                                       .word_count = words->count - words->in_word,
                                       .partial = partial,
                                       .offer = offer,
                                       .ctx = &candidates};
    if (request.word_count == 0) offer(&candidates, "exit", "");
    enum complete_kind kind = complete(&request);
    if (kind == COMPLETE_KEYS && router && !encodes_keys(words)) add_keys(&candidates, router);
    completion->wants_file = kind == COMPLETE_FILES || kind == COMPLETE_DIRECTORIES;
    shell_words_append_typed(&completion->shared, slice_from_buf(&candidates.shared),
                             candidates.quote);
    buf_done(&candidates.shared);
}

void shell_complete(const struct command *root, struct slice line, const char *router,
                    struct shell_completion *completion) {
    struct shell_words words = {0};
    struct buf error = {0}; /* it is told when the line is entered */
    if (shell_words_split(line, &words, &error) == STATUS_OK)
        complete_words(root, &words, router, completion);
    buf_append_byte(&completion->shared, 0);
    shell_words_done(&words);
    buf_done(&error);
}

void shell_completion_done(struct shell_completion *completion) {
    for (size_t i = 0; i < completion->count; i++)
        buf_done(&completion->each[i]);
    memory_free(completion->each);
    buf_done(&completion->shared);
}
