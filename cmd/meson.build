cmd_sources = files(
  'commands.c',
  'common.c',
  'dial.c',
  'maintenance.c',
  'moment.c',
  'security_options.c',
  'signals.c',
  'stop_deadline.c',
  'admin/activity_print.c',
  'admin/activity_servers.c',
  'admin/admin.c',
  'admin/admin_activity.c',
  'admin/admin_ask.c',
  'admin/admin_check.c',
  'admin/admin_contention.c',
  'admin/admin_holds.c',
  'admin/admin_join_token.c',
  'admin/admin_members.c',
  'admin/admin_placement.c',
  'admin/admin_ranges.c',
  'admin/admin_replicas.c',
  'admin/admin_security.c',
  'admin/admin_split.c',
  'admin/admin_status.c',
  'admin/admin_status_clients.c',
  'admin/admin_status_limits.c',
  'admin/admin_status_node.c',
  'admin/admin_unsafe_recover.c',
  'admin/admin_upgrade.c',
  'admin/admin_users.c',
  'admin/cert.c',
  'admin/erase/ask.c',
  'admin/erase/command.c',
  'admin/erase/report.c',
  'admin/erase/steps.c',
  'admin/print.c',
  'admin/way_out.c',
  'bench/bench.c',
  'bench/bench_append.c',
  'bench/bench_hot_issuer.c',
  'bench/bench_holds.c',
  'bench/bench_increment.c',
  'bench/bench_key_value.c',
  'bench/bench_limits.c',
  'bench/bench_overload.c',
  'bench/bench_payments.c',
  'bench/bench_raft.c',
  'bench/bench_stages.c',
  'bench/bench_timestamps.c',
  'cli/command_tree.c',
  'cli/complete.c',
  'cli/completion.c',
  'cli/confirm.c',
  'cli/help.c',
  'cli/manual.c',
  'cli/output.c',
  'cli/password.c',
  'cli/progress.c',
  'cli/suggest.c',
  'cli/terminal.c',
  'kv/delete.c',
  'kv/delete_span.c',
  'kv/export.c',
  'kv/get.c',
  'kv/idempotency.c',
  'kv/import.c',
  'kv/import_etcd.c',
  'kv/import_history.c',
  'kv/kv.c',
  'kv/look_up.c',
  'kv/put.c',
  'kv/scan.c',
  'kv/span.c',
  'kv/statement.c',
  'kv/steps.c',
  'kv/txn.c',
  'kv/watch.c',
  'kv/write.c',
  'kv/write_parts.c',
  'leases/ask.c',
  'leases/elect.c',
  'leases/hold.c',
  'leases/holder.c',
  'leases/lease.c',
  'leases/lock.c',
  'leases/print.c',
  'leases/subcommand.c',
  'local/child.c',
  'local/cluster_root.c',
  'local/demo.c',
  'local/demo_certificates.c',
  'local/demo_cluster.c',
  'local/dev_cluster.c',
  'rows/csv_columns.c',
  'rows/csv_record.c',
  'rows/csv_table.c',
  'rows/export_check.c',
  'rows/export_file.c',
  'rows/export_frame.c',
  'rows/json_row.c',
  'rows/key_repeats.c',
  'rows/line_reader.c',
  'rows/row_reader.c',
  'admin/placement_backup.c',
  'shell/shell.c',
  'shell/shell_child.c',
  'shell/shell_complete.c',
  'shell/shell_editor.c',
  'shell/shell_words.c',
  'top/figures.c',
  'top/screen.c',
  'top/text.c',
  'top/top.c',
  'top/top_frame.c',
) + console_sources + server_sources
subdir('backup')
subdir('ledger')
subdir('setup')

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
  origin = library.get_variable('flotilla_build', default_value: 'of the system')
  if name == 'ROCKSDB' and rocksdb_unsafe
    origin += ', UNSAFE: it can lose rows'
  endif
  library_args += '-DFLOTILLA_@0@="@1@, @2@"'.format(name, library.version(), origin)
endforeach
cmd_deps = [base_dep, storage_dep, storage_rocksdb_dep, router_dep, placement_dep, rpc_dep, http_dep, bench_dep, library_dep]
cmd_deps += [rpc_backup_dep, rpc_gateway_dep, etcd_json_dep, etcd_import_dep]
cmd_deps += dependency('libedit').partial_dependency(link_args: true, links: true)
cmd_lib = static_library('cmd', cmd_sources,
  implicit_include_directories: false,
  c_args: library_args,
  include_directories: root_inc, dependencies: cmd_deps)
cmd_dep = declare_dependency(link_with: cmd_lib, include_directories: root_inc, dependencies: cmd_deps)

flotilla_exe = executable('flotilla', 'main.c', implicit_include_directories: false, include_directories: root_inc,
  dependencies: [cmd_dep, malloc_dep], pie: true, install: true)

subdir('generated')
