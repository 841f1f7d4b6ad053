# ./dev itself, as far as it can be tried without building anything.
test('dev', find_program('dev_test.py'), suite: 'program', args: meson.project_build_root())
test('version', find_program('version_test.py'), suite: 'program')

# The router is one state machine, whose files share one header: they are left out.
test('calls_in_range_go_down', find_program('../../.dev/circles.py'), args: [range_lib, 'router_'],
  suite: 'program')

test('no_symbol_in_the_namespace_of_rocksdb', find_program('../../.dev/foreign_symbols.py'),
  args: [base_lib, storage_lib, storage_rocksdb_lib, raft_lib, raft_host_lib, txn_lib, range_lib,
         plan_lib, placement_lib, rpc_lib, rpc_etcd_lib, http_lib, library_lib, bench_lib, cmd_lib],
  suite: 'program')

test('calls_in_cmd_go_down', find_program('../../.dev/circles.py'), args: cmd_lib, suite: 'program')
