backup_sources += files(
  'increment.c',
  'standby.c',
  'switch.c',
)
