etcd_import_lib = static_library('etcd_import', files('answers.c', 'source.c'),
  implicit_include_directories: false, dependencies: [rpc_backup_dep, on_demand])
etcd_import_dep = declare_dependency(link_with: etcd_import_lib, dependencies: rpc_backup_dep)
