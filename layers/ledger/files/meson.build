ledger_files_lib = static_library('ledger_files',
  files('columns.c', 'date.c', 'json_line.c', 'number.c', 'reader.c', 'words.c'),
  implicit_include_directories: false, dependencies: [text_dep, txn_dep])
ledger_files_dep = declare_dependency(link_with: ledger_files_lib, dependencies: [text_dep, txn_dep])
