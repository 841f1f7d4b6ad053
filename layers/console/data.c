#include "layers/console/data.h"

#include "layers/console/views.h"

#define PAGE_DEFAULT 50U
#define PERIOD_S_MAX 1000000000U

struct texts {
    struct buf key, prefix, ledger, id, cursor, prefixes;
};

static struct slice read_bytes(struct console_parameters *parameters, const char *name,
                               struct buf *bytes) {
    console_key(parameters, name, bytes);
    return slice_from_buf(bytes);
}

/* It becomes a string of a request, where a zero byte would end it early. */
static struct slice read_text(struct console_parameters *parameters, const char *name,
                              struct buf *bytes) {
    const struct slice text = read_bytes(parameters, name, bytes);
    if (!json_is_text(text) && parameters->error.len == 0)
        buf_printf(&parameters->error, "%s: give UTF-8 text without a zero byte", name);
    return text;
}

static uint32_t read_number(struct console_parameters *parameters, const char *name,
                            struct console_bounds bounds) {
    return (uint32_t)console_number(parameters, name, bounds);
}

static struct console_reading_parameters read_parameters(struct console_parameters *parameters,
                                                         struct texts *texts) {
    static const char *const truths[] = {"false", "true", NULL};
    const struct console_bounds any = {0, UINT32_MAX, 0};
    const struct console_bounds page = {1, CONSOLE_READING_PAGE_MAX, PAGE_DEFAULT};
    const struct console_bounds version = {0, UINT64_MAX - 1, 0};
    struct console_reading_parameters read;
    read.key = read_bytes(parameters, "key", &texts->key);
    read.prefix = read_bytes(parameters, "prefix", &texts->prefix);
    read.is_of_tuple = console_choice(parameters, "tuple", truths) == 1;
    read.ledger = read_text(parameters, "ledger", &texts->ledger);
    read.id = read_text(parameters, "id", &texts->id);
    read.cursor = read_bytes(parameters, "cursor", &texts->cursor);
    read.prefixes = read_text(parameters, "prefixes", &texts->prefixes);
    read.at = console_number(parameters, "at", version);
    read.after = console_number(parameters, "after", version);
    read.until = console_number(parameters, "until", version);
    read.offset = read_number(parameters, "offset", any);
    read.limit = read_number(parameters, "limit", page);
    read.seconds = read_number(parameters, "seconds", (struct console_bounds){0, PERIOD_S_MAX, 0});
    return read;
}

static void ask(void *ctx, const struct rpc_console_query *query, rpc_console_answer_fn *done,
                void *done_ctx) {
    const struct console_view *view = console_view_of(query);
    struct console_parameters parameters = {.query = query};
    struct texts texts = {0};
    const struct console_reading_parameters read = read_parameters(&parameters, &texts);
    if (!view || !view->read)
        done(done_ctx,
             &(struct rpc_status){RPC_UNIMPLEMENTED, SLICE_LITERAL("unknown view or parameter")},
             SLICE_EMPTY);
    else if (parameters.error.len > 0)
        done(done_ctx,
             &(struct rpc_status){RPC_INVALID_ARGUMENT, slice_from_buf(&parameters.error)},
             SLICE_EMPTY);
    else
        console_reading_begin(view->read, query, &read, done, done_ctx);
    buf_done(&texts.key);
    buf_done(&texts.prefix);
    buf_done(&texts.ledger);
    buf_done(&texts.id);
    buf_done(&texts.cursor);
    buf_done(&texts.prefixes);
    buf_done(&parameters.error);
}

void console_data_serve(struct rpc_server *server) {
    static struct rpc_console_service service = {.ask = ask};
    rpc_console_serve_data(server, &service);
}
