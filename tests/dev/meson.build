# ./dev itself, as far as it can be tried without building anything.
test('dev', find_program('dev_test.py'), suite: 'program', args: meson.project_build_root(),
  timeout: 120)
test('runner', find_program('runner_test.py'), suite: 'program', timeout: 120)
test('stalls', find_program('stalls_test.py'), suite: 'program', timeout: 120)
test('needs', find_program('needs_test.py'), suite: 'program', timeout: 300)
test('sources', find_program('sources_test.py'), suite: 'program', timeout: 120)
test('layering', find_program('layering_test.py'), suite: 'program')
test('duplicates', find_program('duplicates_test.py'), suite: 'program')
test('manual_names', find_program('manual_names_test.py'), suite: 'program', timeout: 120)
test('version', find_program('version_test.py'), suite: 'program', timeout: 120)
test('client_versions', find_program('client_versions_test.py'), suite: 'program')
test('symbol_checks', find_program('symbol_checks_test.py'), suite: 'program')
test('bill_of_materials', find_program('../package/bom_test.py'), suite: 'program',
  args: [flotilla_exe, flotilla_so], timeout: 120)

libraries = [base_lib, storage_lib, storage_rocksdb_lib, raft_host_lib, txn_lib, range_lib, router_lib, leases_lib, plan_lib,
             placement_lib, rpc_lib, rpc_etcd_lib, http_lib, library_lib, bench_lib, cmd_lib,
             backup_lib, rpc_backup_lib, etcd_import_lib, etcd_json_lib, etcd_kv_lib, etcd_lock_lib,
             etcd_watch_lib, rpc_gateway_lib, program_lib, console_lib, server_lib, ledger_lib,
             ledger_rpc_lib, text_lib, ledger_files_lib]

# Raft's core is one state machine, whose files may call each other.
foreach library : libraries
  test('calls_in_@0@_go_down'.format(library.name()), find_program('../../.dev/circles.py'),
    args: library, suite: 'program')
endforeach

test('no_symbol_in_the_namespace_of_rocksdb', find_program('../../.dev/foreign_symbols.py'),
  args: libraries + raft_lib, suite: 'program')
