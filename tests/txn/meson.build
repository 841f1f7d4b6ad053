test_sources = files('command_test.c', 'evaluate_test.c', 'fence_test.c', 'harness.c', 'model_test.c', 'number_test.c',
  'shared_locks_test.c', 'sweep_test.c', 'transaction_test.c')
test_sources += files('formats_test.c', 'lock_table_test.c', 'phases_test.c', 'wait_queue_test.c')
test_sources += files('group_guards_test.c', 'group_test.c', 'journal_test.c', 'part_rows_test.c')
test_sources += files('account_test.c', 'cache_loan_test.c', 'dead_spans_test.c', 'newest_cache_test.c', 'short_form_test.c')
test_sources += files('clear_test.c', 'load_test.c', 'version_guards_test.c')
if test_sources.length() > 0
  test('txn', executable('test_txn', test_sources, dependencies: [criterion_dep, txn_dep]), timeout: 300)
endif
