# Hot paths for ./dev bench instructions, which runs them under callgrind. Without jemalloc, whose background work
# depends on time.
instructions = executable('flotilla_instructions', 'commands.c', 'main.c', 'paths_frame.c', 'paths_proto.c', 'paths_raft.c',
  'paths_range.c', 'paths_router.c', 'paths_txn.c', rpc_proto_headers,
  include_directories: rpc_proto_inc, implicit_include_directories: false,
  dependencies: [base_dep, storage_dep, raft_simulation_dep, txn_dep, range_cluster_dep, rpc_dep])
test('instructions', instructions, args: '--try', suite: 'program', timeout: 60)
