test('library_symbols', find_program('symbols.py'), args: [flotilla_so, flotilla_exe],
  suite: 'program')

# It needs a cluster: tests/cluster/clients/library_test.py runs it.
if criterion_dep.found()
  executable('calls', 'accounts.c', 'calls.c', 'deadlines.c', 'idempotency.c', 'leases.c',
    'ledger.c', 'transactions.c', include_directories: include_directories('../../..'),
    dependencies: [criterion_dep, flotilla_dep, threads_dep])
  test('tuple', executable('test_tuple', 'tuple_test.c',
    dependencies: [criterion_dep, flotilla_dep, base_dep]))
endif

# For tests/cluster/clients/scenarios_test.py.
executable('driver', 'driver.c', dependencies: flotilla_dep)
# For tests/cluster/clients/ledger_fields_test.py.
executable('fields', 'fields.c', dependencies: flotilla_dep)
# For tests/cluster/clients/cards_test.py.
executable('cards', 'cards.c', dependencies: flotilla_dep)
# For ./dev proxy-test.
executable('writer', 'writer.c', dependencies: [flotilla_dep, threads_dep])
