test_sources = files(
  'access_test.c',
  'admin_test.c',
  'driver_plan_test.c', 'driver_test.c',
  'group.c',
  'group_test.c', 'hostile_test.c', 'join_tokens_test.c',
  'member_plan_test.c', 'members_test.c',
  'oracle_test.c', 'people_test.c', 'range_ids_test.c',
  'spans_test.c', 'state_test.c', 'status_test.c',
  'timestamps_test.c',
  'view_test.c',
  'backup_test.c',
  'wall_clock_test.c',
)
test_sources += files(
  'calls.c', 'inspect_test.c', 'lease_test.c', 'same_state.c', 'admin_lists_test.c',
  'admin_requests_test.c', 'heartbeat_test.c', 'joining_test.c', 'leadership_test.c',
  'recovery_test.c', 'registration_test.c', 'durability_test.c',
  'formats_test.c', 'reports_test.c', 'state_limits_test.c', 'survey_test.c', 'upgrade_test.c',
)
if test_sources.length() > 0
  test('placement', executable('test_placement', test_sources, dependencies: [criterion_dep, placement_dep]), timeout: 300)
endif

# The planner, without the rest of placement.
plan_test_sources = files(
  'plan_balance_test.c',
  'plan_drain_test.c',
  'plan_fixture.c',
  'plan_cases.c', 'plan_choices_test.c', 'plan_history_test.c', 'plan_round_test.c',
  'plan_levelling_test.c',
  'plan_merge_test.c',
  'plan_operators_test.c',
  'plan_repair_test.c',
  'plan_rules_test.c',
)
test('placement_plan', executable('test_placement_plan', plan_test_sources, dependencies: [criterion_dep, plan_dep]),
  timeout: 300)
