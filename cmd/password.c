#include "cmd/password.h"

#include <fcntl.h>
#include <openssl/evp.h>
#include <unistd.h>

#include "rpc/security/password.h"

/* Without one, OpenSSL would take what is meant for the command from standard input. */
static bool has_terminal(void) {
    int fd = open("/dev/tty", O_RDONLY | O_CLOEXEC);
    return fd >= 0 && close(fd) == 0;
}

enum status password_read(const char *file, const char *option, const char *prompt,
                          struct buf *error, struct secret *ret_password) {
    struct secret password = {0};
    if (file[0]) {
        enum status status = secret_read_file(file, error, &password);
        if (status) return status;
    } else {
        password = secret_make(PASSWORD_BYTES_MAX);
        if (!has_terminal() ||
            EVP_read_pw_string((char *)password.data, PASSWORD_BYTES_MAX, prompt, 0) != 0) {
            buf_printf(error, "no password was typed at a terminal: give %s FILE", option);
            secret_done(&password);
            return STATUS_INVALID;
        }
    }
    password.len = strcspn((const char *)password.data, "\r\n");
    password.data[password.len] = 0;
    *ret_password = password;
    return STATUS_OK;
}
