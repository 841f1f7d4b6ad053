# Calls inside a static core are cheaper: 5 to 9% of a unary call's CPU (rpc_speed).
# A program also starts in half the time, which cluster tests ask for.
grpc_static = (get_option('buildtype') == 'release' or get_option('static_grpc')) and not sanitized
grpc_core_dep = dependency('grpc', include_type: 'system')
grpc_dep = [grpc_core_dep]
# OpenSSL stays a shared library, so that the system's updates reach it. Debian's description of the
# core would link it statically, so its parts are named one by one. That of ./dev libraries is right,
# and has only archives.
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
# The program replaces functions that these call (replaced_functions/README.md).
# gRPC 1.51 has the core 29.
foreach name, tried : {'gRPC core': [grpc_core_dep, ['29.0'], '1.51'],
                       'OpenSSL': [openssl_dep, ['3.0', '3.5'], '3.0 or 3.5']}
  parts = tried[0].version().split('.')
  if parts[0] + '.' + parts[1] not in tried[1] and not get_option('untried_libraries')
    error('@0@ @1@ was not tried with the functions that Flotilla replaces. Use @2@, '.format(name,
        tried[0].version(), tried[2])
      + 'or configure with -Duntried_libraries=true and run the tests with TLS.')
  endif
endforeach
argon2_dep = dependency('libargon2', include_type: 'system')

subdir('proto')

rpc_sources = files(
  'metrics.c',
  'activity/client.c',
  'activity/names.c',
  'activity/series.c',
  'activity/service.c',
  'activity/table.c',
  'grpc/channel.c',
  'grpc/client.c',
  'grpc/client_stream.c',
  'grpc/core.c',
  'grpc/cork.c',
  'grpc/loop.c',
  'grpc/message.c',
  'grpc/message_limits.c',
  'grpc/resolver.c',
  'grpc/status.c',
  'grpc/stream.c',
  'grpc/trailers.c',
  'grpc/unreachable.c',
  'grpc/wire.c',
  'grpc/wrong_port.c',
  'grpc/server/listen_addresses.c',
  'grpc/server/server.c',
  'grpc/server/carrier.c',
  'grpc/server/dismiss.c',
  'grpc/server/first_bytes.c',
  'grpc/server/local.c',
  'grpc/server/server_admission.c',
  'grpc/server/server_branch.c',
  'grpc/server/server_audit.c',
  'grpc/server/server_call.c',
  'grpc/server/server_disconnect.c',
  'grpc/server/server_drain.c',
  'grpc/server/server_share.c',
  'grpc/server/server_stream.c',
  'grpc/server/server_unread.c',
  'grpc/server/shared_port.c',
  'grpc/server/silence.c',
  'grpc/server/timing.c',
  'kv/client/cluster_facts.c',
  'kv/client/pending.c',
  'kv/client/pipe.c',
  'kv/client/standby.c',
  'kv/client/watchdog.c',
  'kv/call_series.c',
  'kv/hint.c',
  'kv/hint_map.c',
  'kv/hinter.c',
  'kv/intake.c',
  'kv/kv_access.c',
  'kv/kv_client.c',
  'kv/kv_client_messages.c',
  'kv/kv_messages.c',
  'kv/kv_request_ids.c',
  'kv/kv_service.c',
  'kv/leaders.c',
  'kv/shared_router.c',
  'kv/lease_client.c',
  'kv/lease_service.c',
  'kv/lock/client.c',
  'kv/lock/service.c',
  'kv/role_service.c',
  'kv/span_service.c',
  'kv/ledger/amounts.c',
  'kv/ledger/batch.c',
  'kv/ledger/client.c',
  'kv/ledger/client_replies.c',
  'kv/ledger/client_requests.c',
  'kv/ledger/look_up_service.c',
  'kv/ledger/requests.c',
  'kv/ledger/responses.c',
  'kv/ledger/service.c',
  'kv/ledger/statement_service.c',
  'kv/txn_service.c',
  'kv/views/accounts.c',
  'kv/views/balances.c',
  'kv/views/keys.c',
  'kv/views/reading.c',
  'kv/views/transfers.c',
  'kv/watch_client.c',
  'kv/watch_line.c',
  'kv/watch_service.c',
  'link/connection.c',
  'link/failover.c',
  'link/frame.c',
  'link/handshake.c',
  'link/isolation.c',
  'link/link.c',
  'link/other_protocol.c',
  'link/peers.c',
  'link/protocol_probe.c',
  'node/blockers.c',
  'node/lock_wait_messages.c',
  'node/lock_wait_print.c',
  'node/lock_waits.c',
  'node/client_writes.c',
  'node/node_activity.c',
  'node/node_maintenance.c',
  'node/node_lanes.c',
  'node/node_peers.c',
  'node/node_relays.c',
  'node/node_service.c',
  'node/node_sessions.c',
  'node/node_status.c',
  'node/node_lag.c',
  'placement/console_service.c',
  'placement/gateway_report.c',
  'placement/router_report.c',
  'placement/member_requests.c',
  'placement/member_service.c',
  'placement/placement_client.c',
  'placement/placement_control.c',
  'placement/placement_cursor.c',
  'placement/placement_distances.c',
  'placement/placement_heartbeat.c',
  'placement/placement_members.c',
  'placement/placement_messages.c',
  'placement/placement_node.c',
  'placement/placement_oracle.c',
  'placement/placement_queries.c',
  'placement/placement_roster.c',
  'placement/placement_service.c',
  'placement/planner_thread.c',
  'placement/stall_messages.c',
  'placement/start/list_check.c',
  'placement/start/member_arrival.c',
  'placement/timestamp_probe.c',
  'replaced_functions/accept4.c',
  'replaced_functions/check.c',
  'replaced_functions/connect.c',
  'replaced_functions/d2i_x509.c',
  'replaced_functions/pacing.c',
  'replaced_functions/recvmsg.c',
  'replaced_functions/ssl_read.c',
  'router/local_session.c',
  'router/node_client.c',
  'router/node_client_store.c',
  'router/relay.c',
  'router/router_runtime.c',
  'router/router_runtime_store.c',
  'router/scan_holds.c',
  'security/admin_guard.c',
  'security/authenticate.c',
  'security/authorize.c',
  'security/header_limit.c',
  'security/policy_feed.c',
  'security/policy_source.c',
  'security/principal.c',
  'security/viewer.c',
  'security/login/join_client.c',
  'security/login/join_service.c',
  'security/login/login.c',
  'security/login/login_queue.c',
  'security/login/login_service.c',
  'security/login/login_throttle.c',
  'security/login/login_token.c',
  'security/login/password.c',
  'security/login/password_checker.c',
  'security/login/token.c',
  'security/tls/authority.c',
  'security/tls/certificate.c',
  'security/tls/dual_port.c',
  'security/tls/listener.c',
  'security/tls/loopback.c',
  'security/tls/pem.c',
  'security/tls/tls.c',
  'security/tls/tls_client.c',
  'security/tls/tls_failures.c',
  'security/tls/tls_files.c',
  'security/tls/trust.c',
  'standard/health.c',
  'standard/metrics_service.c',
  'standard/reflection.c',
  'standard/reflection_index.c',
)

rpc_proto_inc = include_directories('proto')
# Without the core itself: the programs and libflotilla.so link different ones.
rpc_private = [grpc_core_dep.partial_dependency(compile_args: true, includes: true),
               protobuf_c_dep, openssl_dep, argon2_dep]
rpc_uses = [base_dep, storage_dep, raft_dep, txn_dep, router_dep, leases_dep, ledger_dep,
            placement_dep]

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

# etcd's messages, for etcd/ and for the comparing benchmark.
etcd_proto_lib = static_library('etcd_proto', etcd_generated, c_args: ['-w'],
  implicit_include_directories: false,
  include_directories: [root_inc, rpc_proto_inc], dependencies: [protobuf_c_dep])
