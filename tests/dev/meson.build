# ./dev itself, as far as it can be tried without building anything.
test('dev', find_program('dev_test.py'), suite: 'program', args: meson.project_build_root())
test('version', find_program('version_test.py'), suite: 'program')

# The router is one state machine, whose files share one header: they are left out.
test('calls_in_range_go_down', find_program('../../.dev/circles.py'), args: [range_lib, 'router_'],
  suite: 'program')
