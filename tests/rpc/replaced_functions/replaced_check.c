/* Linked twice: as the servers are, and with its symbols hidden. The argument says which. */
#include <stdio.h>
#include <string.h>

#include "rpc/grpc/server/server.h"
#include "rpc/replaced_functions/replaced.h"

/* A server brings the four functions along. */
__attribute__((used)) static void (*volatile const server)(struct rpc_server *) = rpc_server_free;

int main(int argument_count, char **arguments) {
    struct buf error = {0};
    bool hidden = argument_count > 1 && strcmp(arguments[1], "hidden") == 0;
    enum status status = rpc_replaced_check(&error);
    buf_append_byte(&error, 0);
    bool right = hidden ? status == STATUS_UNSUPPORTED &&
                              strstr((const char *)error.data, "is not in effect")
                        : status == STATUS_OK;
    printf("%s: %s\n", status_text(status), (const char *)error.data);
    buf_done(&error);
    return right ? 0 : 1;
}
