test('ledger', executable('test_ledger',
  'check_test.c',
  'races_test.c',
  dependencies: [criterion_dep, ledger_dep, single_threaded_dep]),
  timeout: 300)
