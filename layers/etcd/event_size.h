/* What an event counts for, beside two copies of its key and one of each value. */
#ifndef FLOTILLA_ETCD_EVENT_SIZE_H
#define FLOTILLA_ETCD_EVENT_SIZE_H

#define ETCD_WATCHER_EVENT_BYTES 128U  /* in a watcher, or in a message */
#define ETCD_DELETION_EVENT_BYTES 160U /* in the limit of a write (docs/etcd/README.md) */

/* Both compare their sums with ROUTER_WATCH_TRANSACTION_BYTES_MAX. The router's own measure does
 * not matter: it hands a larger transaction to the watcher in parts, which the watcher joins. */
_Static_assert(ETCD_WATCHER_EVENT_BYTES <= ETCD_DELETION_EVENT_BYTES,
               "a watcher tells a deletion that was admitted in one response");

#endif
