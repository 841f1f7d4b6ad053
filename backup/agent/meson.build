backup_sources += files(
  'agent.c',
  'batches.c',
  'follow.c',
  'hold.c',
  'keeper.c',
  'pass.c',
  'scan.c',
  'spans.c',
  'state.c',
)
