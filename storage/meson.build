# Two libraries: the interface with the engine in memory, which the simulator links, and RocksDB
# behind the same interface, which only programs that keep data on disk link.
storage_sources = files(
  'disk_space.c',
  'engine.c',
  'forget.c',
  'memory_engine.c',
  'memory_forget.c',
  'memory_ingest.c',
  'memory_read.c',
  'memory_table.c',
  'memory_write.c',
  'metrics.c',
  'mvcc.c',
  'raft_log.c',
)

storage_lib = static_library('storage', storage_sources,
  implicit_include_directories: false,
  include_directories: root_inc, dependencies: [base_dep])
storage_dep = declare_dependency(link_with: storage_lib, include_directories: root_inc,
  dependencies: [base_dep])

rocksdb_dep = dependency('rocksdb', include_type: 'system')
subdir('patches')
storage_rocksdb_sources = files(
  'rocksdb_directory.c',
  'rocksdb_engine.c',
  'rocksdb_forget.c',
  'rocksdb_ingest.c',
  'rocksdb_options.c',
  'rocksdb_pace.c',
  'rocksdb_read.c',
  'rocksdb_spans.c',
  'rocksdb_status.c',
  'rocksdb_synced.c',
  'rocksdb_wal.c',
  'rocksdb_write.c',
  'trash.c',
)

storage_rocksdb_lib = static_library('storage_rocksdb', storage_rocksdb_sources,
  implicit_include_directories: false,
  include_directories: root_inc, dependencies: [storage_dep, rocksdb_dep])
storage_rocksdb_dep = declare_dependency(link_with: storage_rocksdb_lib,
  include_directories: root_inc, dependencies: [storage_dep, rocksdb_dep])
