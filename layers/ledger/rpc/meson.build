ledger_rpc_sources = files(
  'abandoned_ledgers.c',
  'admission.c',
  'batch.c',
  'client.c',
  'client_replies.c',
  'client_requests.c',
  'expiry.c',
  'message_limits.c',
  'paused_ledgers.c',
  'paused_report.c',
  'requests.c',
  'responses.c',
  'service.c',
)

# Without gRPC's core, as in rpc/: the programs and libflotilla.so link different ones.
ledger_rpc_lib = static_library('ledger_rpc', ledger_rpc_sources + rpc_proto_headers,
  implicit_include_directories: false, include_directories: [root_inc, rpc_proto_inc],
  dependencies: [ledger_dep] + rpc_uses + rpc_private)
ledger_rpc_dep = declare_dependency(link_with: ledger_rpc_lib, dependencies: [ledger_dep, rpc_dep])
