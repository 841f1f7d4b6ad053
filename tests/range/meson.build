test_sources = files('bounded_test.c', 'node/drain_test.c', 'faults_test.c', 'write/gather_test.c', 'hostile_test.c', 'snapshot/install_test.c', 'replica/life_test.c', 'admin/members_chaos_test.c', 'node/room_test.c', 'admin/members_test.c', 'worker/overload_test.c', 'parts_test.c', 'write/positions_test.c', 'worker/quiet_test.c', 'ranges_chaos_test.c', 'request_test.c', 'router/router_chaos_test.c', 'harness/router_fake.c', 'router/router_overload_test.c',
  'router/router_ranges_test.c', 'router/router_reads_test.c', 'router/router_stages_test.c', 'router/router_replicas_test.c', 'router/router_test.c', 'snapshot/snapshot_test.c', 'stats/stages_test.c', 'read/stale_test.c', 'store_test.c')
test_sources += files('locks/lock_wait_test.c', 'router/coordinator/router_locks_test.c', 'router/coordinator/router_transaction_test.c')
test_sources += files('locks/update_locks_test.c', 'locks/lock_rules_test.c', 'router/interactive/interactive_rules_test.c')
test_sources += files('harness/coordinator_script.c', 'router/coordinator/coordinator_test.c', 'router/coordinator/coordinator_conflicts_test.c')
test_sources += files('router/coordinator/coordinator_stall_test.c')
test_sources += files('worker/authorize_test.c', 'router/router_users_test.c')
test_sources += files('stats/activity_test.c', 'node/ids_test.c', 'node/promise_test.c')
test_sources += files('repair/checksum_test.c', 'repair/compare_test.c', 'repair/unsafe_recovery_test.c')
test_sources += files('gc/forget_test.c', 'read/read_at_test.c')
test_sources += files('harness/solo.c', 'worker/admission_test.c', 'write/applying_test.c',
  'history_test.c', 'worker/peers_test.c', 'write/proposal_test.c', 'worker/serving_test.c', 'read/watching_test.c',
  'formats_test.c', 'worker/worker_test.c')
test_sources += files('replica/catch_up_test.c', 'harness/cluster_locks.c')
test_sources += files('replica/removal_test.c', 'split_merge/split_race_test.c', 'split_merge/split_test.c', 'read/watch_test.c')
test_sources += files('split_merge/merge_test.c', 'node/migration_test.c')
test_sources += files('harness/router_wire.c', 'router/router_calls_test.c', 'router/router_map_test.c',
  'router/router_positions_test.c', 'router/router_rows_test.c', 'router/router_search_test.c')
test_sources += files('harness/script.c', 'split_merge/merge_rules_test.c', 'split_merge/split_rules_test.c')
test_sources += files('snapshot/receive_rules_test.c', 'snapshot/send_rules_test.c', 'admin/change_rules_test.c')
test_sources += files('admin/order_rules_test.c', 'replica/restart_rules_test.c')
test_sources += files('format_rules_test.c', 'repair/plan_rules_test.c')
test_sources += files('admin/orders_test.c', 'admin/replica_goal_test.c')
test_sources += files('router/interactive/router_interactive_test.c', 'router/router_watch_test.c', 'split_merge/split_point_test.c')
if not threads_only
  test('range', executable('test_range', test_sources,
    dependencies: [criterion_dep, range_cluster_dep, single_threaded_dep]), timeout: 900, priority: 2)
endif

# The tests that start threads: all that the thread sanitizer runs of this folder.
test('range_threads', executable('test_range_threads', 'worker/audit_test.c', 'worker/inline_test.c', 'harness/script.c',
  'worker/worker_rules_test.c',
  dependencies: [criterion_dep, range_cluster_dep]), timeout: 300)
