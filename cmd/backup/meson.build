cmd_sources += files(
  'moment.c',
)
