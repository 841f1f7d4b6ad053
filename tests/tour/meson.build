# The stories of docs/internals/architecture.md still happen, and a trace changes no run.
if not sanitized
  test('tour', find_program('tour.py'), args: [flotilla_sim, meson.current_build_dir() / 'pictures'],
    suite: 'program', timeout: 120)
endif
