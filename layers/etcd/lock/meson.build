etcd_lock_lib = static_library('etcd_lock', files('election.c', 'line.c', 'queue.c'),
  implicit_include_directories: false, include_directories: root_inc, dependencies: etcd_logic_uses)
etcd_lock_dep = declare_dependency(link_with: etcd_lock_lib, dependencies: etcd_logic_uses)
