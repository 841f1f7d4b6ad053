test('ledger', executable('test_ledger',
  'check_test.c',
  'formats_test.c',
  'judge_test.c',
  'memory_test.c',
  'races_test.c',
  'validate_test.c',
  dependencies: [criterion_dep, ledger_dep, single_threaded_dep]),
  timeout: 300)
