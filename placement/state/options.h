/* What people have set, as part of the replicated state: settings by key, and rules by key span.
 * Values are kept as text, as they were given: what they mean, and which keys there are, only the
 * member that leads needs to know (settings.h, planning.c). So a newer program may have more of
 * both. */
#ifndef FLOTILLA_PLACEMENT_OPTIONS_H
#define FLOTILLA_PLACEMENT_OPTIONS_H

#include "base/codec.h"
#include "base/status.h"
#include "placement/limits.h"
#include "placement/state/isolation.h"
#include "placement/state/kept_splits.h"

struct placement_setting {
    struct buf key, value; /* the value is never empty */
};

/* What is wanted of the ranges that begin in [start, end). */
struct placement_rule {
    struct slice start, end;  /* user keys; end empty: to the end of the key space */
    uint32_t replicas;        /* voters; odd */
    struct slice spread_over; /* a level: in different places down to it. Empty: as usual */
    struct slice replicas_in; /* "zone=a": all replicas are there; empty: anywhere */
    struct slice leader_in;   /* likewise */
    bool followers_only;      /* replicas_in does not hold for the leader's replica */
};

/* A rule that is kept: its slices point into `bytes`. */
struct placement_kept_rule {
    struct placement_rule rule;
    struct buf bytes; /* as placement_rule_encode writes it */
};

struct placement_option_set {
    struct placement_setting *settings; /* ascending by key */
    uint32_t setting_count;
    struct placement_kept_rule *rules; /* ascending by start, without overlap */
    uint32_t rule_count;
    struct placement_isolations isolations;
    struct placement_kept_splits splits;
};

void placement_options_done(struct placement_option_set *options);

/* Empty: not set. */
struct slice placement_options_get(const struct placement_option_set *options, struct slice key);
/* An empty value takes the setting away. TOO_LARGE: there are too many. */
enum status placement_options_set(struct placement_option_set *options, struct slice key,
                                  struct slice value) MUST_CHECK;

/* Takes the place of the rule that begins at the same key; 0 replicas: takes that away. MISMATCH:
 * it would overlap another one, or there is none to take away; TOO_LARGE. */
enum status placement_options_set_rule(struct placement_option_set *options,
                                       const struct placement_rule *rule) MUST_CHECK;
/* Sets a rule for some keys of another, which goes on for the rest of its keys. MISMATCH: no one
 * rule covers them all; TOO_LARGE. */
enum status placement_options_set_rule_within(struct placement_option_set *options,
                                              const struct placement_rule *rule) MUST_CHECK;
/* The rule of a range that begins there; NULL: none. */
const struct placement_rule *placement_options_rule(const struct placement_option_set *options,
                                                    struct slice start);

/* The most replicas that any key is to have. `factor` holds for the keys without a rule. */
uint32_t placement_options_replicas_max(const struct placement_option_set *options,
                                        uint32_t factor);
/* The replicas that the range [start, end) is to have. A write under any rule may need the
 * cluster's own rows (txn/reserved.h), so a range that holds some of these gets the most. */
uint32_t placement_options_replicas(const struct placement_option_set *options, uint32_t factor,
                                    struct slice start, struct slice end);

/* start, end: varint length ‖ bytes, each ‖ replicas varint, plus 64 for followers only ‖
 * spread over, replicas in, leader in: likewise. */
void placement_rule_encode(struct buf *out, const struct placement_rule *rule);
/* Borrows. Checks what a rule must be to be kept; a failure sticks to the decoder. */
void placement_rule_decode(struct decoder *in, struct placement_rule *ret_rule);

/* settings varint count ‖ (key, value: varint length ‖ bytes)* ‖ rules varint count,
 * plus 512 if isolated prefixes follow, plus 1024 if kept splits do ‖ rule* ‖ those prefixes
 * (isolation.h) ‖ those splits (kept_splits.h) */
void placement_options_encode(struct buf *out, const struct placement_option_set *options);
/* Into empty ones. A failure sticks to the decoder. */
void placement_options_decode(struct decoder *in, struct placement_option_set *options);

void placement_options_check(const struct placement_option_set *options);

/* The first key within (start, end) at which a rule or an isolated prefix begins or ends; empty:
 * none. Borrowed until the options change. */
struct slice placement_options_border(const struct placement_option_set *options,
                                      struct slice start, struct slice end);

#endif
