txn_sources = files(
  'attempt.c', 'command.c', 'command_check.c', 'locks/escrow.c', 'evaluate.c', 'locks/lock_rows.c', 'locks/locks.c',
  'newest_cache.c', 'number.c', 'outcome.c', 'overlay.c', 'request_record.c', 'row_cache.c', 'status_probe.c', 'sweep.c', 'participant/transaction.c',
  'participant/check.c', 'participant/finish.c', 'participant/open_records.c', 'participant/part_record.c', 'participant/prewrite.c', 'participant/release.c')

txn_lib = static_library('txn', txn_sources,
  implicit_include_directories: false,
  include_directories: root_inc, dependencies: [base_dep, storage_dep])
txn_dep = declare_dependency(link_with: txn_lib, include_directories: root_inc,
  dependencies: [base_dep, storage_dep])
