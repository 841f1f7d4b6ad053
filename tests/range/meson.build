test_sources = files('bounded_test.c', 'drain_test.c', 'faults_test.c', 'gather_test.c', 'hostile_test.c', 'install_test.c', 'life_test.c', 'members_chaos_test.c', 'room_test.c', 'members_test.c', 'overload_test.c', 'parts_test.c', 'positions_test.c', 'quiet_test.c', 'ranges_chaos_test.c', 'request_test.c', 'router_chaos_test.c', 'router_fake.c', 'router_overload_test.c',
  'router_ranges_test.c', 'router_reads_test.c', 'router_stages_test.c', 'router_replicas_test.c', 'router_test.c', 'snapshot_test.c', 'stages_test.c', 'stale_test.c', 'store_test.c')
test_sources += files('lock_wait_test.c', 'router_locks_test.c', 'router_transaction_test.c')
test_sources += files('update_locks_test.c', 'lock_rules_test.c', 'interactive_rules_test.c')
test_sources += files('coordinator_script.c', 'coordinator_test.c', 'coordinator_conflicts_test.c')
test_sources += files('coordinator_stall_test.c')
test_sources += files('authorize_test.c', 'router_users_test.c')
test_sources += files('activity_test.c', 'ids_test.c', 'promise_test.c')
test_sources += files('checksum_test.c', 'compare_test.c', 'unsafe_recovery_test.c')
test_sources += files('forget_test.c', 'read_at_test.c')
test_sources += files('solo.c', 'admission_test.c', 'applying_test.c',
  'history_test.c', 'peers_test.c', 'proposal_test.c', 'serving_test.c', 'watching_test.c',
  'formats_test.c', 'worker_test.c')
test_sources += files('catch_up_test.c', 'cluster_locks.c')
test_sources += files('removal_test.c', 'split_race_test.c', 'split_test.c', 'watch_test.c')
test_sources += files('merge_test.c', 'migration_test.c')
test_sources += files('router_wire.c', 'router_calls_test.c', 'router_map_test.c',
  'router_positions_test.c', 'router_rows_test.c', 'router_search_test.c')
test_sources += files('script.c', 'merge_rules_test.c', 'split_rules_test.c')
test_sources += files('receive_rules_test.c', 'send_rules_test.c', 'change_rules_test.c')
test_sources += files('order_rules_test.c', 'restart_rules_test.c')
test_sources += files('format_rules_test.c', 'plan_rules_test.c')
test_sources += files('orders_test.c', 'replica_goal_test.c')
test_sources += files('router_interactive_test.c', 'router_watch_test.c', 'split_point_test.c')
if not threads_only
  test('range', executable('test_range', test_sources,
    dependencies: [criterion_dep, range_cluster_dep, single_threaded_dep]), timeout: 900, priority: 2)
endif

# The tests that start threads: all that the thread sanitizer runs of this folder.
test('range_threads', executable('test_range_threads', 'audit_test.c', 'inline_test.c', 'script.c',
  'worker_rules_test.c',
  dependencies: [criterion_dep, range_cluster_dep]), timeout: 300)
