/* Settings of the gRPC core that hold for a whole process. libflotilla leaves them to its host. */
#ifndef FLOTILLA_RPC_GRPC_COMPAT_PROGRAM_H
#define FLOTILLA_RPC_GRPC_COMPAT_PROGRAM_H

/* Keeps the core's log off standard error (GRPC_VERBOSITY), and has the loops' threads read the
 * sockets where the core still offers that (GRPC_EXPERIMENTS). A variable that the user has set
 * wins, even if it is empty.
 *
 * It changes the environment for a moment: call it before any loop or thread is started. A newer
 * core ignores variables that are set after this call. */
void rpc_core_prepare_program(void);

#endif
