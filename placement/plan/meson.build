# The planner is a library of its own: it knows nothing of placement but its view, and may include
# base/ only.
plan_sources = files(
  'balance.c',
  'dedicate.c',
  'exposure.c',
  'fitness.c',
  'follow.c',
  'heat.c',
  'memory.c',
  'operators.c',
  'peers.c', 'planner.c', 'problems.c',
  'round.c',
  'schedulers/balance_leaders.c', 'schedulers/balance_replicas.c', 'schedulers/colocate.c',
  'schedulers/consolidate.c',
  'schedulers/drain.c', 'schedulers/few_peers.c', 'schedulers/hot.c', 'schedulers/isolate.c',
  'schedulers/loss.c',
  'schedulers/merge.c', 'schedulers/relieve.c', 'schedulers/repair.c', 'schedulers/rules.c',
  'sets.c', 'share.c', 'sizes.c',
  'stand_in.c', 'step.c',
  'target.c',
  'view.c',
)

plan_math_dep = meson.get_compiler('c').find_library('m')
plan_lib = static_library('plan', plan_sources, include_directories: root_inc, dependencies: [base_dep, plan_math_dep])
plan_dep = declare_dependency(link_with: plan_lib, include_directories: root_inc,
  dependencies: [base_dep, plan_math_dep])
