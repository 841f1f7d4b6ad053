rpc_backup_sources = files(
)

# Only their headers: the libraries are loaded when a target needs them.
on_demand = []
foreach name : ['libcurl', 'rdkafka']
  on_demand += dependency(name).partial_dependency(compile_args: true, includes: true)
endforeach

rpc_backup_lib = static_library('rpc_backup', rpc_backup_sources + rpc_proto_headers,
  implicit_include_directories: false,
  include_directories: [root_inc, rpc_proto_inc], dependencies: [rpc_dep, backup_dep, on_demand])
rpc_backup_dep = declare_dependency(link_with: rpc_backup_lib, dependencies: [rpc_dep, backup_dep])
