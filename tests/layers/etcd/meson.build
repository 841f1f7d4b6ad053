test('etcd', executable('test_etcd', 'kv/mock.c', 'kv/txn_test.c', 'lock/queue_test.c',
  'kv/answer_test.c', 'kv/lists_test.c',
  implicit_include_directories: false, dependencies: [criterion_dep, etcd_kv_dep, etcd_lock_dep]),
  suite: 'layers')

# etcd's messages as JSON.
test('rpc_etcd_json', executable('test_rpc_etcd_json', 'json/codec_test.c', etcd_generated[1],
                                 include_directories: rpc_proto_inc, implicit_include_directories: false,
                                 dependencies: [criterion_dep, etcd_json_dep]),
  kwargs: realtime + {'suite': ['realtime', 'layers']})
