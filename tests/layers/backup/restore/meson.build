test('backup_restore', executable('test_backup_restore',
  'import_test.c', 'restore_test.c', 'sender_test.c', 'site.c', 'splits_test.c',
  '../archive/fixture.c', '../../../range/harness/solo.c',
  dependencies: [criterion_dep, backup_dep, memory_objects_dep, range_cluster_dep,
                 single_threaded_dep]), timeout: 300, suite: 'layers')
