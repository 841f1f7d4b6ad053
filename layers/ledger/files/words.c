#include "layers/ledger/files/words.h"

#include <ctype.h>
#include <utf8proc.h>

#include "layers/ledger/files/columns.h"
#include "layers/ledger/files/scan.h"

static bool is_in_word(uint8_t byte) {
    return scan_is_letter(byte) || byte == '$';
}

/* A capital after a small letter begins a word, as in "feeAmount". */
static struct slice take_word(struct slice *rest) {
    for (scan_blanks(rest); rest->len > 0 && !is_in_word(rest->data[0]); scan_blanks(rest))
        scan_bytes(rest, 1);
    size_t len = 0;
    for (struct slice ahead = *rest; ahead.len > 0; len++) {
        if (!is_in_word(ahead.data[0]) || scan_blank(&ahead)) break;
        if (len > 0 && islower(rest->data[len - 1]) && isupper(ahead.data[0])) break;
        scan_bytes(&ahead, 1);
    }
    return scan_bytes(rest, len);
}

bool import_words_include(struct slice text, const char *list) {
    while (text.len > 0)
        if (scan_is_among(take_word(&text), list)) return true;
    return false;
}

/* Makes the first character small in place, unless that changes its length. Returns its length. */
static size_t make_small(char *text, size_t len) {
    uint32_t code_point;
    uint8_t small[4];
    len = slice_decode_utf8(slice_make(text, len), &code_point);
    if (len == 0) return 1;
    if ((size_t)utf8proc_encode_char(utf8proc_tolower((utf8proc_int32_t)code_point), small) == len)
        memcpy(text, small, len);
    return len;
}

/* The simplified text in small letters, as a string in `room`. */
static struct slice fold(struct slice text, char room[IMPORT_NAME_BYTES_MAX + 1]) {
    const struct slice simple = import_name_simplify(text, true, (uint8_t *)room);
    for (size_t i = 0; i < simple.len;) {
        if (room[i] >= 'A' && room[i] <= 'Z') room[i] += 'a' - 'A';
        i += (uint8_t)room[i] < 0x80 ? 1 : make_small(room + i, simple.len - i);
    }
    room[simple.len] = 0;
    return simple;
}

/* The list has small letters. It is long and is searched for each row, hence strstr. */
static bool is_one_of(struct slice text, const char *list) {
    char word[IMPORT_NAME_BYTES_MAX + 1];
    const size_t len = fold(text, word).len;
    if (len == 0) return false;
    for (const char *at = strstr(list, word); at; at = strstr(at + 1, word))
        if ((at == list || at[-1] == ',') && (at[len] == ',' || at[len] == 0)) return true;
    return false;
}

/* ---- columns ---- */

enum import_topic import_words_topic(struct slice name) {
    static const char *const names[] = {
        [IMPORT_ABOUT_NO_MONEY] = "notes,note,memo,comment,comments,description,tags,labels",
        [IMPORT_ABOUT_STATUS] =
            "status,transactionstatus,txnstatus,txstatus,paymentstatus,transferstatus,payoutstatus,"
            "bookingstatus,postingstatus,settlementstatus,financialstatus,orderstatus,chargestatus,"
            "statuscode,transactionstate,paymentstate,result,outcome,buchungsstatus,statut",
        [IMPORT_ABOUT_STATE] = "state,état,etat,estado,stato,situação,stav,stan,állapot,durum,"
                               "статус,статусоперации,состояние,стан,状态,交易状态,当前状态,"
                               "pending,ispending,failed,isfailed,declined,isdeclined,void,voided,"
                               "isvoid,cancelled,canceled,deleted,isdeleted,rejected,storniert,"
                               "settled,issettled,captured,paid,ispaid,posted,booked,completed,"
                               "success,successful,succeeded,livemode",
        [IMPORT_ABOUT_TYPE] = "type,kind,transactiontype,entrytype,typ,indicator,sign,"
                              "creditdebitindicator,debitcreditindicator,sollhabenkennzeichen",
        [IMPORT_ABOUT_FEE_CURRENCY] = "feecurrency,feescurrency,commissioncurrency,feeasset",
        [IMPORT_ABOUT_REFUND] =
            "amountrefunded,refundedamount,refundamount,refunded,refund,refunds",
        [IMPORT_ABOUT_NET] = "net,netto,netamount,amountnet,nettotal,nettobetrag",
        [IMPORT_ABOUT_TAX] = "tax,taxamount,vat,vatamount,gst,mwst,ust,tva,iva,btw",
        [IMPORT_ABOUT_ACCOUNT] = "account,accountid,accountname,auftragskonto,rekening,wallet",
        [IMPORT_ABOUT_CURRENCY] =
            "currencycode,isocurrencycode,accountcurrency,amountcurrency,"
            "billingcurrency,cur,curr,asset,commodity,unit,munt,valuta,waluta,"
            "divisa,moeda,monnaie,monn,whg,buchungswährung,währungscode,kontowährung,"
            "valutacode,valutakod,valutakode,muntsoort,codedevise,valuutta,valuuta,valiuta,"
            "valūta,měna,mena,pénznem,devizanem,parabirimi,валюта,валютасчета,валютасчёта,"
            "валютарахунку,币种,通貨,통화",
    };
    for (enum import_topic topic = 0; topic <= IMPORT_ABOUT_CURRENCY; topic++)
        if (names[topic] && is_one_of(name, names[topic])) return topic;
    if (import_words_include(name,
                             "fee,fees,commission,commissions,charges,surcharge,gebühr,"
                             "gebühren,gebuehr,entgelt,spesen,frais,comisión,comision,tarifa,"
                             "commissione,commissioni,kosten,poplatek,prowizja,avgift,gebyr") &&
        !import_words_include(name, "id,code,type,rate,percent,date,period,account"))
        return IMPORT_ABOUT_FEE;
    return import_words_include(name, "address,counterparty,customer,shipping,fulfillment,kyc,"
                                      "receipt,review,reconciliation,check,subscription")
               ? IMPORT_ABOUT_NO_MONEY
               : IMPORT_ABOUT_ANYTHING;
}

/* Codes that are also common words, such as ALL and TOP, are left out. */
struct slice import_words_currency(struct slice text) {
    static const char known[] =
        "$,€,£,¥,₹,₩,₽,₺,₪,₴,₦,US$,C$,CA$,A$,AU$,R$,zł,Kč,AED,AFN,AMD,AOA,ARS,"
        "AUD,"
        "AZN,"
        "BAM,BBD,BDT,"
        "BGN,BHD,BIF,BMD,BND,BRL,BSD,BTC,BWP,BYN,BZD,CAD,CDF,CHF,CLP,CNH,CNY,COP,CRC,CZK,DJF,DKK,"
        "DOP,DZD,EGP,ETB,ETH,EUR,FJD,GBP,GEL,GHS,GNF,GTQ,HKD,HNL,HRK,HUF,IDR,ILS,INR,IQD,IRR,ISK,"
        "JMD,JOD,JPY,KES,KGS,KHR,KRW,KWD,KYD,KZT,LAK,LBP,LKR,LYD,MAD,MDL,MGA,MKD,MMK,MOP,MUR,MVR,"
        "MWK,MXN,MYR,MZN,NAD,NGN,NIO,NOK,NPR,NZD,OMR,PAB,PEN,PGK,PHP,PKR,PLN,PYG,QAR,RON,RSD,RUB,"
        "RWF,SAR,SEK,SGD,THB,TND,TRY,TTD,TWD,TZS,UAH,UGX,USD,USDC,USDT,UYU,UZS,VES,VND,XAF,XCD,XOF,"
        "XPF,ZAR,ZMW";
    while (text.len > 0) {
        const struct slice word = take_word(&text);
        if (scan_is_among(word, known)) return word;
        if (scan_is_among(word, "euro,euros")) return SLICE_LITERAL("EUR");
        if (scan_is_among(word, "dollar,dollars")) return SLICE_LITERAL("$");
    }
    return SLICE_EMPTY;
}

/* ---- values ---- */

bool import_words_say_unsettled(struct slice value) {
    return is_one_of(value,
                     "pending,pdng,failed,failure,declined,denied,rejected,refused,cancelled,"
                     "canceled,void,voided,expired,reverted,unpaid,unsettled,unsuccessful,"
                     "uncaptured,incomplete,onhold,vorgemerkt,umsatzvorgemerkt,ausstehend,"
                     "abgelehnt,fehlgeschlagen,storniert,enattente,refusé,annulé,échoué,"
                     "pendiente,rechazado,cancelado,fallido,insospeso,rifiutato,annullato,"
                     "inbehandeling,mislukt,geannuleerd,pendente,oczekująca,odrzucona,zamítnuto,"
                     "függőben,beklemede,вобработке,отклонено,отменено,вобробці,відхилено,"
                     "处理中,失败,交易失败,交易关闭");
}

/* Whether the simplified text is one of the phrases, perhaps with a date behind it. */
static bool is_phrase(struct slice text, const char *phrases) {
    for (struct slice list = slice_from_text(phrases); list.len > 0;) {
        const struct slice phrase = slice_next_item(&list);
        struct slice rest = text;
        if (text.len < phrase.len ||
            strncasecmp((const char *)text.data, (const char *)phrase.data, phrase.len) != 0)
            continue;
        scan_bytes(&rest, phrase.len);
        if (rest.len == 0 || scan_word(&rest, "asof") || scan_word(&rest, "asat")) return true;
        size_t len = 0;
        while (len < rest.len && !scan_is_digit(rest.data[len]))
            len++;
        if (len == 0 || scan_is_among(slice_make(rest.data, len),
                                      "at,on,am,per,zum,vom,au,al,january,february,march,april,may,"
                                      "june,july,august,september,october,november,december"))
            return true;
    }
    return false;
}

/* Each phrase and word of a summary has one of these, and few other texts do. */
static bool has_summary_stem(const char *folded) {
    static const char *const stems[] = {"balance", "forward", "total", "sum",
                                        "gesamt",  "saldo",   "solde", "kontostand"};
    for (size_t i = 0; i < sizeof(stems) / sizeof(stems[0]); i++)
        if (strstr(folded, stems[i])) return true;
    return false;
}

enum import_summary import_words_summary(struct slice value) {
    char room[IMPORT_NAME_BYTES_MAX + 1];
    const struct slice text = fold(value, room);
    if (text.len == 0 || scan_at_digit(text) || !has_summary_stem(room)) return IMPORT_NO_SUMMARY;
    if (is_phrase(text, "openingbalance,beginningbalance,startingbalance,initialbalance,"
                        "previousbalance,balancebroughtforward,broughtforward,balanceforward,"
                        "balancebf,anfangssaldo,altersaldo,alterkontostand,saldovortrag,"
                        "soldeinitial,anciensolde,soldeprécédent,saldoinicial,saldoanterior,"
                        "saldoiniziale,beginsaldo"))
        return IMPORT_OPENING;
    if (is_phrase(text, "closingbalance,endingbalance,endbalance,finalbalance,statementbalance,"
                        "currentbalance,availablebalance,accountbalance,dailybalance,"
                        "balancecarriedforward,carriedforward,balancecf,subtotal,grandtotal,totals,"
                        "totaldebits,totalcredits,totaldeposits,totalwithdrawals,endsaldo,"
                        "schlusssaldo,neuersaldo,neuerkontostand,tagessaldo,kontostand,soldefinal,"
                        "nouveausolde,saldofinal,saldofinale,saldododia,eindsaldo"))
        return IMPORT_CLOSING;
    return import_words_include(value, "total,sum,balance,summe,gesamt,saldo,solde")
               ? IMPORT_MAYBE_TOTAL
               : IMPORT_NO_SUMMARY;
}

bool import_words_are_damaged(struct slice id) {
    if (scan_word(&id, "#"))
        return scan_word(&id, "###") ||
               scan_is_among(id, "N/A,REF!,VALUE!,NAME?,NUM!,DIV/0!,NULL!,SPILL!,ERROR!,NV,BEZUG!,"
                                 "WERT!,N/D,VALEUR!");
    if (scan_digits(&id).len != 1) return false;
    if (scan_word(&id, ".") || scan_word(&id, ",")) scan_digits(&id);
    return scan_word(&id, "E+") && scan_digits(&id).len > 0 && id.len == 0;
}
