/* What the columns of a file mean, by their usual names or by those that the user gives. In a name,
 * the case, blanks, punctuation and a remark in brackets do not count. */
#ifndef FLOTILLA_LEDGER_FILES_COLUMNS_H
#define FLOTILLA_LEDGER_FILES_COLUMNS_H

#include "base/slice.h"

enum import_role {
    IMPORT_ID,
    IMPORT_DATE,
    IMPORT_TIME,
    IMPORT_FROM,
    IMPORT_TO,
    IMPORT_ACCOUNT,
    IMPORT_AMOUNT,
    IMPORT_DEBIT,
    IMPORT_CREDIT,
    IMPORT_DIRECTION,
    IMPORT_BALANCE,
    IMPORT_CURRENCY,
    IMPORT_DATA,
    IMPORT_FEE, /* only by its flag */
    IMPORT_ROLES,
};

enum import_shape {
    IMPORT_TRANSFERS, /* a row is a transfer from one account to another */
    IMPORT_LEGS,      /* the rows with one id are a transfer */
    IMPORT_STATEMENT, /* a row moves an amount between an account and the counter-account */
};

struct import_names {
    const char *given[IMPORT_ROLES];       /* NULL or empty: the usual names; "none": no column */
    bool has_account, has_counter_account; /* the flags for statements */
};

#define IMPORT_NO_COLUMN SIZE_MAX
#define IMPORT_NAME_BYTES_MAX 128U

struct import_columns {
    enum import_shape shape;
    size_t at[IMPORT_ROLES];
};

/* Its letters and digits, up to a bracket if `drops_remark`. Capitals of Latin-1 become small. */
struct slice import_name_simplify(struct slice name, bool drops_remark,
                                  uint8_t room[IMPORT_NAME_BYTES_MAX]);
bool import_name_is(struct slice name, struct slice given);

const char *import_role_name(enum import_role role); /* as in --NAME-column */
/* IMPORT_ROLES: it has none. */
enum import_role import_role_of(const struct import_names *names, struct slice name);
/* How many columns have a role. */
size_t import_columns_count_known(const struct import_names *names, const struct slice *header,
                                  size_t count);
/* Columns that the shape does not use get no role. False with a sentence. */
bool import_columns_find(const struct import_names *names, const struct slice *header, size_t count,
                         struct buf *error, struct import_columns *ret_columns);

static inline bool import_columns_have(const struct import_columns *columns,
                                       enum import_role role) {
    return columns->at[role] != IMPORT_NO_COLUMN;
}

#endif
