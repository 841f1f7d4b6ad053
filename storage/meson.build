# Two libraries: the interface, which the simulator links, and RocksDB behind it, which only
# programs that keep data on disk link.
storage_sources = files(
  'cache_only.c',
  'clears/clears.c',
  'clears/iterator.c',
  'clears/set.c',
  'disk_space.c',
  'engine.c',
  'erase.c',
  'fetched.c',
  'forget.c',
  'metrics.c',
  'moment_text.c',
  'mvcc.c',
  'mvcc_walk.c',
  'raft_log.c',
  'sample.c',
  'shared_log.c',
  'shared_log_recover.c',
  'short_keys.c',
)

storage_lib = static_library('storage', storage_sources,
  implicit_include_directories: false,
  include_directories: root_inc, dependencies: [base_dep])
storage_dep = declare_dependency(link_with: storage_lib, include_directories: root_inc,
  dependencies: [base_dep])

rocksdb_dep = dependency('rocksdb', include_type: 'system')
subdir('patches')
storage_rocksdb_sources = files(
  'rocksdb/key_filter.c',
  'rocksdb/read_probe.c',
  'rocksdb/rocksdb_absent.c',
  'rocksdb/rocksdb_cache.c',
  'rocksdb/rocksdb_compact.c',
  'rocksdb/rocksdb_directory.c',
  'rocksdb/rocksdb_engine.c',
  'rocksdb/rocksdb_erase.c',
  'rocksdb/rocksdb_forget.c',
  'rocksdb/rocksdb_ingest.c',
  'rocksdb/rocksdb_key_form.c',
  'rocksdb/rocksdb_stored_keys.c',
  'rocksdb/rocksdb_options.c',
  'rocksdb/rocksdb_pace.c',
  'rocksdb/rocksdb_purge.c',
  'rocksdb/rocksdb_read.c',
  'rocksdb/rocksdb_reclaim.c',
  'rocksdb/rocksdb_spans.c',
  'rocksdb/rocksdb_status.c',
  'rocksdb/rocksdb_synced.c',
  'rocksdb/rocksdb_wal.c',
  'rocksdb/rocksdb_write.c',
  'rocksdb/sorted_rows.c',
  'rocksdb/trash.c',
)

storage_rocksdb_lib = static_library('storage_rocksdb', storage_rocksdb_sources,
  implicit_include_directories: false,
  include_directories: root_inc, dependencies: [storage_dep, rocksdb_dep])
storage_rocksdb_dep = declare_dependency(link_with: storage_rocksdb_lib,
  include_directories: root_inc, dependencies: [storage_dep, rocksdb_dep])
