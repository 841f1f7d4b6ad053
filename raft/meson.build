raft_sources = files(
  'check.c',
  'election.c',
  'follower.c',
  'lease.c',
  'lists.c',
  'log.c',
  'message_codec.c',
  'peer.c',
  'prefetch.c',
  'progress.c',
  'quiesce.c',
  'raft.c',
  'read_index.c',
  'ready.c',
  'replication.c',
  'slow_sync.c',
  'transfer.c',
  'view.c',
  'membership/conf_change.c',
  'membership/configuration.c',
  'membership/force.c',
  'membership/id_set.c',
  'membership/quorum.c',
)

raft_lib = static_library('raft', raft_sources,
  implicit_include_directories: false,
  include_directories: root_inc, dependencies: [base_dep])
raft_dep = declare_dependency(link_with: raft_lib, include_directories: root_inc,
  dependencies: [base_dep])

subdir('host')
