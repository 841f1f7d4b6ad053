#include "base/telemetry/otlp.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/json.h"

enum { SPAN_KIND_INTERNAL = 1, SPAN_KIND_SERVER = 2 };
enum { STATUS_CODE_ERROR = 2 };

/* What the spans of one trace share. */
struct span_writer {
    cJSON *spans;
    struct prng *ids;
    uint64_t trace_id[2], root_id;
    uint64_t begin_unix_us;
};

/* The encoding has every 64-bit number as a string. */
static void add_digits(cJSON *object, const char *name, uint64_t value) {
    char digits[sizeof("18446744073709551615")];
    (void)snprintf(digits, sizeof(digits), "%" PRIu64, value); /* It fits. */
    json_add_text(object, name, digits);
}

static void add_attribute(cJSON *attributes, const struct trace_attribute *attribute) {
    cJSON *item = json_add_object(attributes, NULL);
    json_add_text(item, "key", attribute->name);
    cJSON *value = json_add_object(item, "value");
    if (attribute->text)
        json_add_text(value, "stringValue", attribute->text);
    else
        add_digits(value, attribute->number > INT64_MAX ? "stringValue" : "intValue",
                   attribute->number);
}

static void add_resource(cJSON *parent, const struct otlp_resource *resource) {
    const struct trace_attribute all[] = {{"service.name", resource->service},
                                          {"service.version", resource->version},
                                          {"host.name", resource->host},
                                          {"process.pid", .number = resource->pid}};
    cJSON *attributes = json_add_array(json_add_object(parent, "resource"), "attributes");
    for (size_t i = 0; i < sizeof(all) / sizeof(all[0]); i++)
        add_attribute(attributes, &all[i]);
}

static uint64_t new_id(struct prng *ids) {
    return prng_between(ids, 1, INT64_MAX); /* 0 means none */
}

static cJSON *add_span(const struct span_writer *writer, const struct trace_stage *stage,
                       uint64_t id) {
    bool is_root = id == writer->root_id;
    uint64_t begin_us = writer->begin_unix_us + stage->offset_us;
    cJSON *span = json_add_object(writer->spans, NULL);
    json_add_hex(span, "traceId", slice_make(writer->trace_id, sizeof(writer->trace_id)));
    json_add_hex(span, "spanId", slice_make(&id, sizeof(id)));
    if (!is_root) json_add_hex(span, "parentSpanId", slice_make(&writer->root_id, sizeof(id)));
    json_add_text(span, "name", stage->name);
    json_add_u64(span, "kind", is_root ? SPAN_KIND_SERVER : SPAN_KIND_INTERNAL);
    add_digits(span, "startTimeUnixNano", begin_us * 1000);
    add_digits(span, "endTimeUnixNano", (begin_us + stage->duration_us) * 1000);
    return span;
}

static void add_caller(cJSON *attributes, const struct caller *caller) {
    const struct trace_attribute all[] = {
        {"user", caller->user}, {"address", caller->address}, {"client", caller->name}};
    for (size_t i = 0; i < sizeof(all) / sizeof(all[0]); i++)
        if (all[i].text[0]) add_attribute(attributes, &all[i]);
}

static void add_root(const struct span_writer *writer, const struct trace *trace) {
    const struct trace_stage whole = {.name = trace->name, .duration_us = trace->duration_us};
    cJSON *span = add_span(writer, &whole, writer->root_id);
    cJSON *attributes = json_add_array(span, "attributes");
    for (const struct trace_attribute *each = trace->attributes; each->name; each++)
        add_attribute(attributes, each);
    add_caller(attributes, &trace->caller);
    if (trace->failed) json_add_u64(json_add_object(span, "status"), "code", STATUS_CODE_ERROR);
}

void otlp_append_trace(struct buf *out, const struct otlp_resource *resource,
                       const struct trace *trace, struct prng *ids) {
    cJSON *message = json_object();
    cJSON *of_resource = json_add_object(json_add_array(message, "resourceSpans"), NULL);
    add_resource(of_resource, resource);
    cJSON *of_scope = json_add_object(json_add_array(of_resource, "scopeSpans"), NULL);
    json_add_text(json_add_object(of_scope, "scope"), "name", "flotilla");
    const struct span_writer writer = {.spans = json_add_array(of_scope, "spans"),
                                       .ids = ids,
                                       .trace_id = {prng_next(ids), new_id(ids)},
                                       .root_id = new_id(ids),
                                       .begin_unix_us = trace->end_unix_us - trace->duration_us};
    add_root(&writer, trace);
    for (const struct trace_stage *stage = trace->stages; stage->name; stage++)
        (void)add_span(&writer, stage, new_id(ids)); /* Nothing is added to it. */
    json_print_take(out, message);
    buf_append_byte(out, '\n');
}
