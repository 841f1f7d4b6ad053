# What the deterministic libraries use: etcd's messages, but no gRPC.
etcd_logic_uses = declare_dependency(sources: etcd_generated[1], link_with: etcd_proto_lib,
  include_directories: rpc_proto_inc, dependencies: [protobuf_c_dep, leases_dep])

subdir('kv')
subdir('lock')
subdir('watch')
subdir('server')
subdir('json')
subdir('import')
