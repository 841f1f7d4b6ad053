# The planner is a library of its own: it knows nothing of placement but its view, and may include
# base/ only.
plan_sources = files(
  'balance.c', 'balance_leaders.c', 'balance_replicas.c',
  'colocate.c',
  'drain.c',
  'heat.c', 'hot.c',
  'loss.c',
  'memory.c', 'merge.c',
  'operators.c',
  'planner.c', 'problems.c',
  'repair.c', 'round.c', 'rules.c',
  'sets.c', 'share.c',
  'step.c',
  'target.c',
  'view.c',
)

plan_math_dep = meson.get_compiler('c').find_library('m')
plan_lib = static_library('plan', plan_sources, include_directories: root_inc, dependencies: [base_dep, plan_math_dep])
plan_dep = declare_dependency(link_with: plan_lib, include_directories: root_inc,
  dependencies: [base_dep, plan_math_dep])
