/* The parsers of targets and feeds. */
#include <criterion/criterion.h>
#include <time.h>

#include "base/prng.h"
#include "layers/backup/feed/definition.h"
#include "layers/backup/feed/files.h"
#include "layers/backup/io/target/s3_credentials.h"
#include "layers/backup/io/target/s3_profile.h"
#include "layers/backup/io/target/s3_reply.h"
#include "layers/backup/io/target/s3_signature.h"
#include "layers/backup/io/target/s3_web_identity.h"
#include "layers/backup/io/url.h"

#define S(text) slice_from_text(text)
#define COUNT(array) (sizeof(array) / sizeof((array)[0]))

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static const char listing[] =
    "<ListBucketResult><IsTruncated>true</IsTruncated><Contents><Key>a&amp;b</Key></Contents>"
    "<NextContinuationToken>t</NextContinuationToken></ListBucketResult>";

static const char process_output[] =
    "{\"Version\":1,\"AccessKeyId\":\"a\",\"SecretAccessKey\":\"b\",\"SessionToken\":\"c\","
    "\"Expiration\":\"2030-01-31T12:00:00.5+01:00\"}";

Test(backup_url, splits_each_kind) {
    const struct {
        const char *text, *host, *path;
        enum backup_url_kind kind;
    } cases[] = {{"-", "", "-", BACKUP_URL_STDOUT},
                 {"./a:b c", "", "./a:b c", BACKUP_URL_DIRECTORY},
                 {"file:///a", "", "/a", BACKUP_URL_DIRECTORY},
                 {"s3://b", "b", "", BACKUP_URL_S3},
                 {"S3://b/P/q_1/", "b", "P/q_1", BACKUP_URL_S3},
                 {"kafka://a:1,[::1]:2/t", "a:1,[::1]:2", "t", BACKUP_URL_KAFKA}};
    for (size_t i = 0; i < COUNT(cases); i++) {
        struct backup_url url;
        cr_assert_null(backup_url_parse(cases[i].text, &url), "%s", cases[i].text);
        cr_assert(url.kind == cases[i].kind && slice_equal(url.host, S(cases[i].host)) &&
                  slice_equal(url.path, S(cases[i].path)));
    }
}

Test(backup_url, refuses_slips_and_credentials) {
    const char *const texts[] = {"",
                                 "s3:/b",
                                 "gs://b",
                                 "host:/path",
                                 "s3://",
                                 "s3://h:9000/b",
                                 "s3://k:s/s@b",
                                 "s3://b?k=s",
                                 "s3://b/../c",
                                 "s3://b//c",
                                 "file://a",
                                 "kafka://a:1",
                                 "kafka://a/t/u"};
    struct backup_url url;
    for (size_t i = 0; i < COUNT(texts); i++)
        cr_assert_not_null(backup_url_parse(texts[i], &url), "%s", texts[i]);
}

Test(backup_url, only_plaintext_beyond_loopback_is_exposed) {
    const char *safe[] = {"https://s3.example", "http://127.0.0.1:9000", "http://127.8.0.2",
                          "http://localhost/",  "http://[::1]:9000",     "http://[::1]"};
    const char *exposed[] = {"http://s3.example", "HTTP://192.0.2.1:9000", "http://[2001:db8::1]",
                             "http://localhost.example:80", "http://127.0.0.1.example"};
    for (size_t i = 0; i < COUNT(safe); i++)
        cr_expect_not(backup_url_is_exposed(safe[i]), "%s", safe[i]);
    for (size_t i = 0; i < COUNT(exposed); i++)
        cr_expect(backup_url_is_exposed(exposed[i]), "%s", exposed[i]);
    cr_expect(backup_url_is_loopback(S("localhost,[::1]:2")));
    cr_expect_not(backup_url_is_loopback(S("localhost:1,b:2")));
}

Test(backup_profile, the_endpoint_of_its_services_wins) {
    const char *services[][2] = {
        {"[services a]\nsts =\n endpoint_url = x\ns3 =\n b = c\n endpoint_url = s3 # d", "s3"},
        {"[services a]\ns3 =\n b = c\nsts =\n endpoint_url = x", "all"},
        {"[services b]\ns3 =\n endpoint_url = x", "all"}};
    for (size_t i = 0; i < COUNT(services); i++) {
        struct buf text = {0};
        struct buf error = {0};
        struct backup_s3_profile profile = {0};
        buf_printf(&text, "[default]\nservices = a\nendpoint_url = all\n%s", services[i][0]);
        cr_assert_eq(backup_s3_profile_parse(&profile, slice_from_buf(&text), "default", &error),
                     STATUS_OK);
        cr_expect_str_eq(backup_s3_profile_get(&profile, BACKUP_S3_ENDPOINT), services[i][1]);
        backup_s3_profile_done(&profile);
        buf_done(&text);
    }
}

Test(backup_credentials, are_read_however_the_file_was_saved) {
    struct prng prng;
    prng_init(&prng, 1);
    for (int round = 0; round < 200; round++) {
        const uint64_t bits = prng_next(&prng);
        const char *end = bits & 1 ? "\r\n" : "\n", *quote = bits & 2 ? "\"" : "";
        struct buf text = {0}, error = {0};
        if (bits & 4) buf_printf(&text, "\xef\xbb\xbf");
        if (bits & 64)
            buf_printf(&text, "[a]%s[profile  %sdefault%s] ; b%s", end, quote, quote, end);
        if (bits & 8) buf_printf(&text, "[default]%s# comment%s%s", end, end, end);
        buf_printf(&text, "%s=id%s", bits & 16 ? "export AWS_ACCESS_KEY_ID" : "aws_access_key_id",
                   end);
        buf_printf(&text, "\taws_secret_access_key = %sa/+#=%s", quote, quote);
        if (bits & 128) buf_printf(&text, "%ss3 =%s  aws_access_key_id = no", end, end);
        if (bits & 32) buf_printf(&text, "%s[other]%saws_access_key_id=no%s", end, end, end);
        struct backup_s3_profile profile = {0};
        cr_assert_eq(backup_s3_profile_parse(&profile, slice_from_buf(&text), "default", &error),
                     STATUS_OK);
        cr_assert_str_eq(backup_s3_profile_get(&profile, BACKUP_S3_KEY_ID), "id");
        cr_assert_str_eq(backup_s3_profile_get(&profile, BACKUP_S3_KEY), "a/+#=");
        backup_s3_profile_done(&profile);
        buf_done(&text);
    }
}

Test(backup_credentials, expire_at_the_same_moment_in_every_zone) {
    const struct {
        const char *text;
        time_t offset_s;
    } zones[] = {{"Z", 0}, {".123456Z", 0}, {"+05:30", 19800}, {".5-0800", -28800}};
    struct prng prng;
    prng_init(&prng, 4);
    for (size_t round = 0; round < 200; round++) {
        const uint64_t moment_s = prng_between(&prng, 1, UINT32_MAX);
        const time_t local_s = (time_t)moment_s + zones[round % COUNT(zones)].offset_s;
        char local[32];
        cr_assert(strftime(local, sizeof(local), "%FT%T", gmtime(&local_s)));
        struct buf text = {0}, error = {0};
        buf_printf(&text, "%s%s", local, zones[round % COUNT(zones)].text);
        struct backup_s3_credential_texts texts = {"id", "key", NULL, buf_text(&text)};
        struct backup_s3_credentials keys;
        cr_assert_eq(backup_s3_credentials_make(&texts, &error, &keys), STATUS_OK);
        cr_assert_eq(keys.expires_ms, moment_s * 1000);
        backup_s3_credentials_done(&keys);
        texts.expiration = local;
        cr_assert_eq(backup_s3_credentials_make(&texts, &error, &keys), STATUS_INVALID);
        buf_done(&text);
        buf_done(&error);
    }
}

Test(backup_s3_reply, only_a_whole_document_is_a_listing) {
    struct buf error = {0};
    cr_assert_eq(backup_s3_reply_prepare(&error), STATUS_OK);
    for (size_t len = 0; len < strlen(listing); len++)
        cr_assert_not(backup_s3_reply_parse(slice_make(listing, len)).is_listing);
    struct backup_s3_reply reply = backup_s3_reply_parse(S(listing));
    cr_assert(reply.is_listing && reply.truncated);
    cr_assert_str_eq(buf_text(&reply.keys), "a&b");
    cr_assert_str_eq(buf_text(&reply.token), "t");
    backup_s3_reply_done(&reply);
}

#define EMPTY_SHA256 "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"

static void expect_signature(const char *resource, const char *range, const char *expected) {
    const struct backup_s3_credential_texts texts = {
        .key_id = "id", .key = "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY"};
    struct backup_s3_credentials keys;
    struct buf error = {0}, headers = {0}, found = {0};
    cr_assert_eq(backup_s3_credentials_make(&texts, &error, &keys), STATUS_OK);
    buf_printf(&headers,
               "host:examplebucket.s3.amazonaws.com\n%sx-amz-content-sha256:" EMPTY_SHA256
               "\nx-amz-date:20130524T000000Z\n",
               range);
    const struct backup_s3_signing signing = {.method = "GET",
                                              .region = "us-east-1",
                                              .resource = resource,
                                              .headers = slice_from_buf(&headers),
                                              .body_sha256 = EMPTY_SHA256,
                                              .time = "20130524T000000Z",
                                              .credentials = &keys};
    backup_s3_signature_append(&found, &signing);
    cr_assert_str_eq(strrchr(buf_text(&found), '=') + 1, expected);
    backup_s3_credentials_done(&keys);
    buf_done(&headers);
    buf_done(&found);
}

/* The examples of Amazon's documentation, with its example key. */
Test(backup_s3_signature, matches_amazons_examples) {
    expect_signature("/test.txt", "range:bytes=0-9\n",
                     "f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41");
    expect_signature("/?max-keys=2&prefix=J", "",
                     "34b48302e7b5fa45bde8084f4b7868a86f0a534bc59db6670ed5711ef69dc6f7");
    expect_signature("/?lifecycle=", "",
                     "fea454ca298b7da1c68078a5d1bdbfbbe0d65c699e0f91ac7a200a0136783543");
}

Test(backup_feed_formats, read_back_what_was_written) {
    struct prng prng;
    prng_init(&prng, 2);
    for (int round = 0; round < 200; round++) {
        const uint64_t bits = prng_next(&prng);
        const struct backup_feed_definition written = {slice_make(&bits, bits % 9), S("-"),
                                                       bits & 1, bits & 2, bits & 4};
        struct backup_feed_definition read;
        struct backup_files_header header;
        struct buf bytes = {0};
        backup_feed_definition_encode(&bytes, &written);
        cr_assert(backup_feed_definition_decode(slice_from_buf(&bytes), &read));
        cr_assert(slice_equal(read.prefix, written.prefix) && read.ordered == written.ordered &&
                  read.previous == written.previous && read.scan == written.scan);
        buf_clear(&bytes);
        backup_files_header_encode(&bytes, (struct backup_files_header){bits, ~bits});
        cr_assert(backup_files_header_decode(slice_from_buf(&bytes), &header));
        cr_assert(header.feed_id == bits && header.position_ts == ~bits);
        buf_done(&bytes);
    }
}

Test(backup_inputs, keep_the_properties_of_the_fuzz_target_when_damaged) {
    const char *const samples[] = {
        "s3://b/p./q",
        "kafka://a:1/t",
        "https://h:1/",
        listing,
        process_output,
        "\1\5\1a\1-",
        "aws_access_key_id=a\naws_secret_access_key=b\naws_session_token=cde",
        "{\"format\":1,\"feed_id\":\"7\",\"position\":\"13\"}\n"};
    static const char bytes[] = "/.:@?#% \r\n=[]<\"1a\x80";
    struct prng prng;
    prng_init(&prng, 3);
    for (size_t round = 0; round < 7000; round++) {
        struct buf input = buf_from_slice(S(samples[round % COUNT(samples)]));
        for (uint64_t edits = prng_between(&prng, 1, 2); edits > 0; edits--) {
            const uint64_t at = prng_below(&prng, input.len);
            input.data[at] = (uint8_t)bytes[prng_below(&prng, sizeof(bytes))];
        }
        cr_assert_eq(LLVMFuzzerTestOneInput(input.data, input.len - prng_below(&prng, 3)), 0);
        buf_done(&input);
    }
}

Test(backup_web_identity, only_amazons_s3_implies_amazons_token_service) {
    const struct {
        struct backup_s3_server s3;
        const char *url;
    } cases[] = {{{"https://s3.eu-west-1.amazonaws.com", "eu-west-1"},
                  "https://sts.eu-west-1.amazonaws.com"},
                 {{"https://s3.amazonaws.com:443/"}, "https://sts.us-east-1.amazonaws.com"},
                 {{"https://bucket.vpce-1.s3.us-east-1.vpce.amazonaws.com"},
                  "https://sts.us-east-1.amazonaws.com"},
                 {{"https://s3.cn-north-1.amazonaws.com.cn", "cn-north-1"},
                  "https://sts.cn-north-1.amazonaws.com.cn"},
                 {{"https://minio-1.us-east-1.elb.amazonaws.com"}, ""},
                 {{"https://s3.amazonaws.com.example"}, ""},
                 {{"https://s3.example"}, ""}};
    for (size_t i = 0; i < COUNT(cases); i++) {
        struct buf url = {0};
        backup_s3_web_identity_default_url(&cases[i].s3, &url);
        cr_assert_str_eq(buf_text(&url), cases[i].url);
        buf_done(&url);
    }
}
