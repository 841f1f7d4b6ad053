test('leases', executable('test_leases', 'holds_test.c', 'leases_test.c', 'rig.c',
  'overdue_test.c', 'payments_test.c',
  'sale_test.c', 'give_back_refusals_test.c',
  'renewals_test.c', '../range/harness/cluster_locks.c',
  'lock_queue_test.c', 'expiring_test.c', 'repeats_test.c',
  dependencies: [criterion_dep, range_cluster_dep, leases_dep, single_threaded_dep]),
  timeout: 300)
