rpc_backup_sources = files(
  'blocking.c',
  'control.c',
  'library.c',
  'settings.c',
  'sink/kafka.c',
  'sink/kafka_library.c',
  'sink/output.c',
  'sink/threaded.c',
  'target.c',
  'target/directory.c',
  'target/s3.c',
  'target/s3_credentials.c',
  'target/s3_http.c',
  'target/s3_process.c',
  'target/s3_profile.c',
  'target/s3_provider.c',
  'target/s3_refusal.c',
  'target/s3_reply.c',
  'target/s3_signature.c',
  'target/s3_web_identity.c',
  'target/store.c',
  'target/volume.c',
  'url.c',
)

# Only their headers: the libraries are loaded when a target needs them.
on_demand = []
foreach name : ['expat', 'libcurl', 'rdkafka']
  on_demand += dependency(name).partial_dependency(compile_args: true, includes: true)
endforeach

rpc_backup_lib = static_library('rpc_backup', rpc_backup_sources + rpc_proto_headers,
  implicit_include_directories: false,
  include_directories: [root_inc, rpc_proto_inc], dependencies: [rpc_dep, backup_dep, on_demand])
rpc_backup_dep = declare_dependency(link_with: rpc_backup_lib, dependencies: [rpc_dep, backup_dep])
