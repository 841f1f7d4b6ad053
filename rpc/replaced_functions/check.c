#include "rpc/replaced_functions/replaced.h"

#include <dlfcn.h>

static const char *const names[] = {"accept4", "recvmsg", "SSL_read", "d2i_X509"};

enum status rpc_replaced_check(struct buf *error) {
    Dl_info program = {0};
    bool known = dladdr((const void *)names, &program) != 0;
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        Dl_info found = {0};
        /* The dynamic linker binds the libraries' calls by this same search. */
        const void *function = dlsym(RTLD_DEFAULT, names[i]);
        bool is_found = function && dladdr(function, &found) != 0;
        if (known && is_found && found.dli_fbase == program.dli_fbase) continue;
        buf_printf(error,
                   "this program's own %s is not in effect (libraries would call that of %s), so "
                   "its ports would be unguarded; link it dynamically, and without options that "
                   "hide symbols",
                   names[i], is_found ? found.dli_fname : "an unknown library");
        return STATUS_UNSUPPORTED;
    }
    return STATUS_OK;
}
