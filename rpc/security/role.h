/* Who may call a method. Each method has one role (RPC_METHOD in rpc/grpc/server/server.h);
 * authorize.c checks it before the request is read. A permission that is named here is one on the
 * whole cluster. */
#ifndef FLOTILLA_RPC_SECURITY_ROLE_H
#define FLOTILLA_RPC_SECURITY_ROLE_H

enum rpc_role {
    RPC_ROLE_ANYONE = 1,    /* also without a certificate: login, join, Role. Unary and small */
    RPC_ROLE_AUTHENTICATED, /* every user and every server */
    RPC_ROLE_USER,          /* every user; the handler checks the permissions */
    RPC_ROLE_MONITOR,       /* users with the permission monitor or admin */
    RPC_ROLE_ADMIN,         /* users with the permission admin */
    RPC_ROLE_OBSERVER,      /* routers, nodes, users with monitor, admin, or backup anywhere */
    RPC_ROLE_REQUESTER,     /* routers, nodes, users; the handler checks the permissions */
    RPC_ROLE_CLUSTER,       /* routers, nodes, members of placement */
    RPC_ROLE_ROUTER,        /* routers, and nodes: each has a router inside */
    RPC_ROLE_NODE_OR_ADMIN, /* nodes, and the users of RPC_ROLE_ADMIN */
    RPC_ROLE_NODE,
    RPC_ROLE_PLACEMENT,
    RPC_ROLE_END,
};

#endif
