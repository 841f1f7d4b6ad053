cmd_sources += files(
  'backup.c',
  'feed.c',
  'feed_run.c',
  'job.c',
  'list.c',
  'moment.c',
  'prune.c',
  'restore.c',
  'run.c',
  'scratch.c',
  'upkeep.c',
  'verify.c',
)
