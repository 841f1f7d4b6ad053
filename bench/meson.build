bench_sources = files(
  'append.c',
  'books.c',
  'history.c',
  'holds.c',
  'hot_issuer.c',
  'issuers.c',
  'key_value.c',
  'ledger.c',
  'load.c',
  'opening.c',
  'orders.c',
  'orders_audit.c',
  'payments.c',
  'report.c',
  'session.c',
  'stages.c',
  'stages_report.c',
  'transfers.c',
  'verify.c',
  'zipf.c',
  'roof/allocation.c',
  'roof/raft_group.c',
  'roof/roof.c',
  'roof/roof_disk.c',
  'roof/roof_engine.c',
  'roof/roof_rpc.c',
  'roof/roof_socket.c',
)

# A client of etcd's API, for the comparing benchmark: no part of a server.
rpc_etcd_lib = static_library('rpc_etcd',
  ['etcd_client/client.c', 'etcd_client/messages.c', 'etcd_client/update.c', etcd_generated[1]],
  implicit_include_directories: false,
  include_directories: [root_inc, rpc_proto_inc], dependencies: [rpc_dep])
rpc_etcd_dep = declare_dependency(link_with: [rpc_etcd_lib, etcd_proto_lib], include_directories: root_inc,
  dependencies: [rpc_dep])

math_dep = meson.get_compiler('c').find_library('m')

# This folder has a limits.h of its own: it must not stand in for the system's.
bench_lib = static_library('bench', bench_sources, implicit_include_directories: false,
  include_directories: root_inc, dependencies: [base_dep, storage_dep, storage_rocksdb_dep, txn_dep, router_dep, ledger_rpc_dep, rpc_etcd_dep, math_dep])
bench_dep = declare_dependency(link_with: bench_lib, include_directories: root_inc,
  dependencies: [base_dep, storage_dep, storage_rocksdb_dep, txn_dep, router_dep, ledger_rpc_dep, rpc_etcd_dep, math_dep])
