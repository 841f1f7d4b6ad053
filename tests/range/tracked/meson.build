test('range_tracked', executable('test_range_tracked', 'tracked_test.c',
  '../../layers/backup/restore/site.c', '../../layers/backup/archive/fixture.c', '../harness/solo.c',
  dependencies: [criterion_dep, backup_dep, memory_objects_dep, range_cluster_dep,
                 single_threaded_dep]), timeout: 300)
