sim_etcd_sources = files('etcd.c', 'follower.c', 'outage.c', 'tenant.c')
