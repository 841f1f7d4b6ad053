test_sources = files(
  'access.c',
  'access_bounds.c',
  'address.c', 'arena.c', 'codec.c', 'config.c', 'containers.c', 'json.c', 'log_and_metrics.c', 'log_capture.c', 'mailbox.c', 'pace.c', 'padded.c',
  'slice.c', 'status.c', 'time_and_chance.c')
test_sources += files('telemetry/key_counts.c', 'resources.c', 'tree.c', 'account.c', 'caller.c', 'tenants.c')
test_sources += files('config_forms.c', 'config_print.c', 'delays.c', 'quantity.c')
test_sources += files('audit.c', 'base64.c', 'hex.c', 'telemetry/log_output.c', 'printable.c', 'secret.c', 'tuple.c')
test_sources += files('telemetry/busiest.c', 'telemetry/prometheus.c', 'telemetry/trace_file.c', 'whole_file.c')
if test_sources.length() > 0
  test('base', executable('test_base', test_sources,
    dependencies: [criterion_dep, base_dep, meson.get_compiler('c').find_library('m')]), timeout: 300)
endif
