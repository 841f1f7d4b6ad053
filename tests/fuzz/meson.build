# One line per fuzz target: [name, dependencies, further sources, include directories]. Its source is fuzz_<name>.c with LLVMFuzzerTestOneInput, its
# corpus the directory corpus/<name>/ with at least one file. The sources of range_*, rpc_* and txn_* are in range/, rpc/ and txn/.
#
# Always: fuzz_<name>_replay runs the committed corpus as an ordinary test. With -Dfuzz=true (clang): fuzz_<name>
# is the libFuzzer program.
fuzz_targets = [
  ['certificate', [rpc_dep]],
  ['access', [rpc_dep]],
  ['backup_archive', [backup_dep, memory_objects_dep]],
  ['backup_inputs', [rpc_backup_dep]],
  ['config', [base_dep], files('../base/config_print.c')],
  ['console_parameters', [cmd_dep]],
  ['control', [base_dep]],
  ['decimal', [cmd_dep]],
  ['decoder', [base_dep]],
  ['etcd_requests', [etcd_kv_dep, etcd_lock_dep, rpc_dep], files('../layers/etcd/kv/mock.c')],
  ['etcd_source', [etcd_import_dep]],
  ['etcd_json', [etcd_json_dep], [etcd_generated[1]], rpc_proto_inc],
  ['header_limit', [rpc_dep]],
  ['http_host', [http_dep]],
  ['json_row', [cmd_dep]],
  ['key_form', [cmd_dep]],
  ['lease_rows', [leases_dep]],
  ['ledger_import', [ledger_files_dep]],
  ['ledger_rows', [ledger_dep]],
  ['maintenance', [range_dep, placement_dep, memory_engine_dep]],
  ['moment', [cmd_dep]],
  ['mvcc_key', [txn_dep, memory_engine_dep]],
  ['once_record', [router_dep]],
  ['placement_command', [placement_dep, memory_engine_dep]],
  ['placement_roster', [rpc_dep], [rpc_proto_headers], rpc_proto_inc],
  ['raft_entry', [raft_dep]],
  ['raft_frame', [range_dep]],
  ['raft_message', [raft_dep]],
  ['range_descriptor', [range_dep]],
  ['range_entry', [range_dep]],
  ['range_forward', [router_dep]],
  ['range_lane_frame', [range_dep]],
  ['range_membership', [range_dep]],
  ['range_peer', [range_cluster_dep]],
  ['range_record', [range_dep]],
  ['range_reply', [router_dep]],
  ['range_request', [range_dep]],
  ['row_reader', [cmd_dep]],
  ['rpc_core_words', [rpc_dep]],
  ['rpc_first_bytes', [rpc_dep]],
  ['rpc_frame', [rpc_dep]],
  ['rpc_message', [ledger_rpc_dep]],
  ['shared_log', [memory_engine_dep]],
  ['shell_words', [cmd_dep]],
  ['short_key', [storage_dep]],
  ['snapshot_frame', [range_dep]],
  ['text_forms', [base_dep]],
  ['tuple', [library_dep]],
  ['txn_command', [txn_dep, memory_engine_dep]],
  ['txn_journal', [txn_dep]],
  ['txn_outcome', [txn_dep]],
  ['txn_short_form', [txn_dep]],
]

replay_main = static_library('replay_main', 'replay_main.c', dependencies: base_dep, build_by_default: false)

foreach target : fuzz_targets
  name = target[0]
  prefix = name.split('_')[0]
  folder = prefix in ['range', 'rpc', 'txn'] ? prefix + '/' : ''
  fuzz_source = files(folder + 'fuzz_' + name + '.c') + target.get(2, [])
  if get_option('fuzz')
    executable('fuzz_' + name, fuzz_source, include_directories: target.get(3, []), dependencies: target[1], link_args: '-fsanitize=fuzzer')
  else
    test('fuzz_' + name,
      executable('fuzz_' + name + '_replay', fuzz_source, link_whole: replay_main, include_directories: target.get(3, []), dependencies: [target[1], base_dep]),
      args: meson.current_source_dir() / 'corpus' / name, suite: 'program', timeout: 60)
  endif
endforeach
