txn_sources = files(
  'attempt.c', 'command.c', 'command_check.c', 'escrow.c', 'evaluate.c', 'lock_rows.c', 'locks.c',
  'newest_cache.c', 'number.c', 'outcome.c', 'overlay.c', 'request_record.c', 'row_cache.c', 'status_probe.c', 'sweep.c', 'transaction.c',
  'check.c', 'finish.c', 'open_records.c', 'part_record.c', 'prewrite.c', 'release.c')

txn_lib = static_library('txn', txn_sources,
  implicit_include_directories: false,
  include_directories: root_inc, dependencies: [base_dep, storage_dep])
txn_dep = declare_dependency(link_with: txn_lib, include_directories: root_inc,
  dependencies: [base_dep, storage_dep])
