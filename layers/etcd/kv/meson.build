etcd_kv_lib = static_library('etcd_kv', files('counts.c', 'job.c', 'rows.c', 'service.c', 'txn.c'),
  files('counting.c', 'serializable.c'),
  files('answer.c', 'packed_row.c'),
  files('deletion.c', 'fence.c'),
  implicit_include_directories: false, include_directories: root_inc, dependencies: etcd_logic_uses)
etcd_kv_dep = declare_dependency(link_with: etcd_kv_lib, dependencies: etcd_logic_uses)
