#include "rpc/grpc/resolver.h"

#include <stdlib.h>

#include "base/assert.h"

void rpc_resolver_use_system(void) {
    if (setenv("GRPC_DNS_RESOLVER", "native", 0) != 0) fatal("out of memory");
}
