#include "layers/ledger/files/columns.h"

#include "layers/ledger/files/scan.h"

/* Appends the sentence, and is false. */
#define REJECT(error, ...) (buf_printf(error, __VA_ARGS__), false)

static const struct {
    const char *name, *usual;
} roles[IMPORT_ROLES] = {
    [IMPORT_ID] = {"id", "id,transfer,transferid,transactionid,txnid,txid,paymentid,journalid"},
    [IMPORT_DATE] = {"date", "date,datetime,timestamp,createdat,postedat,bookedat,"
                             "bookingdate,postingdate,postdate,posteddate,transactiondate,datum,"
                             "buchungstag,buchungsdatum,buchung,dateopération,fecha"},
    [IMPORT_TIME] = {"time", "time,uhrzeit,heure,hora"},
    [IMPORT_FROM] = {"from", "from,fromaccount,source,sourceaccount,sender,debitaccount,"
                             "debitaccountid,von"},
    [IMPORT_TO] = {"to", "to,toaccount,destination,destinationaccount,recipient,creditaccount,"
                         "creditaccountid,an,nach"},
    [IMPORT_ACCOUNT] = {"account", "account,accountid,konto,compte,cuenta"},
    [IMPORT_AMOUNT] = {"amount", "amount,betrag,umsatz,montant,importe,importo,bedrag"},
    [IMPORT_DEBIT] = {"debit", "debit,debits,debitamount,withdrawal,withdrawals,paidout,moneyout,"
                               "soll,belastung,débit"},
    [IMPORT_CREDIT] = {"credit", "credit,credits,creditamount,deposit,deposits,paidin,moneyin,"
                                 "haben,gutschrift,crédit"},
    [IMPORT_DIRECTION] = {"direction", "direction,side,debitcredit,creditdebit,drcr,crdr,dc,"
                                       "sollhaben,sh,afbij"},
    [IMPORT_BALANCE] = {"balance", "balance,runningbalance,saldo,solde,kontostand"},
    [IMPORT_CURRENCY] = {"currency", "currency,ccy,währung,waehrung,devise,moneda"},
    [IMPORT_DATA] = {"data", "data,description,memo,note,narrative,verwendungszweck,libellé,"
                             "concepto,omschrijving"},
    [IMPORT_FEE] = {"fee", ""},
};

const char *import_role_name(enum import_role role) {
    return roles[role].name;
}

struct slice import_name_simplify(struct slice name, bool drops_remark,
                                  uint8_t room[IMPORT_NAME_BYTES_MAX]) {
    size_t len = 0;
    for (scan_blanks(&name); name.len > 0 && len < IMPORT_NAME_BYTES_MAX; scan_blanks(&name)) {
        uint8_t byte = scan_bytes(&name, 1).data[0];
        if (drops_remark && (byte == '(' || byte == '[')) break;
        if (len > 0 && room[len - 1] == 0xc3 && byte < 0x9f) byte += 0x20;
        if (scan_is_letter(byte) || scan_is_digit(byte)) room[len++] = byte;
    }
    return slice_make(room, len);
}

static bool is_given(const struct import_names *names, enum import_role role) {
    return names->given[role] && names->given[role][0];
}

static bool is_off(const struct import_names *names, enum import_role role) {
    return is_given(names, role) && strcmp(names->given[role], "none") == 0;
}

bool import_name_is(struct slice name, struct slice given) {
    uint8_t rooms[2][IMPORT_NAME_BYTES_MAX];
    const struct slice a = import_name_simplify(name, false, rooms[0]);
    const struct slice b = import_name_simplify(given, false, rooms[1]);
    if (b.len == 0) return slice_equal(name, given);
    return a.len == b.len && strncasecmp((const char *)a.data, (const char *)b.data, a.len) == 0;
}

enum import_role import_role_of(const struct import_names *names, struct slice name) {
    uint8_t room[IMPORT_NAME_BYTES_MAX];
    for (enum import_role role = 0; role < IMPORT_ROLES; role++)
        if (is_given(names, role) && !is_off(names, role) &&
            import_name_is(name, slice_from_text(names->given[role])))
            return role;
    const struct slice simple = import_name_simplify(name, true, room);
    for (enum import_role role = 0; role < IMPORT_ROLES; role++)
        if (!is_given(names, role) && scan_is_among(simple, roles[role].usual)) return role;
    return IMPORT_ROLES;
}

size_t import_columns_count_known(const struct import_names *names, const struct slice *header,
                                  size_t count) {
    size_t known = 0;
    for (size_t i = 0; i < count; i++)
        known += import_role_of(names, header[i]) != IMPORT_ROLES;
    return known;
}

/* ---- the shape ---- */

static void drop(struct import_columns *columns, enum import_role role) {
    columns->at[role] = IMPORT_NO_COLUMN;
}

static bool choose_shape(const struct import_names *names, struct import_columns *columns,
                         struct buf *error) {
    const bool has_pair =
        import_columns_have(columns, IMPORT_FROM) && import_columns_have(columns, IMPORT_TO);
    if (names->has_counter_account)
        columns->shape = IMPORT_STATEMENT;
    else
        columns->shape = has_pair ? IMPORT_TRANSFERS : IMPORT_LEGS;
    if (!names->has_account) drop(columns, IMPORT_BALANCE);
    if (names->has_account || columns->shape == IMPORT_TRANSFERS) drop(columns, IMPORT_ACCOUNT);
    if (columns->shape == IMPORT_TRANSFERS) {
        drop(columns, IMPORT_DEBIT);
        drop(columns, IMPORT_CREDIT);
        drop(columns, IMPORT_DIRECTION);
        return true;
    }
    drop(columns, IMPORT_FROM);
    drop(columns, IMPORT_TO);
    if (!names->has_account && !import_columns_have(columns, IMPORT_ACCOUNT))
        return REJECT(error, "no column names the accounts; give --from-column and --to-column, "
                             "or --account-column, or for a bank statement --account and "
                             "--counter-account");
    if (columns->shape == IMPORT_LEGS && !import_columns_have(columns, IMPORT_ID))
        return REJECT(error, "each row names one account, but no id joins the legs of a "
                             "transfer; give --id-column, or --counter-account");
    return true;
}

static bool check_amounts(const struct import_names *names, struct import_columns *columns,
                          struct buf *error) {
    if (is_given(names, IMPORT_AMOUNT) && !is_off(names, IMPORT_AMOUNT)) {
        drop(columns, IMPORT_DEBIT);
        drop(columns, IMPORT_CREDIT);
    }
    const bool has_debit = import_columns_have(columns, IMPORT_DEBIT);
    const bool has_credit = import_columns_have(columns, IMPORT_CREDIT);
    if (has_debit != has_credit)
        return REJECT(error, "only one of debit and credit has a column; give --%s-column",
                      has_debit ? "credit" : "debit");
    if (has_debit) {
        drop(columns, IMPORT_AMOUNT);
        drop(columns, IMPORT_DIRECTION);
    }
    return has_debit || import_columns_have(columns, IMPORT_AMOUNT) ||
           REJECT(error, "no column has the amounts; give --amount-column, or --debit-column and "
                         "--credit-column");
}

bool import_columns_find(const struct import_names *names, const struct slice *header, size_t count,
                         struct buf *error, struct import_columns *ret_columns) {
    struct import_columns columns;
    size_t second[IMPORT_ROLES + 1] = {0}; /* another column with the role; 0: none */
    for (enum import_role role = 0; role < IMPORT_ROLES; role++)
        drop(&columns, role);
    for (size_t i = 0; i < count; i++) {
        const enum import_role role = import_role_of(names, header[i]);
        if (role == IMPORT_ROLES || import_columns_have(&columns, role))
            second[role] = i;
        else
            columns.at[role] = i;
    }
    for (enum import_role role = 0; role < IMPORT_ROLES; role++)
        if (is_given(names, role) && !is_off(names, role) && !import_columns_have(&columns, role))
            return REJECT(error, "no column is called '%s'; correct --%s-column",
                          names->given[role], roles[role].name);
    if (!import_columns_have(&columns, IMPORT_DATE) && !import_columns_have(&columns, IMPORT_TIME))
        return REJECT(error, "no column has the dates; give --date-column");
    if (!choose_shape(names, &columns, error) || !check_amounts(names, &columns, error))
        return false;
    for (enum import_role role = 0; role < IMPORT_ROLES; role++) {
        if (second[role] == 0 || role == IMPORT_DATA || !import_columns_have(&columns, role))
            continue;
        const struct slice one = header[columns.at[role]], other = header[second[role]];
        return REJECT(error,
                      "both '%.*s' and '%.*s' could be the %s; choose with --%s-column, or name "
                      "all columns anew with --columns",
                      (int)one.len, (const char *)one.data, (int)other.len,
                      (const char *)other.data, roles[role].name, roles[role].name);
    }
    *ret_columns = columns;
    return true;
}
