subdir('web')

console_sources = files(
  'cluster.c',
  'collector.c',
  'console.c',
  'contention.c',
  'data.c',
  'data_relay.c',
  'heat_map.c',
  'history.c',
  'http.c',
  'labels.c',
  'leases.c',
  'node_history.c',
  'parameters.c',
  'reading/accounts.c',
  'reading/balances.c',
  'reading/keys.c',
  'reading/reading.c',
  'reading/transfers.c',
  'relay.c',
  'routers.c',
  'views.c',
) + web_source

console_deps = [http_dep, ledger_rpc_dep, program_dep]
console_lib = static_library('console', console_sources + rpc_proto_headers,
  implicit_include_directories: false, include_directories: [root_inc, rpc_proto_inc],
  dependencies: console_deps)
console_dep = declare_dependency(link_with: console_lib, dependencies: console_deps)
