test_sources = files('children.c', 'crash_test.c', 'engine_test.c', 'forget_test.c', 'harness.c', 'ingest_crash_test.c',
  'memory_engine_test.c', 'model_test.c', 'mvcc_test.c', 'power_cut_test.c', 'raft_log_test.c', 'spans_test.c', 'synced_record_test.c',
  'threads_test.c', 'wal_test.c')
test_sources += files('mvcc_faults_test.c', 'mvcc_model_test.c', 'rocksdb_faults_test.c', 'shared_log_test.c')

# A library that notes what a process syncs, what cuts files back to it, and a process to cut.
powercut_preload = shared_library('powercut', 'powercut/preload.c', dependencies: dependency('dl'))
powercut_cut = executable('powercut', 'powercut/cut.c')
powercut_writer = executable('powercut_writer', 'powercut/writer.c', include_directories: root_inc,
  dependencies: storage_rocksdb_dep)

test_sources += files('erase_test.c', 'key_filter_test.c', 'pace_test.c', 'sample_test.c', 'short_keys_test.c', 'sorted_rows_test.c', 'space_test.c', 'view_test.c')

rocksdb_build = rocksdb_dep.get_variable('flotilla_build', default_value: '')
if test_sources.length() > 0
  test('storage', executable('test_storage', test_sources, include_directories: root_inc,
    c_args: rocksdb_build == 'for production' ? '-DTESTS_PRODUCTION_ROCKSDB' : [],
    link_depends: [powercut_preload, powercut_cut, powercut_writer],
    link_args: '-Wl,--wrap=rocksdb_write', # synced_record_test.c writes between a sync and its note
    dependencies: [criterion_dep, storage_rocksdb_dep]), timeout: 300, priority: 1)
endif

test('storage_damage', executable('test_storage_damage', 'damage_sweep_test.c', 'harness.c',
  include_directories: root_inc, dependencies: [criterion_dep, storage_rocksdb_dep]), timeout: 300)

test('storage_manifest', executable('test_storage_manifest', 'manifest_test.c',
  dependencies: [criterion_dep, rocksdb_dep]), timeout: 300)

# Only a patched RocksDB passes. The test replaces functions that the sanitizers must see.
if not sanitized and rocksdb_build != ''
  test('storage_late_flush', executable('test_storage_late_flush', 'late_flush_test.c', 'harness.c',
    include_directories: root_inc, dependencies: [criterion_dep, storage_rocksdb_dep]), timeout: 300)
endif

if not sanitized
  test('rocksdb_check', find_program('rocksdb_check_test.py'), suite: 'program', timeout: 120)
endif
