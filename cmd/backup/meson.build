cmd_sources += files(
  'backup.c',
  'job.c',
  'moment.c',
  'run.c',
)
