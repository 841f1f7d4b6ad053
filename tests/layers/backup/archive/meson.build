test('backup_archive', executable('test_backup_archive',
  'chain_test.c', 'damage_test.c', 'fixture.c', 'following_test.c', 'format_test.c', 'model_test.c',
  'scale_test.c',
  dependencies: [criterion_dep, backup_dep, memory_objects_dep, single_threaded_dep]), timeout: 300,
  suite: 'layers')
