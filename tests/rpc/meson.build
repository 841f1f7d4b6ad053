# Real connections have time-outs: ./dev test runs this suite ahead of tests that only compute.
realtime = {'suite': 'realtime', 'timeout': 300}
# Their time stands still while they are paused (harness/unpaused_clock.h).
unpaused_clock_dep = declare_dependency(
  link_whole: static_library('unpaused_clock', 'harness/unpaused_clock.c',
    dependencies: [base_dep, grpc_core_dep.partial_dependency(compile_args: true, includes: true)],
    build_by_default: false))
test_sources = files('grpc/abuse_test.c', 'replaced_functions/accept4_test.c', 'grpc/admission_test.c', 'grpc/branch_test.c', 'grpc/cork_test.c', 'harness/echo.c', 'harness/certified.c', 'harness/echo_server.c', 'link/handshake_test.c', 'link/link_test.c', 'router/local_session_test.c', 'router/scan_holds_test.c', 'grpc/loop_test.c',
                     'harness/slow_port.c', 'standard/standard_test.c', 'grpc/stream_test.c', 'grpc/unary_test.c', 'replaced_functions/recvmsg_test.c')
test_sources += files('harness/unpaused_clock_test.c')
# A peer that tests can kill; it lies next to the test program.
rpc_echo_child = executable('rpc_echo_child', files('harness/echo_child.c', 'harness/certified.c', 'harness/echo_server.c'),
                            dependencies: [rpc_dep])
test_rpc = executable('test_rpc', test_sources, dependencies: [criterion_dep, unpaused_clock_dep, rpc_dep],
  c_args: '-DFOREIGN_CLIENT="@0@"'.format(meson.current_source_dir() / 'harness/foreign_client.py'))
test('rpc', test_rpc, depends: rpc_echo_child, kwargs: realtime)
executable('rpc_speed', files('harness/certified.c', 'harness/echo_server.c', 'grpc/rpc_speed.c'), dependencies: [rpc_dep])
# The transports of nodes and routers, over stand-ins that take the place of range/.
test_rpc_node = executable('test_rpc_node', files('harness/echo.c', 'harness/certified.c', 'harness/echo_server.c', 'harness/fake_range.c', 'harness/fake_router.c', 'node/node_test.c', 'node/blockers_test.c', 'harness/nodes.c', 'router/relay_test.c', 'harness/slow_port.c'),
  dependencies: [criterion_dep, unpaused_clock_dep, rpc_dep])
# The router of production behind a relay, over the same stand-ins for stores.
test_rpc_relay = executable('test_rpc_relay', files('harness/echo.c', 'harness/certified.c', 'harness/echo_server.c', 'harness/fake_range.c', 'harness/nodes.c', 'router/relay_router_test.c'),
  dependencies: [criterion_dep, unpaused_clock_dep, rpc_dep])
# Placement's service and client, over a stand-in for the node's store.
test_rpc_placement = executable('test_rpc_placement', ['harness/certified.c', 'harness/fake_store.c', 'placement/placement_roster_test.c', 'placement/placement_test.c', 'placement/scripted_placement_test.c', rpc_proto_headers],
  include_directories: rpc_proto_inc, implicit_include_directories: false,
  dependencies: [criterion_dep, unpaused_clock_dep, rpc_dep])
# The public service and its client, over a real router in a make-believe cluster.
test_rpc_kv = executable('test_rpc_kv', ['harness/certified.c', 'kv/claim_messages_test.c', 'kv/hint_map_test.c', 'kv/intake_test.c', 'kv/kv_test.c', 'kv/packed_rows_test.c', 'kv/raw_messages_test.c', 'kv/reasons_test.c', 'kv/served.c', 'grpc/message_test.c', 'harness/slow_port.c', '../range/harness/router_fake.c', rpc_proto_headers],
  include_directories: rpc_proto_inc, implicit_include_directories: false,
  dependencies: [criterion_dep, unpaused_clock_dep, rpc_dep])
# Certificates and their authority, without a network.
test('rpc_pki', executable('test_rpc_pki', 'security/certificate_test.c', dependencies: [criterion_dep, rpc_dep]))
# Telling gRPC from HTTP, without a network.
test('rpc_first_bytes', executable('test_rpc_first_bytes', 'grpc/first_bytes_test.c', dependencies: [criterion_dep, rpc_dep]))
# The words of the core's versions, without a network.
test('rpc_core_words', executable('test_rpc_core_words', 'grpc/core_words_test.c', dependencies: [criterion_dep, rpc_dep]))
# Passwords and tokens, without a network.
test('rpc_login', executable('test_rpc_login', 'security/login_test.c', 'security/login_queue_test.c', dependencies: [criterion_dep, rpc_dep]), timeout: 300)
# The suites that exchange messages, with TLS (certified.h).
with_tls = realtime + {'env': ['FLOTILLA_TEST_SECURE=1']}
test('rpc_secure', test_rpc, args: ['--filter', 'rpc_@(abuse|branch|link*|standard|stream|unary)/*'],
     depends: rpc_echo_child, kwargs: with_tls)
foreach name, program : {'rpc_node': test_rpc_node, 'rpc_relay': test_rpc_relay,
                         'rpc_placement': test_rpc_placement, 'rpc_kv': test_rpc_kv}
  test(name + '_secure', program, kwargs: with_tls)
  # Without TLS these reach no other code than `rpc` does, which the sanitizers run both ways.
  if not sanitized
    test(name, program, kwargs: realtime)
  endif
endforeach
# TLS itself: handshakes and reloads.
test('rpc_tls', executable('test_rpc_tls', files('harness/echo.c', 'security/tls_test.c'),
                           dependencies: [criterion_dep, unpaused_clock_dep, rpc_dep]), kwargs: realtime)
# Pipes, watches and logins over lists of scripted servers.
test('rpc_failover', executable('test_rpc_failover', ['harness/certified.c', 'harness/echo.c', 'link/failover_round_test.c', 'link/failover_test.c', 'link/isolation_test.c', 'harness/slow_port.c', rpc_proto_headers],
                                include_directories: rpc_proto_inc, implicit_include_directories: false,
                                dependencies: [criterion_dep, unpaused_clock_dep, library_dep]), kwargs: realtime)
# Retries of unary calls, in virtual time.
test('rpc_unary_caller', executable('test_rpc_unary_caller',
  files('harness/fake_calls.c', 'link/unary_caller_test.c'),
  objects: rpc_lib.extract_objects('link/address_list.c', 'link/backoff.c', 'link/unary_caller.c'),
  dependencies: [criterion_dep, base_dep]))
# The HTTP server and its handlers.
test('rpc_http', executable('test_rpc_http', 'http/http_test.c', dependencies: [criterion_dep, http_dep]), kwargs: realtime)
# A method compiles with a role, and in no way without one.
foreach row, good : {'RPC_METHOD("/a/b", RPC_ROLE_NODE)': true, 'RPC_METHOD("/a/b")': false,
                     '.path_by_rpc_method = "/a/b"': false}
  code = '#include "rpc/grpc/server/server.h"\nstruct rpc_method method = {' + row + '};'
  assert(meson.get_compiler('c').compiles(code, include_directories: root_inc) == good, row)
endforeach
# A server must notice when the linker has hidden the functions that it replaces.
foreach name, link_args : {'exported': [], 'hidden': ['-Wl,--exclude-libs,ALL']}
  if not sanitized # the sanitizers export functions of these names themselves
    test('replaced_' + name, executable('replaced_' + name, 'replaced_functions/replaced_check.c', dependencies: rpc_dep,
      link_args: link_args), args: name, suite: 'program')
  endif
endforeach
