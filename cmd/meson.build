subdir('console/web')

cmd_sources = files(
  'admin/admin.c', 'admin/admin_ask.c', 'admin/admin_health.c', 'admin/admin_security.c',
  'admin/admin_members.c', 'admin/admin_placement.c', 'admin/admin_contention.c', 'admin/admin_ranges.c', 'server/advertise.c', 'admin/admin_replicas.c', 'admin/admin_split.c', 'admin/admin_status.c', 'admin/admin_status_node.c', 'bench/bench.c', 'bench/bench_hot_issuer.c', 'bench/bench_key_value.c',
  'bench/bench_limits.c', 'bench/bench_overload.c', 'bench/bench_raft.c', 'bench/bench_stages.c', 'bench/bench_timestamps.c',
  'admin/cert.c', 'local/child.c', 'local/cluster_root.c', 'commands.c', 'common.c', 'admin/confirm.c', 'server/daemon.c', 'kv/delete.c',
  'local/demo.c', 'local/demo_certificates.c', 'local/demo_cluster.c', 'local/dev_cluster.c', 'server/disk_watch.c', 'kv/get.c', 'kv/kv.c', 'server/member_identity.c', 'server/node.c', 'server/node_identity.c',
  'server/placement.c', 'server/placement_join.c', 'kv/put.c', 'server/roster_file.c', 'server/router.c', 'kv/scan.c', 'security_options.c', 'signals.c', 'cli/suggest.c', 'kv/watch.c',
  'kv/write.c', 'kv/write_parts.c')
cmd_sources += files('admin/admin_check.c', 'admin/admin_unsafe_recover.c', 'admin/maintenance.c', 'server/placement_backup.c', 'admin/admin_join_token.c')
cmd_sources += files('server/cluster_metrics.c')
cmd_sources += files('server/cluster_age.c', 'server/plaintext.c', 'server/security_past.c')
cmd_sources += files('admin/admin_upgrade.c', 'server/cold_upgrade.c')
cmd_sources += files('cli/option_tables.c')
cmd_sources += files('console/cluster.c', 'console/collector.c', 'console/console.c', 'console/heat_map.c',
  'console/history.c', 'console/http.c', 'console/parameters.c', 'console/views.c') + web_source
cmd_sources += files('top/screen.c', 'top/top.c', 'top/top_frame.c')
cmd_sources += files('admin/admin_users.c', 'cli/password.c')
cmd_sources += files('bench/bench_append.c', 'bench/bench_increment.c', 'kv/txn.c')
cmd_sources += files('cli/complete.c', 'cli/completion.c', 'cli/help.c', 'cli/manual.c', 'cli/terminal.c')
cmd_sources += files('shell/shell.c', 'shell/shell_child.c', 'shell/shell_complete.c', 'shell/shell_editor.c', 'shell/shell_words.c')
cmd_sources += files('kv/export.c', 'kv/import.c', 'rows/json_row.c', 'rows/line_reader.c', 'cli/progress.c', 'admin/refused.c', 'kv/span.c')
cmd_sources += files('rows/csv_columns.c', 'rows/csv_record.c', 'rows/csv_table.c', 'rows/export_check.c',
  'rows/export_frame.c', 'rows/row_reader.c', 'rows/whole_file.c')

cmd_sources += vcs_tag(input: 'version.c.in', output: 'version.c',
  command: [find_program('version.sh').full_path(), meson.project_source_root()])

# jemalloc replaces the allocator of the whole process, RocksDB and gRPC included; the sanitizers
# and valgrind bring allocators of their own.
malloc_dep = []
if get_option('jemalloc') and not sanitized
  malloc_dep = dependency('jemalloc')
endif

# `./dev libraries` marks what it builds.
library_args = []
foreach name, library : {'ROCKSDB': rocksdb_dep, 'GRPC': grpc_core_dep}
  library_args += '-DFLOTILLA_@0@="@1@, @2@"'.format(name, library.version(),
    library.get_variable('flotilla_build', default_value: 'of the system'))
endforeach
cmd_deps = [base_dep, storage_dep, storage_rocksdb_dep, range_dep, placement_dep, rpc_dep, http_dep, bench_dep, library_dep]
cmd_deps += dependency('libedit').partial_dependency(link_args: true, links: true)
cmd_lib = static_library('cmd', cmd_sources,
  implicit_include_directories: false,
  c_args: library_args,
  include_directories: root_inc, dependencies: cmd_deps)
cmd_dep = declare_dependency(link_with: cmd_lib, include_directories: root_inc, dependencies: cmd_deps)

flotilla_exe = executable('flotilla', 'main.c', implicit_include_directories: false, include_directories: root_inc,
  dependencies: [cmd_dep, malloc_dep], pie: true, install: true)

subdir('generated')
