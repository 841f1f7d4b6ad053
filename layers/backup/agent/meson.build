backup_sources += files(
  'agent.c',
  'batches.c',
  'follow.c',
  'hold.c',
  'keeper.c',
  'pass.c',
  'preflight.c',
  'pruner.c',
  'scan.c',
  'spans.c',
  'state.c',
)
