cmd_sources += files(
  'backup.c',
  'job.c',
  'list.c',
  'moment.c',
  'prune.c',
  'run.c',
  'upkeep.c',
  'verify.c',
)
