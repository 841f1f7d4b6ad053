raft_sources = files(
  'check.c',
  'membership/configuration.c',
  'membership/conf_change.c',
  'election.c',
  'follower.c',
  'membership/force.c',
  'membership/id_set.c',
  'lease.c',
  'lists.c',
  'log.c',
  'message_codec.c',
  'peer.c',
  'prefetch.c',
  'progress.c',
  'quiesce.c',
  'membership/quorum.c',
  'raft.c',
  'read_index.c',
  'ready.c',
  'replication.c',
  'transfer.c',
  'view.c',
)

raft_lib = static_library('raft', raft_sources,
  implicit_include_directories: false,
  include_directories: root_inc, dependencies: [base_dep])
raft_dep = declare_dependency(link_with: raft_lib, include_directories: root_inc,
  dependencies: [base_dep])

subdir('host')
