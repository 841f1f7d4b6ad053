sim_etcd_sources = files('etcd.c', 'follower.c', 'tenant.c')
