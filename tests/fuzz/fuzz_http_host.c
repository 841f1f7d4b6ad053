/* Any bytes as a Host header: one that passes for loopback is no name that somebody could own. */
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "rpc/http/hosts.h"
#include "rpc/security/tls/loopback.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    char *host = strndup(size ? (const char *)data : "", size);
    ASSERT(host);
    if (rpc_host_is_loopback(host) && host[0] != '[') {
        const char *rest =
            strncmp(host, "localhost", 9) == 0 ? host + 9 : host + strspn(host, "0123456789.");
        ASSERT(rest > host && (*rest == '\0' || *rest == ':'));
    }
    const struct slice header = slice_from_text(host);
    if (http_host_is_fixed(header) && host[0] != '[' && strncasecmp(host, "localhost", 9) != 0)
        ASSERT(strspn(host, "0123456789.") == strcspn(host, ":"));
    if (http_host_is_listed(header, SLICE_LITERAL(",db:1,"))) ASSERT(strcasestr(host, "db"));
    free(host);
    return 0;
}
