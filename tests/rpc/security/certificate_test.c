/* Principals, the authority and revocation lists. cluster/cert_test.py has the openssl tool's. */
#include <criterion/criterion.h>
#include <ftw.h>
#include <stdlib.h>
#include <unistd.h>

#include "rpc/security/tls/authority.h"
#include "rpc/security/tls/pem.h"

static char root[] = "/tmp/flotilla-pki-XXXXXX";
static struct authority *ours, *theirs;
static struct buf error, text;

static void set_up(void) {
    cr_assert(mkdtemp(root) && chdir(root) == 0);
    cr_assert(!authority_create("ours", 86400, &error) && !authority_load("ours", &error, &ours));
    cr_assert(!authority_create("theirs", 86400, &error));
    cr_assert(!authority_load("theirs", &error, &theirs));
}

static int remove_one(const char *path, const struct stat *found, int kind, struct FTW *walk) {
    return remove(path);
}

static void tear_down(void) {
    authority_free(ours);
    authority_free(theirs);
    buf_done(&error);
    buf_done(&text);
    cr_expect_eq(nftw(root, remove_one, 8, FTW_DEPTH | FTW_PHYS), 0);
}

TestSuite(authority, .init = set_up, .fini = tear_down);

static struct certificate read_certificate(const char *directory, const char *name) {
    struct certificate certificate;
    buf_clear(&text);
    cr_assert(!pem_file_read(directory, name, &text, &error));
    cr_assert(!certificate_parse(slice_from_buf(&text), &certificate));
    return certificate;
}

/* Into a directory of the principal's name. */
static struct certificate issue(const struct authority *authority, const char *name) {
    struct authority_profile profile = {.lifetime_s = 10 * 86400};
    cr_assert(principal_parse(slice_from_text(name), &profile.principal));
    cr_assert(!authority_issue(authority, &profile, name, &error));
    return read_certificate(name, CERTIFICATE_FILE_OWN);
}

/* The lists in `text`, under both authorities. NULL: refused. */
static struct revocation_list *parse_lists(void) {
    struct buf trusted = {0};
    struct revocation_list *list = NULL;
    cr_assert(!pem_file_read("ours", CERTIFICATE_FILE_CA, &trusted, &error));
    cr_assert(!pem_file_read("theirs", CERTIFICATE_FILE_CA, &trusted, &error));
    enum status status =
        revocation_list_parse(slice_from_buf(&text), slice_from_buf(&trusted), &list, &error);
    cr_assert_eq(status, list ? STATUS_OK : STATUS_INVALID);
    buf_done(&trusted);
    return list;
}

/* Changes a byte near the end of the PEM in `text`, where the signature is. */
static void spoil_signature(void) {
    uint8_t *at = (uint8_t *)memmem(text.data, text.len, "-----END", 8) - 12;
    if (*at == '\n') at--;
    *at = *at == 'A' ? 'B' : 'A';
}

Test(principal, refuses_what_no_certificate_may_name) {
    const char *wrong[] = {"",
                           "insecure",
                           "insecure:",
                           "anonymous",
                           "user",
                           "user:",
                           "user:a b",
                           "user:a,URI:router",
                           "node:0",
                           "node:03",
                           "node:18446744073709551617",
                           "router:1",
                           "User:a",
                           "users:a"};
    struct principal principal;
    for (size_t i = 0; i < sizeof(wrong) / sizeof(wrong[0]); i++)
        cr_expect(!principal_parse(slice_from_text(wrong[i]), &principal), "%s", wrong[i]);
    cr_expect(!principal_parse(SLICE_LITERAL("user:root\0.example"), &principal));
    char longer[5 + ACCESS_NAME_BYTES_MAX + 1] = "user:";
    memset(longer + 5, 'a', sizeof(longer) - 5);
    cr_expect(principal_parse(slice_make(longer, sizeof(longer) - 1), &principal));
    cr_expect(!principal_parse(slice_make(longer, sizeof(longer)), &principal));
}

Test(authority, names_the_principal_and_is_not_outlived) {
    const char *names[] = {"node:3", "node:db-1.eu", "placement", "router", "user:ada@example"};
    int64_t end_s = read_certificate("ours", CERTIFICATE_FILE_CA).not_after_s;
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        char name[PRINCIPAL_TEXT_BYTES];
        struct certificate certificate = issue(ours, names[i]);
        cr_expect_str_eq(principal_format(&certificate.principal, name), names[i]);
        cr_expect_eq(certificate.not_after_s, end_s);
    }
}

Test(authority, signs_only_for_the_holder_of_the_key) {
    struct authority_profile profile = {.principal.kind = PRINCIPAL_ROUTER, .lifetime_s = 60};
    struct buf pem = {0};
    EVP_PKEY *key = pem_key_new();
    pem_request_append(&text, key);
    cr_expect_eq(authority_sign(ours, &profile, slice_from_buf(&text), &pem, &error), STATUS_OK);
    spoil_signature();
    cr_expect_eq(authority_sign(ours, &profile, slice_from_buf(&text), &pem, &error),
                 STATUS_INVALID);
    EVP_PKEY_free(key);
    buf_done(&pem);
}

Test(authority, revokes_only_its_own_and_forgets_none) {
    struct certificate first = issue(ours, "node:1"), second = issue(ours, "node:2"),
                       kept = issue(ours, "node:3"), foreign = issue(theirs, "node:4");
    cr_assert(!authority_revoke(ours, first.serial, &error));
    cr_assert(!authority_revoke(ours, second.serial, &error));
    cr_assert(!authority_revoke(theirs, kept.serial, &error));
    cr_assert(!authority_revoke(theirs, foreign.serial, &error));
    /* The authorities' names are random, so one order alone may be sorted by chance. */
    const char *directories[] = {"ours", "theirs"};
    for (size_t order = 0; order < 2; order++) {
        buf_clear(&text);
        cr_assert(!pem_file_read(directories[order], CERTIFICATE_FILE_CRL, &text, &error));
        cr_assert(!pem_file_read(directories[1 - order], CERTIFICATE_FILE_CRL, &text, &error));
        struct revocation_list *list = parse_lists();
        cr_expect(revocation_list_has(list, &first) && revocation_list_has(list, &second));
        cr_expect(revocation_list_has(list, &foreign));
        cr_expect(!revocation_list_has(list, &kept));
        revocation_list_free(list);
    }
    text.len -= 40;
    cr_expect_null(parse_lists(), "the second list is half written");
}

Test(authority, a_forged_or_empty_list_is_refused) {
    cr_expect_null(parse_lists());
    cr_assert(!authority_revoke(ours, "01", &error));
    cr_assert(!pem_file_read("ours", CERTIFICATE_FILE_CRL, &text, &error));
    spoil_signature();
    cr_expect_null(parse_lists());
}
