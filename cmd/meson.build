cmd_sources = files(
  'admin.c', 'admin_ask.c', 'admin_health.c', 'admin_security.c',
  'admin_members.c', 'admin_placement.c', 'admin_contention.c', 'admin_ranges.c', 'advertise.c', 'admin_replicas.c', 'admin_split.c', 'admin_status.c', 'admin_status_node.c', 'bench.c', 'bench_hot_issuer.c', 'bench_key_value.c',
  'bench_limits.c', 'bench_overload.c', 'bench_raft.c', 'bench_stages.c', 'bench_timestamps.c',
  'cert.c', 'child.c', 'cluster_root.c', 'commands.c', 'common.c', 'confirm.c', 'daemon.c', 'delete.c',
  'demo.c', 'demo_certificates.c', 'demo_cluster.c', 'dev_cluster.c', 'disk_watch.c', 'get.c', 'kv.c', 'member_identity.c', 'node.c', 'node_identity.c',
  'placement.c', 'placement_join.c', 'put.c', 'roster_file.c', 'router.c', 'scan.c', 'security_options.c', 'signals.c', 'suggest.c', 'watch.c',
  'write.c', 'write_parts.c')
cmd_sources += files('admin_check.c', 'admin_unsafe_recover.c', 'maintenance.c', 'placement_backup.c', 'admin_join_token.c')
cmd_sources += files('cluster_metrics.c')
cmd_sources += files('cluster_age.c', 'plaintext.c', 'security_past.c')
cmd_sources += files('admin_upgrade.c', 'cold_upgrade.c')
cmd_sources += files('option_tables.c')
cmd_sources += files('console/cluster.c', 'console/collector.c', 'console/console.c', 'console/heat_map.c',
  'console/history.c', 'console/http.c', 'console/parameters.c', 'console/views.c') + web_source
cmd_sources += files('screen.c', 'top.c', 'top_frame.c')
cmd_sources += files('admin_users.c', 'password.c')
cmd_sources += files('bench_append.c', 'bench_increment.c', 'txn.c')
cmd_sources += files('complete.c', 'completion.c', 'help.c', 'manual.c', 'terminal.c')
cmd_sources += files('shell.c', 'shell_child.c', 'shell_complete.c', 'shell_editor.c', 'shell_words.c')
cmd_sources += files('export.c', 'import.c', 'json_row.c', 'line_reader.c', 'progress.c', 'refused.c', 'span.c')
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
