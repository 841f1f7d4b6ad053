flotilla_placement_sim = executable('flotilla_placement_sim',
  files('cluster.c', 'main.c', 'peers.c', 'scenarios.c', 'shares.c', 'sizes.c'), dependencies: [plan_dep],
  implicit_include_directories: false)

test('placement_scenarios', flotilla_placement_sim, timeout: 600, suite: 'program', priority: 2,
  args: ['--nodes', '30', '--ignore-time'])

flotilla_oracle_pauses = executable('flotilla_oracle_pauses',
  files('pauses.c', '../placement/harness/group.c', '../placement/harness/same_state.c'),
  dependencies: [placement_dep, memory_engine_dep], implicit_include_directories: false)

test('oracle_pauses', flotilla_oracle_pauses, timeout: 300, suite: 'program', args: ['--small'])
