sim_sources = files(
  'addresses.c', 'auditor.c', 'bank.c', 'bank_history.c', 'client_answers.c', 'client_guards.c', 'clients.c', 'detours.c', 'disk.c', 'fates.c', 'host.c',
  'linearizability.c', 'member.c',
  'nemesis.c', 'nemesis_members.c',
  'network.c', 'node.c', 'node_placement.c', 'node_reports.c',
  'operator.c', 'operator_errands.c', 'operator_machines.c',
  'planning.c',
  'ranges.c',
  'router.c',
  'rules.c', 'rules_bounds.c', 'rules_leases.c', 'rules_membership.c', 'rules_operator.c', 'rules_placement.c', 'rules_wire.c',
  'rules_status.c', 'scenario.c', 'sim.c', 'trace.c', 'watchers.c')
sim_sources += files('transactions.c', '../../bench/append.c', '../../bench/history.c')
sim_sources += files('commands.c', 'crash_points.c', 'orphans.c', 'programs.c', 'rules_locks.c', 'serial.c', 'workloads.c')
# Neither gRPC nor RocksDB: if this does not link, the layering is broken.
sim_deps = [base_dep, storage_dep, raft_dep, txn_dep, range_dep, placement_dep]
sim_lib = static_library('sim', sim_sources, dependencies: sim_deps, implicit_include_directories: false)
sim_deps += single_threaded_dep

flotilla_sim = executable('flotilla_sim', 'main.c', link_whole: sim_lib, dependencies: sim_deps,
  implicit_include_directories: false, include_directories: root_inc)

# A quick look in every test run; many more seeds by hand: ./dev sim.
test('simulated_clusters', flotilla_sim, timeout: 900, suite: 'program', priority: 3,
  args: ['--scenario', 'all', '--seconds', '6', '--jobs', '1', '--seeds', sanitized ? '24' : '200'])

if criterion_dep.found()
  test('sim', executable('test_sim', files('history_test.c', 'linearizability_test.c', 'serial_test.c', 'sim_test.c'),
    link_whole: sim_lib, dependencies: [criterion_dep] + sim_deps, implicit_include_directories: false,
    include_directories: root_inc), timeout: 300)
endif
