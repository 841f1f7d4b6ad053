backup_sources += files(
  'definition.c',
  'feed.c',
  'files.c',
  'lines.c',
  'position.c',
  'source.c',
)
