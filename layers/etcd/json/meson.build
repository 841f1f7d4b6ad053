etcd_json_lib = static_library('rpc_etcd_json',
  files('api.c', 'health.c', 'parse.c', 'render.c'), etcd_generated[1],
  implicit_include_directories: false, include_directories: rpc_proto_inc, dependencies: http_dep)
etcd_json_dep = declare_dependency(link_with: [etcd_json_lib, etcd_proto_lib], dependencies: http_dep)
