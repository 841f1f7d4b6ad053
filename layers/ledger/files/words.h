/* The words with which exports describe their columns and rows. */
#ifndef FLOTILLA_LEDGER_FILES_WORDS_H
#define FLOTILLA_LEDGER_FILES_WORDS_H

#include "base/slice.h"

/* What the name of a column that is not imported suggests. */
enum import_topic {
    IMPORT_ABOUT_ANYTHING,
    IMPORT_ABOUT_NO_MONEY, /* a free text, or the status of something else */
    IMPORT_ABOUT_STATUS,
    IMPORT_ABOUT_STATE, /* perhaps a status, but also a part of an address, or a date */
    IMPORT_ABOUT_TYPE,
    IMPORT_ABOUT_FEE,
    IMPORT_ABOUT_FEE_CURRENCY,
    IMPORT_ABOUT_REFUND,
    IMPORT_ABOUT_NET,
    IMPORT_ABOUT_TAX,
    IMPORT_ABOUT_ACCOUNT,
    IMPORT_ABOUT_CURRENCY,
};

enum import_summary {
    IMPORT_NO_SUMMARY,
    IMPORT_MAYBE_TOTAL, /* it is also the name of a company */
    IMPORT_OPENING,
    IMPORT_CLOSING, /* or a total */
};

enum import_topic import_words_topic(struct slice name);
/* For a column of any name. No word shows the opposite: that a row counts. */
bool import_words_say_unsettled(struct slice value);
enum import_summary import_words_summary(struct slice value);
/* Whether any word of the text is in the list, which has a comma between them. */
bool import_words_include(struct slice text, const char *list);
/* The code or sign in a text such as "Amount (USD)"; empty: it has none. */
struct slice import_words_currency(struct slice text);
/* Whether a spreadsheet has put this in place of an id: 1.23457E+15, or #N/A. */
bool import_words_are_damaged(struct slice id);

#endif
