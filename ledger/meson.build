ledger_sources = files(
  'accounts.c',
  'balances.c',
  'booking.c',
  'call.c',
  'check/accounts.c',
  'check/check.c',
  'check/facts.c',
  'check/findings.c',
  'check/transfers.c',
  'expirer.c',
  'history.c',
  'import.c',
  'judge.c',
  'keys.c',
  'ledger.c',
  'lists.c',
  'memory.c',
  'rows.c',
  'statement.c',
  'transfer.c',
  'validate.c',
  'void.c',
)

ledger_lib = static_library('ledger', ledger_sources,
  implicit_include_directories: false, include_directories: root_inc,
  dependencies: [router_dep, dependency('libcrypto', version: '>=3.0', include_type: 'system')])
ledger_dep = declare_dependency(link_with: ledger_lib, dependencies: router_dep)
