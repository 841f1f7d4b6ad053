# Finds the gRPC core and OpenSSL, and tells this folder what that core has (README.md).
compiler = meson.get_compiler('c')
grpc_core_dep = dependency('grpc', include_type: 'system')
openssl_dep = dependency('openssl', version: '>=3.0', include_type: 'system')

# The core counts its own versions: gRPC 1.51 has the core 29, and 1.83 has 56.
grpc_core = grpc_core_dep.version().split('.')[0].to_int()
openssl_parts = openssl_dep.version().split('.')
foreach library : [
  {'found': 'gRPC core ' + grpc_core_dep.version(),
   'tested': 'gRPC 1.51 (core 29) or 1.83 (core 56)',
   'is_tested': grpc_core in [29, 56],
   'is_accepted': grpc_core >= 29},
  {'found': 'OpenSSL ' + openssl_dep.version(),
   'tested': 'OpenSSL 3.0, 3.5 or 3.6',
   'is_tested': openssl_parts[0] + '.' + openssl_parts[1] in ['3.0', '3.5', '3.6'],
   'is_accepted': openssl_parts[0] == '3'},
]
  untested = 'Flotilla is not tested with @0@, and the guards of its ports rely on how that '.format(
    library['found']) + 'library works. Use @0@, or '.format(library['tested'])
  run_tests = 'run the tests that rpc/grpc/compat/README.md names.'
  if not library['is_accepted'] and not get_option('untried_libraries')
    error(untested + 'run meson yourself with -Duntried_libraries=true and ' + run_tests)
  elif not library['is_tested']
    warning(untested + run_tests)
    summary(library['found'], 'not tested; see rpc/grpc/compat/README.md')
  endif
endforeach

features = configuration_data()
features.set10('CORE_IS_AFTER_1_51', grpc_core > 29)
grpc_has_log_function = grpc_core <= 40 # 1.63
features.set10('CORE_HAS_LOG_FUNCTION', grpc_has_log_function)
grpc_has_memory_provider = compiler.has_header_symbol('grpc/credentials.h',
  'grpc_tls_certificate_provider_in_memory_create', dependencies: grpc_core_dep)
features.set10('CORE_HAS_MEMORY_PROVIDER', grpc_has_memory_provider)
if grpc_core > 29 and not grpc_has_memory_provider
  warning('With this gRPC, a server may crash if clients connect just as it reloads its',
    'certificates. gRPC 1.80 and later avoid that.')
endif
accept_stream = '_Z33grpc_chttp2_parsing_accept_streamP21grpc_chttp2_transportj'
destroy_stream = '_Z29grpc_transport_destroy_streamP14grpc_transportP11grpc_streamP12grpc_closure'
features.set_quoted('CORE_ACCEPT_STREAM', accept_stream)
features.set_quoted('CORE_DESTROY_STREAM', destroy_stream)

grpc_compat_sources = files('arguments.c', 'call_count.c', 'credentials.c', 'port_tls.c',
                            'set_up.c', 'words.c')
if not grpc_has_log_function
  grpc_compat_sources += files('../../replaced_functions/ssl_do_handshake.c')
endif

# ---- linking ----

# `grpc_dep` is for programs, and `grpc_shared_dep` for libflotilla.
grpc_dep = [grpc_core_dep]
grpc_shared_dep = [grpc_core_dep]
cpp_runtime = [compiler.find_library('stdc++'), compiler.find_library('m')]
wants_static = (get_option('buildtype') == 'release' or get_option('static_grpc')) and not sanitized
is_patched = grpc_core_dep.get_variable('flotilla_build', default_value: '') == 'for production'
is_wrapped = false
if is_patched
  # ./dev libraries makes only archives, of the system's version.
  grpc_dep += cpp_runtime
  grpc_shared_dep = [compiler.find_library('grpc', static: false),
                     compiler.find_library('gpr', static: false)]
elif wants_static and grpc_core == 29
  # Calls inside a static core are cheaper: 5 to 9% of a unary call's CPU (rpc_speed).
  # A program also starts in half the time, which cluster tests ask for.
  archive = compiler.find_library('grpc', static: true, required: get_option('static_grpc'))
  if archive.found()
    # OpenSSL stays a shared library, so that the system's updates reach it. Debian's description of
    # the core would link it statically, so its parts are named one by one.
    grpc_dep = [archive]
    required = run_command('pkg-config', '--print-requires', 'grpc', check: true,
      env: {'PKG_CONFIG_PATH': ':'.join(get_option('pkg_config_path'))})
    foreach name : required.stdout().split()
      if name != 'openssl'
        grpc_dep += dependency(name, include_type: 'system', static: true)
      endif
    endforeach
    foreach name : ['address_sorting', 'upb', 'cares', 're2', 'z']
      grpc_dep += compiler.find_library(name)
    endforeach
    grpc_dep += cpp_runtime
    is_wrapped = true
    grpc_dep += declare_dependency(
      link_args: ['-Wl,--wrap=' + accept_stream, '-Wl,--wrap=' + destroy_stream])
  endif
elif wants_static and get_option('static_grpc')
  warning('Only gRPC 1.51 is linked statically; this core is linked as a shared library.')
endif
features.set10('CORE_IS_PATCHED', is_patched)
features.set10('CORE_IS_WRAPPED', is_wrapped)
configure_file(input: 'core_features.h.in', output: 'core_features.h', configuration: features)
