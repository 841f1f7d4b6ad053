test_sources = files('commands_test.c', 'common_test.c',
  'console_test.c', 'disk_watch_test.c', 'help_test.c', 'json_row_test.c', 'shell_words_test.c',
  'member_identity_test.c', 'node_identity_test.c', 'write_parts_test.c')
test_sources += files('row_reader_test.c', 'key_repeats_test.c', 'health_test.c', 'moment_test.c')
test_sources += files('decimal_test.c', 'progress_test.c', 'top_test.c', 'ledger_import_test.c')
test_sources += files('options_test.c', 'key_form_test.c')
test_sources += files('key_prefix_test.c')
test_sources += files('../placement/harness/calls.c', '../placement/harness/group.c',
  '../placement/harness/same_state.c', '../placement/harness/shapes.c')
# disk_watch_test.c makes up a disk, a clock and the ranges that hear of it.
made_up = ['-Wl,--wrap=disk_space_read', '-Wl,--wrap=rpc_loop_now_us', '-Wl,--wrap=range_store_set_room',
  '-Wl,--wrap=range_store_set_disk_room']
test('cmd', executable('test_cmd', test_sources, dependencies: [criterion_dep, cmd_dep], link_args: made_up),
  timeout: 300)
