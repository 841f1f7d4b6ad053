# etcd's messages as JSON.
test('rpc_etcd_json', executable('test_rpc_etcd_json', 'json/codec_test.c', etcd_generated[1],
                                 include_directories: rpc_proto_inc, implicit_include_directories: false,
                                 dependencies: [criterion_dep, etcd_json_dep]), kwargs: realtime)
