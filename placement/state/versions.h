/* The cluster versions, up to CLUSTER_VERSION_OLDEST, at which placement's commands or their
 * effects changed. These numbers are frozen.
 *
 * Nothing serves below that version, but a member still applies older entries before it migrates
 * (driver/migration.c), and a backup may be older. Each must have the effect that its release gave
 * it, or members would diverge. Later versions are in base/control/features.h. */
#ifndef FLOTILLA_PLACEMENT_STATE_VERSIONS_H
#define FLOTILLA_PLACEMENT_STATE_VERSIONS_H

#define PLACEMENT_SINCE_BACKUPS 5U            /* history holds and restores */
#define PLACEMENT_SINCE_USER_LIMITS 6U        /* limits on the rates of users */
#define PLACEMENT_SINCE_COPY_CHECKS 7U        /* predecessors of nodes, and sites of placement */
#define PLACEMENT_SINCE_LEDGERS 7U            /* audit rules, `append`, and holds of tenants */
#define PLACEMENT_SINCE_POLICY_PARTS 7U       /* users and roles are stored in parts */
#define PLACEMENT_SINCE_RESTORE_MOMENTS 7U    /* a phase records when its restore ended */
#define PLACEMENT_SINCE_STANDBYS 7U           /* roles of clusters */
#define PLACEMENT_SINCE_ACCOUNTS 8U           /* permissions on ledgers */
#define PLACEMENT_SINCE_CLOSED_SITES 8U       /* successors, and clusters that begin closed */
#define PLACEMENT_SINCE_PLAINTEXT_REPORTS 8U  /* the expiry of writes in plaintext */
#define PLACEMENT_SINCE_ROLE_COPIES 8U        /* nodes keep copies of the cluster's role */
#define PLACEMENT_SINCE_SEAMLESS_SWITCHES 8U  /* planned switches continue the history */
#define PLACEMENT_SINCE_ADMIN_REQUEST_IDS 9U  /* ids of administrative requests */
#define PLACEMENT_SINCE_CARD_PAYMENTS 9U      /* the permission `ledger-force` */
#define PLACEMENT_SINCE_DRILLS 9U             /* drills, and lasting reopenings */
#define PLACEMENT_SINCE_RESTORED_PLACEMENT 9U /* nodes bring back settings, feeds and late nodes \
                                               */
#define PLACEMENT_SINCE_SAFEGUARDS 9U         /* a standby follows the setting `safeguards` */
#define PLACEMENT_SINCE_UPTIME_HOLDS 9U       /* history holds do not count outages */
#define PLACEMENT_SINCE_COPIED_BACKUPS 10U    /* nodes keep the holds of single backups too */
#define PLACEMENT_SINCE_INNER_RULES 10U       /* rules for some keys of another rule */
#define PLACEMENT_SINCE_ISOLATION 10U         /* isolated prefixes */
#define PLACEMENT_SINCE_NODE_WEIGHTS 10U      /* weights of nodes */
#define PLACEMENT_SINCE_TUPLE_GRANTS 10U      /* grants on the prefix of a tuple */

#endif
