# The protos: C messages by protobuf-c for Flotilla's own, and the descriptors of all of them for
# reflection. A new service adds its name here, nothing else.
flotilla_protos = ['activity', 'auth', 'kv', 'ledger', 'member', 'metrics', 'node', 'placement']
standard_protos = ['grpc/health/v1/health.proto', 'grpc/reflection/v1/reflection.proto',
                   'grpc/reflection/v1alpha/reflection.proto']

protoc = find_program('protoc')
protoc_c = find_program('protoc-c')
rpc_proto_dir = meson.current_source_dir()
rpc_generated = []
subdir('flotilla/v1')
subdir('etcd')

all_protos = standard_protos
foreach name : flotilla_protos
  all_protos += 'flotilla/v1' / name + '.proto'
endforeach
descriptor_set = custom_target('descriptors',
  input: all_protos, output: 'descriptors.bin',
  command: [protoc, '--proto_path=' + rpc_proto_dir, '--include_imports',
            '--descriptor_set_out=@OUTPUT@'] + all_protos)
descriptor_source = custom_target('descriptors_c',
  input: descriptor_set, output: 'descriptors.c',
  command: [find_program('embed.sh'), '@INPUT@', '@OUTPUT@', 'rpc_descriptor_set'])

# For clients in other languages.
install_headers('flotilla/v1/kv.proto', 'flotilla/v1/auth.proto', 'flotilla/v1/ledger.proto',
  subdir: 'flotilla/v1')
