program_sources = files(
  'command_tree.c',
  'common.c',
  'confirm.c',
  'dial.c',
  'key_form.c',
  'maintenance.c',
  'output.c',
  'password.c',
  'security_options.c',
  'signals.c',
  'stop_deadline.c',
  'tuple_parse.c',
)
program_sources += vcs_tag(input: 'version.c.in', output: 'version.c',
  command: [find_program('version.sh').full_path(), meson.project_source_root()])

# `./dev libraries` marks what it builds.
library_args = []
foreach name, library : {'ROCKSDB': rocksdb_dep, 'GRPC': grpc_core_dep}
  origin = library.get_variable('flotilla_build', default_value: 'of the system')
  if name == 'ROCKSDB' and rocksdb_unsafe
    origin += ', UNSAFE: it can lose rows'
  endif
  library_args += '-DFLOTILLA_@0@="@1@, @2@"'.format(name, library.version(), origin)
endforeach

program_deps = [rpc_dep, library_dep]
program_lib = static_library('program', program_sources, c_args: library_args,
  implicit_include_directories: false, include_directories: root_inc, dependencies: program_deps)
program_dep = declare_dependency(link_with: program_lib, dependencies: program_deps)
