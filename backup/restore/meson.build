backup_sources += files(
  'fill.c',
  'layers.c',
  'merge.c',
  'prefix.c',
  'restore.c',
  'sender.c',
  'spill.c',
  'splits.c',
  'state.c',
)
