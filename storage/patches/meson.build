# Refuses a RocksDB that is known to lose rows.
loses_rows = 'RocksDB @0@ loses rows in silence '.format(rocksdb_dep.version())
way_out = ('Install RocksDB 9.8 or later, or use a patched one: on Debian 12, ./dev does that by '
  + 'itself, and for meson add -Dpkg_config_path="$(./dev libraries --path)". '
  + 'storage/patches/README.md has the details.')

# This fault is a race, which a quick trial cannot show.
if (rocksdb_dep.version().version_compare('<9.8')
    and rocksdb_dep.get_variable('flotilla_ingestion', default_value: '') != 'patched')
  error(loses_rows + 'when a snapshot is installed during a flush. ' + way_out)
endif

probe = meson.get_compiler('c').run(files('probe.c'), dependencies: rocksdb_dep,
  args: '-D_GNU_SOURCE', name: 'RocksDB reports failed reads')
if not probe.compiled()
  error('storage/patches/probe.c cannot be linked with RocksDB; see meson-logs/meson-log.txt')
elif probe.returncode() == 1
  error(loses_rows + 'when a read fails (@0@). '.format(probe.stdout().strip()) + way_out)
elif probe.returncode() != 0
  error('RocksDB could not be tried: ' + probe.stderr().strip())
endif
