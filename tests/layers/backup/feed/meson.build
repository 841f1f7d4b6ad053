test('backup_feed', executable('test_backup_feed',
  'feed_test.c', 'files_test.c', '../../../range/harness/router_wire.c',
  dependencies: [criterion_dep, backup_dep, memory_objects_dep, single_threaded_dep]),
  suite: 'layers')
