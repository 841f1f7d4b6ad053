#include "rpc/http/hosts.h"

#include <arpa/inet.h>
#include <strings.h>

#include "base/address.h"

/* Without its port and brackets. */
struct host_name {
    char text[ADDRESS_BYTES_MAX + 1]; /* empty: it is no host */
};

static struct host_name name_of(struct slice host) {
    struct host_name name = {0};
    struct address address;
    struct buf with_port = buf_from_slice(host);
    buf_printf(&with_port, ":80");
    if (!address_parse(host, ADDRESS_TO_LISTEN, &address) ||
        !address_parse(slice_from_buf(&with_port), ADDRESS_TO_LISTEN, &address)) {
        if (address.host.data[address.host.len - 1] == '.') address.host.len--;
        memcpy(name.text, address.host.data, address.host.len);
    }
    buf_done(&with_port);
    return name;
}

bool http_host_is_listed(struct slice host, struct slice list) {
    const struct host_name name = name_of(host);
    for (struct slice rest = list; name.text[0] && rest.len > 0;) {
        const struct host_name listed = name_of(slice_next_item(&rest));
        if (strcasecmp(name.text, listed.text) == 0) return true;
    }
    return false;
}

bool http_host_is_fixed(struct slice host) {
    const struct host_name name = name_of(host);
    struct in6_addr number;
    return strcasecmp(name.text, "localhost") == 0 || inet_pton(AF_INET, name.text, &number) == 1 ||
           inet_pton(AF_INET6, name.text, &number) == 1;
}

struct slice http_hosts_first_invalid(const char *list) {
    for (struct slice rest = slice_from_text(list); rest.len > 0;) {
        const struct slice item = slice_next_item(&rest);
        const struct host_name name = name_of(item);
        if (item.len > 0 && (!name.text[0] || strchr(name.text, '*'))) return item;
    }
    return SLICE_EMPTY;
}
