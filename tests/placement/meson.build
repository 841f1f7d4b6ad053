test_sources = files(
  'report/access_test.c',
  'driver/admin_test.c',
  'driver/driver_plan_test.c', 'driver/driver_test.c',
  'harness/group.c',
  'driver/group_test.c', 'driver/hostile_test.c', 'state/join_tokens_test.c',
  'state/member_plan_test.c', 'state/members_test.c',
  'oracle/oracle_test.c', 'state/people_test.c', 'driver/range_ids_test.c',
  'view/spans_test.c', 'state/state_test.c', 'report/status_test.c',
  'oracle/timestamps_test.c',
  'view/view_test.c',
  'state/backup_test.c',
  'oracle/wall_clock_test.c',
)
test_sources += files(
  'harness/calls.c', 'report/inspect_test.c', 'driver/lease_test.c', 'harness/same_state.c', 'report/admin_lists_test.c',
  'driver/admin_requests_test.c', 'driver/heartbeat_test.c', 'driver/joining_test.c', 'driver/leadership_test.c',
  'driver/recovery_test.c', 'driver/registration_test.c', 'driver/durability_test.c',
  'state/formats_test.c', 'report/reports_test.c', 'state/state_limits_test.c', 'view/survey_test.c', 'driver/upgrade_test.c',
)
if test_sources.length() > 0
  test('placement', executable('test_placement', test_sources, dependencies: [criterion_dep, placement_dep]), timeout: 300)
endif

# The planner, without the rest of placement.
plan_test_sources = files(
  'plan/plan_balance_test.c',
  'plan/plan_drain_test.c',
  'plan/plan_fixture.c',
  'plan/plan_cases.c', 'plan/plan_choices_test.c', 'plan/plan_history_test.c', 'plan/plan_round_test.c',
  'plan/plan_levelling_test.c',
  'plan/plan_merge_test.c',
  'plan/plan_operators_test.c',
  'plan/plan_repair_test.c',
  'plan/plan_rules_test.c',
)
test('placement_plan', executable('test_placement_plan', plan_test_sources, dependencies: [criterion_dep, plan_dep]),
  timeout: 300)
