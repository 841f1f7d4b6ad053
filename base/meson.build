base_sources = files(
  'access/access.c', 'access/access_change.c',
  'address.c', 'containers/arena.c', 'assert.c', 'clock.c', 'codec.c', 'config/config.c', 'config/config_names.c', 'config/config_yaml.c', 'descriptors.c', 'containers/hashmap.c', 'containers/heap.c', 'telemetry/histogram.c', 'json.c', 'log.c',
  'containers/mailbox.c', 'memory.c', 'telemetry/metrics.c', 'pace.c', 'payload.c', 'prng.c', 'slice.c', 'status.c')
base_sources += files('telemetry/key_counts.c', 'telemetry/process.c')
base_sources += files('config/config_print.c', 'config/config_text.c', 'config/quantity.c')
base_sources += files('access/audit.c', 'file_advice.c', 'telemetry/rotating_file.c', 'access/secret.c')
base_sources += files('telemetry/prometheus.c', 'telemetry/prometheus_process.c', 'telemetry/otlp.c', 'telemetry/trace.c', 'telemetry/trace_file.c')

base_lib = static_library('base', base_sources,
  implicit_include_directories: false,
  include_directories: root_inc, dependencies: [threads_dep, xxhash_dep, yaml_dep, json_dep])
base_dep = declare_dependency(link_with: base_lib, include_directories: root_inc,
  dependencies: [threads_dep, xxhash_dep, yaml_dep, json_dep])
