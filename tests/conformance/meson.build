# Runs public conformance data through the Raft core: flotilla_conformance DIR [--diff].
conformance = executable('flotilla_conformance',
  'cases.c', 'confchange_cases.c', 'describe.c', 'main.c', 'modes.c', 'quorum_cases.c',
  'synchronous.c', 'trace_cases.c', 'trace_group.c', dependencies: [base_dep, raft_simulation_dep])

if not sanitized
  test('conformance', find_program('run.sh'), suite: 'program',
    args: [conformance, meson.project_source_root() / '../shared/conformance'])
endif
