# Runs public conformance data through the Raft core: flotilla_conformance DIR [--diff].
executable('flotilla_conformance',
  'cases.c', 'confchange_cases.c', 'describe.c', 'main.c', 'modes.c', 'quorum_cases.c',
  'synchronous.c', 'trace_cases.c', 'trace_group.c', dependencies: [base_dep, raft_simulation_dep])
