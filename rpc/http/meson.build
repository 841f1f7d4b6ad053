# The HTTP port of servers. No client links it.
http_private = [dependency('libmicrohttpd', include_type: 'system'),
                dependency('gnutls', include_type: 'system')]
http_lib = static_library('rpc_http',
  files('admission.c', 'call.c', 'chain_limit.c', 'connections.c', 'exchange.c', 'hosts.c', 'listener.c',
        'message.c', 'metrics.c', 'monitoring.c', 'peer.c', 'request.c', 'server.c', 'thread.c',
        'tls.c', 'transport.c'),
  implicit_include_directories: false, dependencies: [rpc_dep] + http_private)
http_dep = declare_dependency(link_with: http_lib, dependencies: [rpc_dep] + http_private)
