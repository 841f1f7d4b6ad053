/* The options of `flotilla import`, and how they have its input read. */
#ifndef FLOTILLA_CMD_KV_IMPORT_OPTIONS_H
#define FLOTILLA_CMD_KV_IMPORT_OPTIONS_H

#include "cmd/kv/import_etcd.h"
#include "cmd/rows/row_reader.h"

struct import_options {
    struct kv_options kv;
    uint64_t from_line, stripes, stripe_bytes;
    char *format, *encoding, *delimiter, *key_column, *value_column, *key_file, *prefix;
    char *columns, *quoting;
    bool header, accept_damage, whole_rows, overwrite, make_permanent;
    struct import_etcd_options etcd;
    uint32_t given; /* a bit for each of special_options */
    bool has_encoding_flag, has_key_flag;
};

enum import_input {
    IMPORT_INPUT_ROWS = 1,
    IMPORT_INPUT_DOCUMENTS = 2,
    IMPORT_INPUT_TABLE = 4,
    IMPORT_INPUT_ETCD = 8,
    IMPORT_INPUT_ETCD_LOGIN = 16
};

extern const struct config_table import_table;

/* Names the flags that have no effect on this input, which is a set of enum import_input. */
void import_warn_of_unused(const struct import_options *options, unsigned input);
/* What is wrong with the options, or NULL. The result borrows from them. */
const char *import_choose_reading(const struct import_options *options, const char *path,
                                  struct row_reader_options *ret_reading);

#endif
