etcd_watch_lib = static_library('etcd_watch', files('stream.c', 'watcher.c'),
  implicit_include_directories: false, include_directories: root_inc, dependencies: router_dep)
etcd_watch_dep = declare_dependency(link_with: etcd_watch_lib, dependencies: router_dep)
