rpc_gateway_sources = files(
  'answers.c',
  'auth.c',
  'call.c',
  'cluster.c',
  'gateway.c',
  'keep_alive.c',
  'kv.c',
  'lease.c',
  'lock.c',
  'members.c',
  'watch.c',
)

rpc_gateway_uses = [rpc_dep, etcd_kv_dep, etcd_lock_dep, etcd_watch_dep]
rpc_gateway_lib = static_library('rpc_gateway',
  rpc_gateway_sources + rpc_proto_headers + [etcd_generated[1]],
  implicit_include_directories: false,
  include_directories: [root_inc, rpc_proto_inc], dependencies: rpc_gateway_uses)
rpc_gateway_dep = declare_dependency(link_with: [rpc_gateway_lib, etcd_proto_lib],
  dependencies: rpc_gateway_uses)
