# Refuses a RocksDB that hides failed reads. The library is tried, since a version does not tell
# whether it was patched. Only what ./dev has patched for production is taken at its word: that one
# is compiled while it is linked, which takes minutes.
if rocksdb_dep.get_variable('flotilla_patched', default_value: 'no') == 'yes'
  subdir_done()
endif

probe = meson.get_compiler('c').run(files('probe.c'), dependencies: rocksdb_dep,
  args: '-D_GNU_SOURCE', name: 'RocksDB reports failed reads')
if not probe.compiled()
  error('storage/patches/probe.c cannot be linked with RocksDB; see meson-logs/meson-log.txt')
elif probe.returncode() == 1
  error('RocksDB @0@ loses rows in silence when a read fails (@1@). '.format(rocksdb_dep.version(),
      probe.stdout().strip())
    + 'Install RocksDB 9.5 or later, or use a patched one: on Debian 12, ./dev does that by '
    + 'itself, and for meson add -Dpkg_config_path="$(./dev libraries --path)". '
    + 'storage/patches/README.md has the details.')
elif probe.returncode() != 0
  error('RocksDB could not be tried: ' + probe.stderr().strip())
endif
