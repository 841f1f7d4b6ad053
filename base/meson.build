base_sources = files(
  'access.c', 'access_change.c',
  'address.c', 'arena.c', 'assert.c', 'clock.c', 'codec.c', 'config.c', 'config_names.c', 'config_yaml.c', 'descriptors.c', 'hashmap.c', 'heap.c', 'histogram.c', 'json.c', 'log.c',
  'mailbox.c', 'memory.c', 'metrics.c', 'pace.c', 'payload.c', 'prng.c', 'slice.c', 'status.c')
base_sources += files('key_counts.c', 'process.c')
base_sources += files('config_print.c', 'config_text.c', 'quantity.c')
base_sources += files('audit.c', 'file_advice.c', 'rotating_file.c', 'secret.c')
base_sources += files('prometheus.c', 'prometheus_process.c', 'otlp.c', 'trace.c', 'trace_file.c')

base_lib = static_library('base', base_sources,
  implicit_include_directories: false,
  include_directories: root_inc, dependencies: [threads_dep, xxhash_dep, yaml_dep, json_dep])
base_dep = declare_dependency(link_with: base_lib, include_directories: root_inc,
  dependencies: [threads_dep, xxhash_dep, yaml_dep, json_dep])
