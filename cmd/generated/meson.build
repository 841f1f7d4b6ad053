# What the binary writes from its table of commands: manual pages and completion scripts. They have
# a directory of their own because bash wants its script to be named like the binary.
if not meson.can_run_host_binaries() or sanitized
  subdir_done()
endif

custom_target('manual', output: 'man1', command: [flotilla_exe, 'manual', '@OUTPUT@'],
  install: true, install_dir: get_option('mandir'))

foreach script : [['bash', 'flotilla', 'bash-completion/completions'],
                  ['zsh', '_flotilla', 'zsh/vendor-completions'],
                  ['fish', 'flotilla.fish', 'fish/vendor_completions.d']]
  custom_target('completion_' + script[0], output: script[1], capture: true,
    command: [flotilla_exe, 'completion', script[0]],
    install: true, install_dir: get_option('datadir') / script[2])
endforeach
