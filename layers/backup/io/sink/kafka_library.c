#include "layers/backup/io/sink/kafka_library.h"

#include "base/access/secret.h"
#include "base/assert.h"
#include "base/numbers.h"
#include "layers/backup/io/settings.h"

#define SCRAM_FIXED_VERSION 0x02060100 /* before 2.6.1, the last message repeats the nonce */

static const struct property {
    const char *name, *value;
    bool fixed; /* the feed's promises rest on it */
} properties[] = {
    {"enable.idempotence", "true", true},
    {"acks", "all", true},
    {"request.required.acks", "all", true},
    /* No message may overtake one that has failed or timed out. */
    {"enable.gapless.guarantee", "true", true},
    {"message.timeout.ms", "0", true},
    {"delivery.timeout.ms", "0", true},
    {"delivery.report.only.error", "false", true},
    /* A topic that a broker creates in place of a deleted one lacks the earlier changes. */
    {"allow.auto.create.topics", "false", true},
    {"partitioner", NULL, true},
    {"transactional.id", NULL, true},
    {"bootstrap.servers", NULL, true},
    {"metadata.broker.list", NULL, true},
    {"message.max.bytes", "16777216", false}, /* two values of 1 MiB, escaped sixfold */
    {"batch.size", "1000000", false},
    {"ssl.endpoint.identification.algorithm", "https", false}, /* `none` before version 2.0 */
    {"socket.nagle.disable", "true", false},
    {"client.id", "flotilla-feed", false},
    {0},
};

enum status backup_kafka_load(struct buf *error, struct backup_kafka_api *ret_api) {
    static const char *const names[] = {BACKUP_KAFKA_FUNCTIONS(BACKUP_LIBRARY_NAME) NULL};
    static const struct backup_library library = {"librdkafka.so.1", "librdkafka1", names};
    return backup_library_load(&library, error, ret_api);
}

/* Returns what is wrong, or NULL. The library's own text may quote a password. */
static const char *set(const struct backup_kafka_api *api, rd_kafka_conf_t *conf, struct slice name,
                       struct slice value) {
    struct secret name_text = secret_from_slice(name), value_text = secret_from_slice(value);
    char ignored[1];
    const rd_kafka_conf_res_t result =
        api->rd_kafka_conf_set(conf, (const char *)name_text.data, (const char *)value_text.data,
                               ignored, sizeof(ignored));
    secret_done(&name_text);
    secret_done(&value_text);
    if (result == RD_KAFKA_CONF_OK) return NULL;
    return result == RD_KAFKA_CONF_UNKNOWN ? "librdkafka has no such property; see its manual"
                                           : "librdkafka refuses the value; see its manual";
}

static bool is_fixed(struct slice name) {
    const struct slice topic = SLICE_LITERAL("topic."); /* the library skips it */
    if (slice_has_prefix(name, topic))
        name = slice_make(name.data + topic.len, name.len - topic.len);
    for (const struct property *property = properties; property->name; property++)
        if (slice_equal(name, slice_from_text(property->name))) return property->fixed;
    return false;
}

static enum status set_from_file(const struct backup_kafka_api *api, rd_kafka_conf_t *conf,
                                 const char *path, struct buf *error) {
    struct secret text;
    const enum status read = secret_read_file(path, error, &text);
    if (read != STATUS_OK) return read == STATUS_UNAVAILABLE ? read : STATUS_INVALID;
    struct backup_settings settings = {.rest = slice_from_secret(&text)};
    const char *problem = NULL;
    while (!problem) {
        const enum status status = backup_settings_next(&settings);
        if (status == STATUS_NOT_FOUND) break;
        if (status != STATUS_OK)
            problem = "write `name=value`";
        else if (is_fixed(settings.name))
            problem = "the feed controls this property; remove the line";
        else
            problem = set(api, conf, settings.name, settings.value);
    }
    secret_done(&text);
    if (problem) buf_printf(error, "%s, line %u: %s", path, settings.line, problem);
    return problem ? STATUS_INVALID : STATUS_OK;
}

enum status backup_kafka_configure(const struct backup_kafka_api *api, rd_kafka_conf_t *conf,
                                   struct slice brokers, const char *properties_file,
                                   struct buf *error) {
    const char *problem = set(api, conf, SLICE_LITERAL("bootstrap.servers"), brokers);
    for (const struct property *property = properties; property->name && !problem; property++)
        if (property->value)
            problem =
                set(api, conf, slice_from_text(property->name), slice_from_text(property->value));
    if (problem) {
        buf_printf(error, "librdkafka refuses the feed's settings; install version 2.0 or later");
        return STATUS_INVALID;
    }
    return *properties_file ? set_from_file(api, conf, properties_file, error) : STATUS_OK;
}

void backup_kafka_limit_batches(const struct backup_kafka_api *api, rd_kafka_conf_t *conf,
                                size_t bytes) {
    struct buf value = {0};
    buf_printf(&value, "%d", (int)min_u64(max_u64(bytes, 1), INT32_MAX));
    const char *problem = set(api, conf, SLICE_LITERAL("batch.size"), slice_from_buf(&value));
    ASSERT(!problem);
    buf_done(&value);
}

bool backup_kafka_has_tls(const struct backup_kafka_api *api, const rd_kafka_conf_t *conf) {
    char protocol[32] = "";
    size_t size = sizeof(protocol);
    return api->rd_kafka_conf_get(conf, "security.protocol", protocol, &size) == RD_KAFKA_CONF_OK &&
           (strcmp(protocol, "ssl") == 0 || strcmp(protocol, "sasl_ssl") == 0);
}

bool backup_kafka_has_faulty_scram(const struct backup_kafka_api *api,
                                   const rd_kafka_conf_t *conf) {
    char mechanism[32] = "";
    size_t size = sizeof(mechanism);
    return api->rd_kafka_version() < SCRAM_FIXED_VERSION &&
           api->rd_kafka_conf_get(conf, "sasl.mechanisms", mechanism, &size) == RD_KAFKA_CONF_OK &&
           slice_has_prefix(slice_from_text(mechanism), SLICE_LITERAL("SCRAM-"));
}
