#include "tests/raft/subject.h"

struct raft *subject;
struct group_node *subject_node;
struct raft_config subject_config;
static struct group *group;

void subject_init(void) {
    log_set_level(LOG_NONE);
    subject_config = group_config();
}

void subject_done(void) {
    if (group) group_free(group);
}

struct raft_conf_state subject_conf(const char *text) {
    struct raft_conf_state conf = {0};
    struct raft_id_set *sets[] = {&conf.voters, &conf.voters_outgoing, &conf.learners,
                                  &conf.learners_next};
    for (size_t set = 0; *text; text++) {
        if (*text == '/')
            set++;
        else
            sets[set]->ids[sets[set]->count++] = (uint64_t)(*text - '0');
    }
    return conf;
}

struct raft_conf_change subject_change(const char *text) {
    struct raft_conf_change change = {0};
    for (size_t at = 0; at < strlen(text); at += 3, change.count++) {
        change.changes[change.count].id = (uint64_t)(text[at + 1] - '0');
        if (text[at] == 'l') change.changes[change.count].kind = RAFT_CONF_ADD_LEARNER;
        if (text[at] == 'r') change.changes[change.count].kind = RAFT_CONF_REMOVE;
    }
    return change;
}

void subject_start(const char *conf) {
    subject_done();
    group = group_new(1, &subject_config);
    subject_node = &group->nodes[1];
    subject_node->disk.conf = subject_conf(conf);
    group_restart(group, 1);
    subject = subject_node->raft;
}

void subject_elect(void) {
    cr_assert_eq(raft_start_election(subject, RAFT_CAMPAIGN_VOTE), STATUS_OK);
    subject_drain();
    for (uint32_t at = 1; at < subject->progress.count; at++)
        HEAR(VOTE_RESPONSE, .from = subject->progress.items[at].id);
    cr_assert_eq(subject->role, RAFT_LEADER);
}

void subject_lead(const char *conf) {
    subject_start(conf);
    subject_elect();
    for (uint32_t at = 1; at < subject->progress.count; at++)
        subject_ack(subject->progress.items[at].id, 11);
    subject_forget_sent();
}

void subject_drain(void) {
    group_drain(group, 1);
}

void subject_forget_sent(void) {
    subject_drain();
    group_drop_messages(group);
}

enum status subject_hear(struct raft_message message) {
    subject_forget_sent();
    if (message.from == 0) message.from = 2;
    if (message.term == 0 && message.kind != RAFT_MSG_READ_INDEX) message.term = subject->term;
    enum status status = group_step(group, 1, message);
    subject_drain();
    return status;
}

const struct raft_message *subject_sent(enum raft_message_kind kind, uint64_t to) {
    subject_drain();
    return group_find(group, kind, 1, to);
}

void subject_ack(uint64_t from, uint64_t index) {
    HEAR(APPEND_RESPONSE, .from = from, .log.index = index);
}

void subject_tick(uint32_t ticks) {
    group_tick(group, 1, ticks);
    subject_drain();
}

enum status subject_propose(const char *text) {
    enum status status = group_propose(group, 1, text);
    subject_drain();
    return status;
}

void subject_append(const char *text) {
    struct raft_entry entry = {.id = {subject->term, subject->log.last.index + 1}};
    if (text) {
        const struct raft_conf_change change = subject_change(text);
        entry.kind = RAFT_ENTRY_CONF_CHANGE;
        entry.payload = raft_encode_conf_change(&change);
    }
    HEAR(APPEND, .log = subject->log.last, .entry_count = 1, .entries = &entry);
    payload_unref(entry.payload);
}

void subject_apply(const char *text) {
    struct raft_conf_change change = subject_change(text);
    if (change.count > 1) change.transition = RAFT_TRANSITION_EXPLICIT;
    subject_forget_sent();
    raft_apply_conf_change(subject, &change, NULL);
    subject_drain();
}
