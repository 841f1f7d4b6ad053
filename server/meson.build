server_sources = files(
  'advertise.c',
  'bootstrap.c',
  'client_loops.c',
  'cluster_metrics.c',
  'cold_upgrade.c',
  'daemon.c',
  'disk_watch.c',
  'isolation_watch.c',
  'node.c',
  'node_options.c',
  'placement.c',
  'placement_backup.c',
  'placement_join.c',
  'router.c',
  'systemd.c',
  'identity/member_identity.c',
  'identity/new_identity.c',
  'identity/new_identity_placement.c',
  'identity/node_identity.c',
  'identity/node_predecessor.c',
  'identity/node_role.c',
  'identity/roster_file.c',
  'identity/security_past.c',
)

server_deps = [storage_rocksdb_dep, backup_dep, rpc_gateway_dep, etcd_json_dep, program_dep,
               console_dep, ledger_rpc_dep]
server_lib = static_library('server', server_sources,
  implicit_include_directories: false, include_directories: root_inc, dependencies: server_deps)
server_dep = declare_dependency(link_with: server_lib, dependencies: server_deps)
