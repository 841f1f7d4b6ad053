# Refuses a RocksDB that can lose rows, unless the builder overrides that. Sets rocksdb_unsafe.
rocksdb_faults = []

# This fault is a race, which a quick trial cannot show, and no release mends it. So the build that
# applies the patches says so in rocksdb.pc.
if (rocksdb_dep.get_variable('flotilla_ingestion', default_value: '') != 'patched'
    and rocksdb_dep.get_variable('flotilla_build', default_value: '') != 'for production')
  rocksdb_faults += ('Unpatched, it loses rows in silence when a snapshot is installed just as a '
    + 'flush or compaction ends.')
elif not import('fs').is_file('rocksdb-@0@.patch'.format(rocksdb_dep.version()))
  rocksdb_faults += 'It is marked as patched, but Flotilla has no patch for that version.'
endif

probe = meson.get_compiler('c').run(files('probe.c'), dependencies: rocksdb_dep,
  args: '-D_GNU_SOURCE', name: 'RocksDB reports failed reads')
if not probe.compiled()
  error('storage/patches/probe.c cannot be linked with RocksDB; see meson-logs/meson-log.txt')
elif probe.returncode() == 1
  rocksdb_faults += 'It loses rows when a read fails (@0@).'.format(probe.stdout().strip())
elif probe.returncode() != 0
  error('RocksDB could not be tried: ' + probe.stderr().strip())
endif

rocksdb_unsafe = rocksdb_faults.length() > 0
if rocksdb_unsafe
  verdict = 'RocksDB @0@ is UNSAFE. @1@'.format(rocksdb_dep.version(), ' '.join(rocksdb_faults))
  if not get_option('unsafe_rocksdb')
    error(verdict,
      './dev builds a patched one, unless PKG_CONFIG_PATH leads to one that is marked as patched.',
      'If you run meson yourself, add -Dpkg_config_path="$(./dev libraries --path)",',
      'or build RocksDB 9.10.0 as storage/patches/README.md shows,',
      'or, for data that you can afford to lose, give meson -Dunsafe_rocksdb=true.')
  endif
  warning(verdict, 'Only -Dunsafe_rocksdb=true lets it pass.')
  # The warning scrolls away; the summary comes last.
  summary('RocksDB', 'UNSAFE: use this build only for data that you can afford to lose')
endif
