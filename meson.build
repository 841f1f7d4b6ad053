project('flotilla', 'c',
  version: '0.8.0',
  meson_version: '>=1.0.0',
  default_options: ['c_std=gnu11', 'warning_level=2', 'werror=true', 'buildtype=debugoptimized',
                    'b_ndebug=false', 'default_library=static'])

add_project_arguments(
  '-pipe', '-D_GNU_SOURCE', '-fno-strict-aliasing', '-fmacro-prefix-map=../../=', '-Wshadow', '-Wstrict-prototypes',
  '-Wmissing-prototypes', '-Wpointer-arith', '-Wvla', '-Wundef', '-Wno-unused-parameter',
  '-Wno-missing-field-initializers',
  language: 'c')

# Exploit mitigations (docs/security.md); .dev/hardening.sh checks them. The sanitizers see
# more without fortified calls.
add_project_link_arguments('-Wl,-z,relro,-z,now,-z,noexecstack', language: 'c')
if get_option('buildtype') == 'release' and get_option('b_sanitize') == 'none'
  control_flow = {'x86_64': '-fcf-protection=full', 'aarch64': '-mbranch-protection=standard'}
  hardening = ['-fstack-protector-strong', '-fstack-clash-protection',
               control_flow.get(host_machine.cpu_family(), [])]
  add_project_arguments(hardening, '-U_FORTIFY_SOURCE', '-D_FORTIFY_SOURCE=3', language: 'c')
  add_project_arguments('-fno-plt', language: 'c') # every symbol is bound at the start anyway
  add_project_link_arguments(hardening, language: 'c') # with LTO the linker generates the code
endif

# Coverage feedback for libFuzzer; set up with -Db_sanitize=address,undefined -Db_lundef=false.
if get_option('fuzz')
  add_project_arguments('-fsanitize=fuzzer-no-link', language: 'c')
endif

root_inc = include_directories('.')
threads_dep = dependency('threads')
xxhash_dep = dependency('libxxhash')
yaml_dep = dependency('yaml-0.1')
json_dep = dependency('libcjson')
# Its pkg-config file defines a macro that is meant for the library's own build.
utf8proc_dep = dependency('libutf8proc').partial_dependency(link_args: true, links: true)
sanitized = get_option('b_sanitize') != 'none'

# One static library per folder; each declares exactly what it may depend on (tests/layering.sh).
subdir('base')
subdir('storage')
subdir('raft')
subdir('txn')
subdir('range')
subdir('router')
subdir('leases')
subdir('layers/ledger')
subdir('placement')
subdir('layers/backup')
subdir('rpc')
subdir('layers/ledger/rpc')
subdir('layers/backup/io')
subdir('rpc/http')
subdir('layers/etcd')
subdir('clients/c')
subdir('bench')
subdir('program')
subdir('layers/console')
subdir('server')
subdir('cmd')
subdir('examples')
if get_option('tests').allowed() or get_option('fuzz')
  subdir('tests')
endif
