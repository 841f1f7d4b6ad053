# The C client library. The program links its code statically, everybody else libflotilla.so.
library_sources = files(
  'arguments.c', 'bounds.c', 'bulk.c', 'client.c', 'command.c', 'connection.c', 'earlier_runs.c',
  'lease_caller.c', 'leases.c', 'ledger.c', 'ledger_caller.c', 'ledger_changes.c',
  'ledger_look_ups.c', 'ledger_results.c', 'ledger_transfers.c', 'lock.c', 'lock_caller.c',
  'parts.c', 'piece.c', 'question_caller.c', 'questions.c', 'read.c', 'renewer.c', 'report.c',
  'retry.c', 'route.c', 'snapshot.c', 'span_delete.c', 'statement.c', 'transaction.c', 'tuple.c',
  'watch.c', 'write.c')
library_lib = static_library('library', library_sources,
  implicit_include_directories: false, include_directories: root_inc,
  dependencies: [ledger_dep] + rpc_uses + rpc_private)
library_dep = declare_dependency(link_with: library_lib, dependencies: ledger_rpc_dep)

# Of the other archives the linker takes what a client calls; tests/clients/c/symbols.py checks that
# no server comes along. `nodelete`: threads of the core may outlive dlclose.
flotilla_so = shared_library('flotilla', 'shared.c',
  version: '1.0.0', soversion: '1', install: true,
  implicit_include_directories: false, include_directories: root_inc,
  link_whole: library_lib, link_with: [ledger_rpc_lib, rpc_lib, rpc_proto_lib],
  dependencies: [ledger_dep] + rpc_uses + rpc_private + grpc_shared_dep,
  link_args: ['-Wl,--version-script=' + meson.current_source_dir() / 'flotilla.map',
              '-Wl,-z,nodelete'],
  link_depends: 'flotilla.map')
flotilla_dep = declare_dependency(link_with: flotilla_so, include_directories: '.')

install_headers('flotilla.h')
import('pkgconfig').generate(flotilla_so,
  description: 'Client of Flotilla, a replicated key-value store')
