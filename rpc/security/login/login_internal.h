/* A login, as login.c renews it and login_token.c reads it. */
#ifndef FLOTILLA_RPC_SECURITY_LOGIN_LOGIN_INTERNAL_H
#define FLOTILLA_RPC_SECURITY_LOGIN_LOGIN_INTERNAL_H

#include <pthread.h>

#include "base/access/secret.h"
#include "rpc/grpc/loop.h"
#include "rpc/security/login/login.h"

struct rpc_login {
    _Atomic uint32_t sharers; /* owners besides the first */
    struct buf user;          /* with a zero byte */
    struct secret password;
    struct rpc_loop *loop; /* of the thread, once that runs */
    struct rpc_timer timer;
    struct rpc_failover *servers;
    bool decided; /* a server has checked the password */
    bool asking;  /* a login is under way */
    bool closing;
    struct rpc_task hasten;          /* logs in at once */
    _Atomic uint64_t hasten_from_us; /* an earlier rejection is final */

    pthread_mutex_t mutex; /* of the token */
    struct secret token;
    _Atomic uint64_t generation;
    _Atomic uint64_t renewal_us; /* when the token is to be renewed; UINT64_MAX: it was refused */
};

#endif
