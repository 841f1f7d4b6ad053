test_sources = files(
  'driver/admin_requests_test.c',
  'driver/admin_test.c',
  'driver/driver_plan_test.c',
  'driver/driver_test.c',
  'driver/durability_test.c',
  'driver/group_test.c',
  'driver/heartbeat_test.c',
  'driver/hostile_test.c',
  'driver/joining_test.c',
  'driver/leadership_test.c',
  'driver/lease_test.c',
  'driver/range_ids_test.c',
  'driver/recovery_test.c',
  'driver/registration_test.c',
  'driver/upgrade_test.c',
  'driver/writers_test.c',
  'harness/calls.c',
  'harness/group.c',
  'harness/same_state.c',
  'oracle/oracle_test.c',
  'oracle/timestamps_test.c',
  'oracle/wall_clock_test.c',
  'report/access_test.c',
  'report/admin_lists_test.c',
  'report/inspect_test.c',
  'report/reports_test.c',
  'report/status_test.c',
  'state/backup_test.c',
  'state/formats_test.c',
  'state/join_tokens_test.c',
  'state/member_plan_test.c',
  'state/members_test.c',
  'state/people_test.c',
  'state/state_limits_test.c',
  'state/state_test.c',
  'view/spans_test.c',
  'view/survey_test.c',
  'view/view_test.c',
)
if test_sources.length() > 0
  test('placement', executable('test_placement', test_sources, dependencies: [criterion_dep, placement_dep]), timeout: 300)
endif

test('placement_history', executable('test_placement_history',
  'history/codec_test.c', 'history/fixture.c', 'history/holds_test.c', 'history/restoring_test.c',
  'harness/calls.c', 'harness/group.c', 'harness/same_state.c',
  dependencies: [criterion_dep, placement_dep]), timeout: 300)

# The planner, without the rest of placement.
plan_test_sources = files(
  'plan/plan_balance_test.c',
  'plan/plan_colocate_test.c',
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
