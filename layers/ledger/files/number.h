/* Amounts of money as banks and spreadsheets write them:
 *
 *   1234.50   1,234.50   1.234,50   1 234,50   1'234.50   1,23,456.50
 *   -5   5-   (5.00)   5.00 DR   5.00 CR   -$5   5,00 €   EUR -5
 *
 * A text may have a reading with a decimal point, one with a decimal comma, or both. Nothing is
 * ever rounded. The functions that return a text return NULL, or what is wrong. */
#ifndef FLOTILLA_LEDGER_FILES_NUMBER_H
#define FLOTILLA_LEDGER_FILES_NUMBER_H

#include "base/slice.h"
#include "txn/number.h"

/* The bits of a set of decimal marks. */
enum { IMPORT_POINT = 1, IMPORT_COMMA = 2, IMPORT_ANY_MARK = 3 };

struct import_number {
    bool is_negative;
    bool says_credit;      /* it has "CR" */
    struct slice digits;   /* with the marks between them; borrowed */
    struct slice currency; /* its sign or code; empty: it has none */
    unsigned marks;        /* the decimal marks with which it can be read */
    bool has_sign;         /* of any kind, also "+" or "CR" */
};

bool import_number_parse(struct slice text, struct import_number *ret_number);
/* Whether it has a decimal mark, if the file's mark is among `marks`. */
bool import_number_has_fraction(const struct import_number *number, unsigned marks);
/* Whether its fraction, if any, is ".0": data frames write 1050 cents as 1050.0. */
bool import_number_is_whole(const struct import_number *number, unsigned marks);
/* The number times ten to the power of `decimals`, if all readings with `marks` agree.
 * `ret_is_ambiguous` tells whether they do not. */
const char *import_number_value(const struct import_number *number, unsigned marks,
                                unsigned decimals, bool *ret_is_ambiguous, txn_amount *ret_amount);
/* Whether a sign or code, such as "$", can stand for the currency. */
bool import_number_fits_currency(struct slice sign, const char *currency);

#endif
