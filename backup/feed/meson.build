backup_sources += files(
  'definition.c',
  'feed.c',
  'files.c',
  'lines.c',
  'owner.c',
  'position.c',
  'source.c',
)
