test('rpc_backup', executable('test_rpc_backup', 'inputs_test.c', '../../../fuzz/fuzz_backup_inputs.c',
  dependencies: [criterion_dep, rpc_backup_dep]), suite: 'layers')
# Run by tests/cluster/backup/targets_test.py.
executable('target_check', 'target_check.c', dependencies: rpc_backup_dep)
test('rpc_backup_directory', executable('test_rpc_backup_directory', 'directory_test.c',
  dependencies: [criterion_dep, rpc_backup_dep]), suite: 'layers')
