/* Between placement's plain structs, range/'s types and the protos of placement.proto. Inside rpc/
 * only. Everything made here lives in the arena or borrows from its source: nothing is freed. */
#ifndef FLOTILLA_RPC_PLACEMENT_MESSAGES_H
#define FLOTILLA_RPC_PLACEMENT_MESSAGES_H

#include "flotilla/v1/placement.pb-c.h"
#include "placement/once.h"
#include "placement/placement.h"
#include "range/protocol/descriptor.h"
#include "rpc/grpc/message.h"

#define PLACEMENT_METHOD(name) "/flotilla.v1.Placement/" name

Flotilla__V1__PlacementOutcome *placement_outcome_to_proto(struct arena *arena, enum status status,
                                                           struct slice text,
                                                           uint32_t retry_after_ms);
/* The same; NOT_LEADER says where the leading member is, as far as this one knows. */
Flotilla__V1__PlacementOutcome *placement_outcome_of(struct arena *arena,
                                                     const struct placement_driver *driver,
                                                     enum status status, struct slice text,
                                                     uint32_t retry_after_ms);
/* A ListMembersResponse, and its outcome. The results borrow from the arena. */
struct placement_member_list;
enum status placement_read_members(struct arena *arena, struct slice response,
                                   struct slice *ret_text,
                                   struct placement_member_list *ret_list) MUST_CHECK;
Flotilla__V1__PlacementOutcome__Code placement_code_from_status(enum status status);
/* A missing outcome is OK, as proto3 has it; an unknown code is UNAVAILABLE. */
enum status placement_status_from_code(Flotilla__V1__PlacementOutcome__Code code);
/* `from` may be NULL. */
struct placement_request_id placement_request_id_from_proto(const Flotilla__V1__ChangeId *from);

Flotilla__V1__PlacementDescriptor *
placement_descriptor_to_proto(struct arena *arena, const struct placement_descriptor *from);
Flotilla__V1__PlacementDescriptor *
placement_range_descriptor_to_proto(struct arena *arena, const struct range_descriptor *from);
/* The results' bufs borrow: never grown, never freed. INVALID: too many replicas, zero ids, an
 * empty span. */
enum status placement_descriptor_from_proto(const Flotilla__V1__PlacementDescriptor *from,
                                            struct placement_descriptor *ret) MUST_CHECK;
enum status placement_range_descriptor_from_proto(const Flotilla__V1__PlacementDescriptor *from,
                                                  struct range_descriptor *ret) MUST_CHECK;

/* Borrows. INVALID, with a line in the log: no node's id, or no address that can be dialled. */
enum status placement_address_from_proto(const Flotilla__V1__PlacementNodeAddress *from,
                                         struct placement_node_address *ret) MUST_CHECK;
Flotilla__V1__PlacementNodeAddress **
placement_addresses_to_proto(struct arena *arena, const struct placement_node_address *nodes,
                             uint32_t count);

Flotilla__V1__PlacementOrder **placement_orders_to_proto(struct arena *arena,
                                                         const struct placement_order *orders,
                                                         uint32_t count);
/* Borrows. INVALID: no range, no operator, or a kind that this version does not know. */
enum status placement_order_from_proto(const Flotilla__V1__PlacementOrder *from,
                                       struct placement_order *ret) MUST_CHECK;

#endif
