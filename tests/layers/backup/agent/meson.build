test('backup_agent', executable('test_backup_agent', 'agent_test.c', 'source.c',
  dependencies: [criterion_dep, backup_dep, memory_objects_dep, single_threaded_dep]), timeout: 300,
  suite: 'layers')
