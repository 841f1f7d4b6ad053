subdir('web')

# cmd/ links these into the program.
console_sources = files(
  'cluster.c',
  'collector.c',
  'console.c',
  'contention.c',
  'data.c',
  'data_relay.c',
  'heat_map.c',
  'history.c',
  'http.c',
  'leases.c',
  'node_history.c',
  'parameters.c',
  'relay.c',
  'routers.c',
  'views.c',
) + web_source
