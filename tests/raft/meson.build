test_sources = files(
  'codec_test.c',
  'election_test.c',
  'follower_rules_test.c',
  'group.c',
  'heartbeat_test.c',
  'input_rules_test.c',
  'leader_rules_test.c',
  'lease_test.c',
  'log_test.c',
  'progress_test.c',
  'quiesce_test.c',
  'read_test.c',
  'ready_test.c',
  'replication_test.c',
  'slow_sync_test.c',
  'snapshot_test.c',
  'subject.c',
  'trace_commands.c',
  'trace_words.c',
  'traces_test.c',
  'transfer_test.c',
  '../conformance/describe.c',
  '../conformance/modes.c',
  '../conformance/synchronous.c',
  'membership/conf_change_test.c',
  'membership/member_rules_test.c',
  'membership/quorum_test.c',
  'simulation/simulation_test.c',
)
# Stories of a group, compared or rewritten: ./dev traces.
traces_directory = '-DTRACES_DIRECTORY="@0@"'.format(meson.current_source_dir() / 'traces')
test('raft', executable('test_raft', test_sources, c_args: traces_directory, dependencies: [criterion_dep, raft_simulation_dep]), timeout: 300)

# raft_simulate FROM COUNT: many more seeds than the tests have time for.
executable('raft_simulate', 'simulation/simulate_main.c', dependencies: [base_dep, raft_simulation_dep])

test('raft_host', executable('test_raft_host', 'host/host_test.c', dependencies: [criterion_dep, raft_host_dep]))
