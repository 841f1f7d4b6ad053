/* Opens an encrypted file of `ledger archive` for `flotilla import`. */
#ifndef FLOTILLA_CMD_ROWS_DECRYPT_H
#define FLOTILLA_CMD_ROWS_DECRYPT_H

#include "cmd/kv/kv.h"

struct encrypted_input {
    int fd;
    const char *name, *key_file;
};

/* Reads all of the input. The caller closes the new file, which is in memory, so that the plain
 * text reaches no disk. Returns the exit code, and has said why unless that is CMD_OK. */
int decrypt_input(struct kv_session *session, const struct encrypted_input *input, int *ret_fd);

#endif
