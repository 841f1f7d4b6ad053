leases_sources = files(
  'attachments.c',
  'call.c',
  'confirm.c',
  'give_back_batch.c',
  'give_backs.c',
  'hold_state.c',
  'holds.c',
  'leases.c',
  'list.c',
  'lock/queue.c',
  'lock/rows.c',
  'reaper.c',
  'reaper/batch.c',
  'reaper/checkpoint.c',
  'reaper/entries.c',
  'reaper/finish.c',
  'reaper/follow.c',
  'reaper/reap.c',
  'renew.c',
  'rows.c',
  'sweeper.c',
  'write.c',
)

range_leases_lib = static_library('range_leases', leases_sources,
  implicit_include_directories: false, include_directories: root_inc,
  dependencies: [range_dep, dependency('libcrypto', version: '>=3.0', include_type: 'system')])
range_leases_dep = declare_dependency(link_with: range_leases_lib, dependencies: range_dep)
