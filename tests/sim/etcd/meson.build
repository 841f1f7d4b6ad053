sim_etcd_sources = files('buyers.c', 'etcd.c', 'follower.c', 'outage.c', 'payer.c',
  'queuers.c',
  'limiters.c', 'repeater.c', 'returners.c', 'scoped_payer.c', 'sessions.c', 'tenant.c')
# Only these see etcd's messages.
sim_etcd_clients_dep = declare_dependency(link_with: static_library('sim_etcd_clients',
  'contest.c', 'kv_clients.c', 'kv_model.c', implicit_include_directories: false,
  dependencies: [etcd_kv_dep, etcd_lock_dep, placement_dep]))
