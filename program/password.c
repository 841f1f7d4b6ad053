#include "program/password.h"

#include <fcntl.h>
#include <openssl/evp.h>
#include <unistd.h>

#include "base/text/byte_order_mark.h"
#include "rpc/security/login/password.h"

/* Without one, OpenSSL would take what is meant for the command from standard input. */
static bool has_terminal(void) {
    int fd = open("/dev/tty", O_RDONLY | O_CLOEXEC);
    return fd >= 0 && close(fd) == 0;
}

enum status password_read(const char *file, const char *option, const char *prompt,
                          struct buf *error, struct secret *ret_password, bool *ret_had_mark) {
    struct secret password = {0};
    if (file[0]) {
        enum status status = secret_read_file(file, error, &password);
        if (status) return status;
    } else {
        password = secret_make(PASSWORD_BYTES_MAX);
        if (!has_terminal() ||
            EVP_read_pw_string((char *)password.data, PASSWORD_BYTES_MAX, prompt, 0) != 0) {
            buf_printf(error, "cannot ask for the password at a terminal: use %s FILE", option);
            secret_done(&password);
            return STATUS_INVALID;
        }
    }
    struct slice line = slice_make(password.data, strcspn((const char *)password.data, "\r\n"));
    *ret_password = secret_from_slice(line_without_mark(line));
    if (ret_had_mark) *ret_had_mark = ret_password->len < line.len;
    secret_done(&password);
    return STATUS_OK;
}

void password_restore_mark(struct secret *password) {
    const struct slice mark = SLICE_LITERAL("\xef\xbb\xbf");
    struct secret marked = secret_make(mark.len + password->len);
    memcpy(marked.data, mark.data, mark.len);
    memcpy(marked.data + mark.len, password->data, password->len);
    secret_done(password);
    *password = marked;
}
