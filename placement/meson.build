subdir('plan')

placement_sources = files(
  'admin_access.c',
  'admin_print.c',
  'admin_ranges.c',
  'alarms.c',
  'birth.c',
  'backup.c',
  'restore.c',
  'command.c',
  'driver.c',
  'driver_admin.c',
  'driver_apply.c',
  'driver_clock.c',
  'driver_heartbeat.c',
  'driver_members.c',
  'driver_plan.c',
  'driver_raft.c',
  'driver_range_ids.c', 'driver_register.c',
  'driver_status.c',
  'driver_timestamps.c',
  'events.c',
  'inspect.c',
  'join_tokens.c',
  'member_plan.c',
  'members.c',
  'messages.c',
  'metrics.c',
  'options.c',
  'promise.c',
  'settings.c', 'slow.c',
  'state.c',
  'state_people.c',
  'state_records.c',
  'status_print.c',
  'survey.c',
  'timestamps.c',
  'spans.c', 'view.c',
  'wall_clock.c',
)
placement_sources += files('cluster_version.c', 'driver_upgrade.c', 'upgrade.c')

# This folder has a limits.h of its own: it must not stand in for the system's.
placement_lib = static_library('placement', placement_sources,
  implicit_include_directories: false,
  include_directories: root_inc, dependencies: [base_dep, plan_dep, storage_dep, raft_host_dep])
placement_dep = declare_dependency(link_with: placement_lib, include_directories: root_inc,
  dependencies: [base_dep, plan_dep, storage_dep, raft_host_dep])
