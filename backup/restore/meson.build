backup_sources += files(
  'fill.c',
  'layers.c',
  'merge.c',
  'prefix.c',
  'restore.c',
  'sender.c',
  'span.c',
  'spill.c',
  'splits.c',
  'spread.c',
  'state.c',
)
