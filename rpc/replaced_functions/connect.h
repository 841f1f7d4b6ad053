/* A busy link loses packets, and now and then their repetition too. Linux then waits 200 ms or
 * more, in which Raft's stream is silent for longer than an election time-out. So the program's
 * connections wait less: those that connect() dials, and those that accept4() lets in. */
#ifndef FLOTILLA_RPC_REPLACED_FUNCTIONS_CONNECT_H
#define FLOTILLA_RPC_REPLACED_FUNCTIONS_CONNECT_H

void rpc_retransmit_sooner(int fd); /* any thread */

#endif
