# A library of its own, so that the C client does not depend on zstd.
backup_sources = files('retrying.c')
subdir('archive')
subdir('agent')
subdir('restore')
subdir('standby')
subdir('feed')

backup_uses = [router_dep, ledger_dep, placement_dep, dependency('libzstd'),
               dependency('libcrypto', version: '>=3.0', include_type: 'system')]
backup_lib = static_library('backup', backup_sources,
  implicit_include_directories: false, include_directories: root_inc, dependencies: backup_uses)
backup_dep = declare_dependency(link_with: backup_lib, dependencies: backup_uses)
