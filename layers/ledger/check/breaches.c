/* Entries that have passed a floor or a freeze. Only the transfer's record says whether it was
 * forced, and that arrives later. */
#include "layers/ledger/check/pass.h"

struct suspect {
    struct bytesmap_node node; /* its key is the transfer's id */
    bool is_forced;
};

struct breach {
    struct list_node link;
    const struct suspect *suspect;
    struct slice account, key;
    const char *rule;
};

static struct suspect *find_suspect(const struct ledger_pass *pass, struct slice id) {
    struct bytesmap_node *node = bytesmap_get(&pass->suspects, id);
    return node ? CONTAINER_OF(node, struct suspect, node) : NULL;
}

void ledger_pass_note_breach(struct ledger_pass *pass, const struct ledger_finding *finding,
                             const char *rule) {
    struct arena *arena = &pass->arena;
    struct suspect *suspect = find_suspect(pass, finding->transfer);
    if (!suspect) {
        suspect = arena_alloc(arena, sizeof(*suspect));
        *suspect = (struct suspect){0};
        bytesmap_put(&pass->suspects, &suspect->node, arena_copy(arena, finding->transfer));
    }
    struct breach *breach = arena_alloc(arena, sizeof(*breach));
    *breach = (struct breach){.suspect = suspect,
                              .account = arena_copy(arena, finding->account),
                              .key = arena_copy(arena, finding->key),
                              .rule = rule};
    list_push_back(&pass->breaches, &breach->link);
}

void ledger_pass_note_forced(struct ledger_pass *pass, struct slice id) {
    struct suspect *suspect = find_suspect(pass, id);
    if (suspect) suspect->is_forced = true;
}

void ledger_pass_report_breaches(struct ledger_pass *pass) {
    LIST_FOR_EACH (link, &pass->breaches) {
        const struct breach *breach = CONTAINER_OF(link, struct breach, link);
        const struct ledger_finding finding = {LEDGER_DAMAGE_BROKEN_TERMS, breach->account,
                                               breach->suspect->node.key, breach->key};
        if (!breach->suspect->is_forced) ledger_pass_report(pass, finding, "%s", breach->rule);
    }
}
