#include "cmd/rows/decrypt.h"

#include <errno.h>
#include <sys/mman.h>
#include <unistd.h>

#include "cmd/backup/job.h"
#include "layers/backup/archive/sealed_file.h"

static const char *describe(enum status status) {
    if (status == STATUS_INVALID) return "is not encrypted; leave out --key-file for this file";
    if (status == STATUS_CORRUPTION) return "is cut off or damaged; use another copy of it";
    return "cannot be decrypted: --key-file has the wrong key, or the file was altered; each file "
           "needs the key that wrote it";
}

static int read_text(struct kv_session *session, const struct encrypted_input *input,
                     const struct backup_key *key, struct buf *error, struct buf *text) {
    struct buf sealed = {0};
    int exit_code = CMD_FAILED;
    if (kv_read_up_to(session, input->fd, BACKUP_BLOCK_CONTENTS_BYTES_MAX, &sealed)) {
        const enum status status = backup_sealed_file_open(key, slice_from_buf(&sealed), text);
        if (status == STATUS_OK)
            exit_code = CMD_OK;
        else
            buf_printf(error, "%s %s", input->name, describe(status));
    } else if (errno == EINTR) {
        buf_printf(error, "interrupted");
        exit_code = CMD_UNAVAILABLE;
    } else {
        buf_printf(error, "%s cannot be read: %s", input->name, strerror(errno));
    }
    buf_done(&sealed);
    return exit_code;
}

static int keep_in_memory(struct slice text, struct buf *error, int *ret_fd) {
    const int fd = memfd_create("flotilla-import", MFD_CLOEXEC);
    if (fd >= 0 && pwrite(fd, text.data, text.len, 0) == (ssize_t)text.len) {
        *ret_fd = fd;
        return CMD_OK;
    }
    buf_printf(error, "cannot keep %zu decrypted bytes in memory; check the limits of the process",
               text.len);
    if (fd >= 0) (void)close(fd); /* nobody needs it */
    return CMD_FAILED;
}

int decrypt_input(struct kv_session *session, const struct encrypted_input *input, int *ret_fd) {
    struct backup_key key;
    struct buf text = {0}, error = {0};
    int exit_code = CMD_USAGE;
    if (!input->key_file[0])
        buf_printf(&error, "--key-file is empty; give it a value, or leave it out");
    else if (job_read_key(input->key_file, &kv_session_options(session)->common, &error, &key))
        exit_code = read_text(session, input, &key, &error, &text);
    if (exit_code == CMD_OK) exit_code = keep_in_memory(slice_from_buf(&text), &error, ret_fd);
    if (exit_code != CMD_OK) common_complain("import", &error);
    explicit_bzero(&key, sizeof(key));
    buf_done(&text);
    buf_done(&error);
    return exit_code;
}
