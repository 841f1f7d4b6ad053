#include <arpa/inet.h>
#include <stdio.h>

#include "base/address.h"
#include "server/startup.h"

bool advertise_is_wildcard(const char *address) {
    char host[INET6_ADDRSTRLEN + 1];
    struct address parsed;
    if (address_parse(slice_from_text(address), ADDRESS_TO_LISTEN, &parsed)) return false;
    if (parsed.host.len >= sizeof(host)) return false;
    snprintf(host, sizeof(host), "%.*s", (int)parsed.host.len, (const char *)parsed.host.data);
    struct in_addr four;
    struct in6_addr six;
    if (inet_pton(AF_INET, host, &four) == 1) return four.s_addr == INADDR_ANY;
    return inet_pton(AF_INET6, host, &six) == 1 && IN6_IS_ADDR_UNSPECIFIED(&six);
}

enum status advertise_check(const char *listen, const char *advertise, const char *who,
                            struct buf *error) {
    bool given = advertise[0] != 0;
    const char *told = given ? advertise : listen;
    if (!advertise_is_wildcard(told)) return STATUS_OK;
    buf_printf(error,
               "%s %s: other servers would be given this address and cannot reach %s there; %s "
               "--advertise HOST:PORT, with an address that they can reach",
               given ? "--advertise" : "--listen", told, who, given ? "give" : "add");
    return STATUS_INVALID;
}

enum status advertise_check_client(const char *advertise, bool serves_clients, struct buf *error) {
    if (advertise[0] == 0) return STATUS_OK;
    if (!serves_clients) {
        buf_printf(error,
                   "--advertise-client invites clients that --no-serve-clients would refuse; "
                   "leave out one of the two");
        return STATUS_INVALID;
    }
    if (!advertise_is_wildcard(advertise)) return STATUS_OK;
    buf_printf(error,
               "--advertise-client %s: clients cannot reach this node at a wildcard; give an "
               "address that they can reach",
               advertise);
    return STATUS_INVALID;
}
