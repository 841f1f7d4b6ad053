subdir('backup')
subdir('etcd')
sim_capacity_sources = files(
  'capacity/cluster.c',
  'capacity/load.c',
  'capacity/machine.c',
  'capacity/workloads.c',
  'machines/processor.c',
)
sim_sources = sim_backup_sources + sim_etcd_sources + files(
  'planning.c',
  'ranges.c',
  'scenario.c',
  'sim.c',
  'trace.c',
  '../../bench/append.c',
  '../../bench/history.c',
  'capacity/slowdown.c',
  'clients/bank.c',
  'clients/bulk.c',
  'clients/client_answers.c',
  'clients/client_guards.c',
  'clients/clients.c',
  'clients/commands.c',
  'clients/erasure.c',
  'clients/fates.c', 'clients/flood.c', 'clients/steering.c',
  'clients/orphans.c',
  'clients/overload.c',
  'clients/programs.c',
  'clients/transactions.c',
  'clients/waiting.c',
  'clients/watchers.c',
  'clients/workloads.c',
  'duplicates/calls.c',
  'duplicates/run.c',
  'journals/bounds.c',
  'journals/journals.c',
  'journals/judge.c',
  'journals/readers.c',
  'journals/writers.c',
  'ledger/answers.c',
  'ledger/archiving.c',
  'ledger/authorizations.c',
  'ledger/books.c',
  'ledger/changes.c',
  'ledger/check.c',
  'ledger/choices.c',
  'ledger/counts.c',
  'ledger/drafter.c',
  'ledger/history.c',
  'ledger/payers.c',
  'ledger/repairs.c',
  'ledger/replay.c',
  'ledger/replies.c',
  'ledger/reports.c',
  'ledger/requests.c',
  'ledger/run.c',
  'ledger/verdict.c',
  '../layers/ledger/snapshot.c',
  'faults/copies.c',
  'faults/crash_points.c',
  'faults/detours.c',
  'faults/distance.c',
  'faults/full.c',
  'faults/laggard.c',
  'faults/nemesis.c',
  'faults/nemesis_members.c',
  'faults/operator.c',
  'faults/operator_errands.c',
  'faults/operator_machines.c',
  'faults/spikes.c',
  'faults/unfit.c',
  'machines/addresses.c',
  'machines/disk.c',
  'machines/disk_threads.c',
  'machines/gatherer.c',
  'machines/host.c',
  'machines/links.c',
  'machines/member.c',
  'machines/network.c',
  'machines/node.c',
  'machines/node_placement.c',
  'machines/node_reports.c',
  'machines/router.c',
  'rules/auditor.c',
  'rules/bank_history.c',
  'rules/disk_log.c',
  'rules/linearizability.c',
  'rules/peek.c',
  'rules/rules.c',
  'rules/rules_bounds.c',
  'rules/rules_cache.c',
  'rules/rules_permit.c',
  'rules/rules_health.c',
  'rules/rules_leases.c',
  'rules/rules_locks.c',
  'rules/rules_membership.c',
  'rules/rules_operator.c',
  'rules/rules_order.c',
  'rules/rules_expiry.c',
  'rules/rules_placement.c',
  'rules/rules_status.c',
  'rules/rules_wire.c',
  'rules/serial.c',
)
# Neither gRPC nor RocksDB: if this does not link, the layering is broken.
sim_deps = [base_dep, memory_engine_dep, raft_dep, txn_dep, range_dep, placement_dep, backup_dep,
            memory_objects_dep, leases_dep, ledger_dep, etcd_watch_dep, sim_etcd_clients_dep]
sim_lib = static_library('sim', sim_sources, dependencies: sim_deps, implicit_include_directories: false)
sim_capacity_lib = static_library('sim_capacity', sim_capacity_sources, dependencies: sim_deps,
  implicit_include_directories: false)
sim_deps = [declare_dependency(link_with: sim_capacity_lib)] + sim_deps
sim_deps += single_threaded_dep

flotilla_sim = executable('flotilla_sim', 'main.c', link_whole: sim_lib, dependencies: sim_deps,
  implicit_include_directories: false, include_directories: root_inc)

# A quick look in every test run. CI adds more seeds, and ./dev sim runs any number.
test('simulated_clusters', flotilla_sim, timeout: 900, suite: 'program', priority: 3,
  args: ['--scenario', 'all', '--seconds', '6', '--jobs', '1', '--seeds', sanitized or meson.is_cross_build() ? '24' : '41'])

idle_beats = executable('idle_beats', 'idle_beats.c',
  dependencies: [base_dep, memory_engine_dep, range_dep, single_threaded_dep],
  implicit_include_directories: false, include_directories: root_inc)
test('idle_beats', idle_beats, suite: 'program', timeout: 300,
  args: ['--nodes', sanitized ? '16' : '100', '--seconds', '1', '--beats-max', '240'])

scale_out = executable('scale_out', 'capacity/scale_out.c', dependencies: sim_deps,
  implicit_include_directories: false, include_directories: root_inc)
test('scale_out', scale_out, suite: 'program', timeout: 300,
  args: ['--nodes', '4', '--percent', '5', '--warm-up', '1', '--seconds', '1'])

if criterion_dep.found()
  test('sim', executable('test_sim', files('rules/history_test.c', 'rules/linearizability_test.c', 'rules/serial_test.c', 'sim_test.c'),
    link_whole: sim_lib, dependencies: [criterion_dep] + sim_deps, implicit_include_directories: false,
    include_directories: root_inc), timeout: 300, priority: 1)
endif
