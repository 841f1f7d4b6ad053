# Calls inside a static core are cheaper: about a tenth of a call's CPU (rpc/README.md).
# A program also starts in half the time, which cluster tests ask for.
grpc_static = (get_option('buildtype') == 'release' or get_option('static_grpc')) and not sanitized
grpc_core_dep = dependency('grpc', include_type: 'system')
# That of ./dev libraries has only archives, and what it takes from the system must stay shared.
if grpc_static and grpc_core_dep.get_variable('flotilla_build', default_value: '') == ''
  grpc_core_dep = dependency('grpc', include_type: 'system', static: true)
endif
grpc_dep = [grpc_core_dep]
# OpenSSL stays a shared library, so that the system's updates reach it. Debian's description of the
# core would link it statically, so its parts are named one by one; that of ./dev libraries is right.
if grpc_static and grpc_core_dep.get_variable('flotilla_build', default_value: '') == ''
  grpc_dep = [meson.get_compiler('c').find_library('grpc', static: true)]
  foreach name : run_command('pkg-config', '--print-requires', 'grpc', check: true).stdout().split()
    if name != 'openssl'
      grpc_dep += dependency(name, include_type: 'system', static: true)
    endif
  endforeach
  foreach name : ['address_sorting', 'upb', 'cares', 're2', 'z']
    grpc_dep += meson.get_compiler('c').find_library(name)
  endforeach
endif
if grpc_static
  foreach name : ['stdc++', 'm']
    grpc_dep += meson.get_compiler('c').find_library(name)
  endforeach
endif
protobuf_c_dep = dependency('libprotobuf-c', include_type: 'system')
openssl_dep = dependency('openssl', version: '>=3.0', include_type: 'system')
# The program replaces four functions that these call (replaced.h). gRPC 1.51 has the core 29.
foreach name, tried : {'gRPC core': [grpc_core_dep, '29.', '1.51'], 'OpenSSL': [openssl_dep, '3.0.', '3.0']}
  if not tried[0].version().startswith(tried[1]) and not get_option('untried_libraries')
    error('@0@ @1@ was not tried with the functions that Flotilla replaces; @2@ was. '.format(name,
        tried[0].version(), tried[2])
      + 'Use that, or configure with -Duntried_libraries=true and run the tests with TLS.')
  endif
endforeach
argon2_dep = dependency('libargon2', include_type: 'system')

subdir('proto')

rpc_sources = files(
  'kv_client.c', 'kv_client_messages.c', 'kv_messages.c', 'kv_service.c', 'txn_service.c', 'watch_client.c', 'watch_service.c',
  'placement_client.c', 'placement_cursor.c', 'placement_heartbeat.c', 'placement_members.c', 'placement_messages.c', 'placement_oracle.c',
  'timestamp_probe.c',
  'placement_queries.c', 'placement_roster.c', 'placement_service.c',
  'member_requests.c', 'member_service.c',
  'node_maintenance.c',
  'node_client_store.c', 'placement_node.c', 'router_runtime.c', 'router_runtime_store.c',
  'console_service.c', 'node_activity.c',
  'channel.c',
  'security/dual_port.c',
  'security/listener.c',
  'security/loopback.c',
  'security/tls.c',
  'security/tls_client.c',
  'security/tls_failures.c',
  'security/pacing.c',
  'security/tls_files.c',
  'security/tls_read.c',
  'security/header_limit.c',
  'security/trust.c',
  'security/authenticate.c',
  'security/authorize.c',
  'security/unauthenticated.c',
  'server_admission.c',
  'server_drain.c',
  'server_unread.c',
  'listen_addresses.c',
  'resolver.c',
  'accept.c', 'client.c', 'client_stream.c', 'unreachable.c', 'connection.c', 'core.c', 'cork.c', 'failover.c', 'frame.c', 'handshake.c', 'health.c', 'link.c', 'loop.c',
  'local_session.c', 'message.c', 'message_limits.c', 'metrics.c', 'metrics_service.c', 'node_client.c', 'node_peers.c', 'node_relays.c', 'node_service.c', 'node_sessions.c', 'node_status.c', 'peers.c', 'reflection.c',
  'reflection_index.c', 'relay.c', 'replaced.c',
  'server.c', 'server_call.c', 'server_stream.c', 'status.c', 'stream.c', 'wire.c')
rpc_sources += files('other_protocol.c', 'protocol_probe.c')
rpc_sources += files(
  'security/authority.c',
  'security/certificate.c',
  'security/join_client.c',
  'security/join_service.c',
  'security/pem.c',
  'security/principal.c',
)
rpc_sources += files(
  'security/admin_guard.c',
  'security/kv_access.c',
  'security/viewer.c',
  'security/login.c',
  'security/login_service.c',
  'security/login_throttle.c',
  'security/password.c',
  'security/password_checker.c',
  'security/policy_feed.c',
  'security/policy_source.c',
  'security/token.c',
)

rpc_proto_inc = include_directories('proto')
# Without the core itself: the programs and libflotilla.so link different ones.
rpc_private = [grpc_core_dep.partial_dependency(compile_args: true, includes: true),
               protobuf_c_dep, openssl_dep, argon2_dep]
rpc_uses = [base_dep, storage_dep, raft_dep, txn_dep, range_dep, placement_dep]

# Generated code is not held to our warnings.
rpc_proto_lib = static_library('rpc_proto', rpc_generated, c_args: ['-w'],
  implicit_include_directories: false,
  include_directories: [root_inc, rpc_proto_inc], dependencies: [protobuf_c_dep])
rpc_proto_headers = []
foreach generated : rpc_generated
  rpc_proto_headers += generated[1]
endforeach

# This folder has a limits.h of its own: it must not stand in for the system's.
rpc_lib = static_library('rpc', rpc_sources + rpc_proto_headers + [descriptor_source],
  implicit_include_directories: false,
  include_directories: [root_inc, rpc_proto_inc], dependencies: rpc_private + rpc_uses)
rpc_dep = declare_dependency(link_with: [rpc_lib, rpc_proto_lib], include_directories: root_inc,
  dependencies: rpc_uses + grpc_dep + rpc_private)

subdir('library')

# A client of etcd's API, for the comparing benchmark: no part of a server.
etcd_proto_lib = static_library('etcd_proto', etcd_generated, c_args: ['-w'],
  implicit_include_directories: false,
  include_directories: [root_inc, rpc_proto_inc], dependencies: [protobuf_c_dep])
rpc_etcd_lib = static_library('rpc_etcd', ['etcd/client.c', 'etcd/messages.c', 'etcd/update.c', etcd_generated[1]],
  implicit_include_directories: false,
  include_directories: [root_inc, rpc_proto_inc], dependencies: [rpc_dep])
rpc_etcd_dep = declare_dependency(link_with: [rpc_etcd_lib, etcd_proto_lib], include_directories: root_inc,
  dependencies: [rpc_dep])
