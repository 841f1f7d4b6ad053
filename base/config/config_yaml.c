/* Walks libyaml's events. The states follow the only accepted shape:
 *
 *   stream start, document start, mapping start,
 *     { key, ( scalar | sequence start, { scalar }, sequence end
 *                   | mapping start, { scalar, scalar }, mapping end ) }
 *   mapping end, document end, stream end
 *
 * Duplicate keys are refused: which of two values counts is not for us to guess. */
#include "base/config/config_yaml.h"

#include <yaml.h>

#include "base/containers/hashmap.h"
#include "base/containers/list.h"
#include "base/memory.h"

struct seen_key {
    struct bytesmap_node node;
    struct buf name;
};

struct reader {
    yaml_parser_t parser;
    struct slice text;
    const struct config_yaml_receiver *receiver;
    struct buf *error;
    struct bytesmap seen;  /* of struct seen_key */
    struct buf key, value; /* of the pair being read, both ending in a NUL that counts */
    size_t key_line;
};

/* libyaml knows only the offset of a byte that it cannot decode. */
static void describe_wrong_byte(const struct reader *reader) {
    size_t line = 1;
    for (size_t at = 0; at < reader->parser.problem_offset && at < reader->text.len; at++)
        line += reader->text.data[at] == '\n';
    buf_printf(reader->error, "line %zu: not valid YAML: %s; save the file as UTF-8 text", line,
               reader->parser.problem);
}

static void describe_wrong_syntax(const struct reader *reader) {
    const yaml_parser_t *parser = &reader->parser;
    buf_printf(reader->error, "line %zu: not valid YAML: %s", parser->problem_mark.line + 1,
               parser->problem ? parser->problem : "unreadable");
    if (parser->context)
        buf_printf(reader->error, " (%s, from line %zu)", parser->context,
                   parser->context_mark.line + 1);
    if (reader->text.len > 0 && memchr(reader->text.data, '\t', reader->text.len))
        buf_printf(reader->error, "; the file has tabs, and YAML indents with spaces only");
}

/* Fetches the next event, which the caller deletes on OK. */
static enum status next_event(struct reader *reader, yaml_event_t *ret_event) {
    if (yaml_parser_parse(&reader->parser, ret_event)) return STATUS_OK;
    if (reader->parser.error == YAML_READER_ERROR)
        describe_wrong_byte(reader);
    else
        describe_wrong_syntax(reader);
    return STATUS_INVALID;
}

static enum status refuse(struct reader *reader, const yaml_event_t *event, const char *reason) {
    buf_printf(reader->error, "line %zu: %s", event->start_mark.line + 1, reason);
    return STATUS_INVALID;
}

/* Nothing at all, or one of YAML's ways to write it. */
static bool is_null(const yaml_event_t *event) {
    static const char *const spellings[] = {"", "~", "null", "Null", "NULL"};
    if (event->type != YAML_SCALAR_EVENT || !event->data.scalar.plain_implicit) return false;
    for (size_t i = 0; i < sizeof(spellings) / sizeof(spellings[0]); i++)
        if (strcmp((const char *)event->data.scalar.value, spellings[i]) == 0) return true;
    return false;
}

static enum status append_scalar(struct reader *reader, const yaml_event_t *event,
                                 struct buf *into) {
    struct slice text = slice_make(event->data.scalar.value, event->data.scalar.length);
    if (text.len > 0 && memchr(text.data, 0, text.len)) {
        return refuse(reader, event, "text must not contain a NUL byte");
    }
    if (text.len == 0 && event->data.scalar.style == YAML_PLAIN_SCALAR_STYLE) {
        return refuse(reader, event, "a value is missing (write \"\" for an empty text)");
    }
    if (is_null(event)) {
        return refuse(reader, event,
                      "a value is missing: null and ~ mean none in YAML (give one, or remove the "
                      "line; text goes in quotes)");
    }
    buf_append(into, text);
    return STATUS_OK;
}

static enum status read_items(struct reader *reader, bool is_map) {
    for (size_t count = 0;; count++) {
        yaml_event_t event;
        enum status status = next_event(reader, &event);
        if (status != STATUS_OK) return status;
        bool ended = event.type == YAML_SEQUENCE_END_EVENT || event.type == YAML_MAPPING_END_EVENT;
        if (!ended && event.type != YAML_SCALAR_EVENT) {
            status = refuse(reader, &event,
                            is_map ? "a map may hold plain values only"
                                   : "a list may hold plain values only");
        } else if (!ended) {
            if (count > 0) buf_append_byte(&reader->value, is_map && count % 2 == 1 ? '=' : ',');
            status = append_scalar(reader, &event, &reader->value);
        }
        yaml_event_delete(&event);
        if (ended || status != STATUS_OK) return status;
    }
}

static enum status read_value(struct reader *reader) {
    yaml_event_t event;
    enum status status = next_event(reader, &event);
    if (status != STATUS_OK) return status;
    bool is_map = event.type == YAML_MAPPING_START_EVENT;
    buf_clear(&reader->value);
    if (event.type == YAML_SCALAR_EVENT) {
        status = append_scalar(reader, &event, &reader->value);
    } else if (event.type == YAML_SEQUENCE_START_EVENT || is_map) {
        status = read_items(reader, is_map);
    } else {
        status = refuse(reader, &event, "a value must be plain or a list of plain values");
    }
    yaml_event_delete(&event);
    if (status != STATUS_OK) return status;
    buf_append_byte(&reader->value, 0);
    const struct config_yaml_pair pair = {.key = (const char *)reader->key.data,
                                          .value = (const char *)reader->value.data,
                                          .is_map = is_map,
                                          .line = reader->key_line};
    return reader->receiver->on_value(reader->receiver->ctx, &pair);
}

static enum status read_key(struct reader *reader, const yaml_event_t *event) {
    if (event->type != YAML_SCALAR_EVENT) return refuse(reader, event, "a key must be plain text");
    buf_clear(&reader->key);
    enum status status = append_scalar(reader, event, &reader->key);
    if (status != STATUS_OK) return status;
    if (bytesmap_get(&reader->seen, slice_from_buf(&reader->key))) {
        return refuse(reader, event, "the key is given twice");
    }
    struct seen_key *seen = MEMORY_NEW(struct seen_key);
    seen->name = buf_from_slice(slice_from_buf(&reader->key));
    bytesmap_put(&reader->seen, &seen->node, slice_from_buf(&seen->name));
    buf_append_byte(&reader->key, 0);
    reader->key_line = event->start_mark.line + 1;
    return STATUS_OK;
}

static enum status read_mapping(struct reader *reader) {
    for (;;) {
        yaml_event_t event;
        enum status status = next_event(reader, &event);
        if (status != STATUS_OK) return status;
        bool ended = event.type == YAML_MAPPING_END_EVENT;
        if (!ended) status = read_key(reader, &event);
        yaml_event_delete(&event);
        if (ended || status != STATUS_OK) return status;
        status = read_value(reader);
        if (status != STATUS_OK) return status;
    }
}

/* Outside the mapping there is only its frame, and exactly one document. */
static enum status read_stream(struct reader *reader) {
    unsigned documents = 0;
    for (;;) {
        yaml_event_t event;
        enum status status = next_event(reader, &event);
        if (status != STATUS_OK) return status;
        yaml_event_type_t type = event.type;
        if (type == YAML_DOCUMENT_START_EVENT && ++documents > 1) {
            status = refuse(reader, &event, "there must be one document only");
        } else if (type == YAML_MAPPING_START_EVENT) {
            status = read_mapping(reader);
        } else if ((type == YAML_SCALAR_EVENT && !is_null(&event)) ||
                   type == YAML_SEQUENCE_START_EVENT || type == YAML_ALIAS_EVENT) {
            status = refuse(reader, &event, "expected lines of `key: value`");
        }
        yaml_event_delete(&event);
        if (type == YAML_STREAM_END_EVENT || status != STATUS_OK) return status;
    }
}

enum status config_yaml_read(struct slice text, const struct config_yaml_receiver *receiver,
                             struct buf *error) {
    struct reader reader = {.text = text, .receiver = receiver, .error = error};
    /* It can only fail for want of memory. */
    if (!yaml_parser_initialize(&reader.parser)) {
        buf_printf(error, "out of memory");
        return STATUS_INVALID;
    }
    yaml_parser_set_input_string(&reader.parser, text.data, text.len);
    enum status status = read_stream(&reader);
    yaml_parser_delete(&reader.parser);

    struct bytesmap_node *node = bytesmap_next(&reader.seen, NULL);
    while (node) {
        struct seen_key *seen = CONTAINER_OF(node, struct seen_key, node);
        node = bytesmap_next(&reader.seen, node);
        buf_done(&seen->name);
        memory_free(seen);
    }
    bytesmap_done(&reader.seen);
    buf_done(&reader.key);
    buf_done(&reader.value);
    return status;
}
