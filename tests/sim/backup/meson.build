sim_backup_sources = files(
  'agents.c',
  'backup.c',
  'consumer.c',
  'control.c',
  'exporter.c',
  'holder.c',
  'ledger.c',
  'model.c',
  'moments.c',
  'recovery.c',
  'site.c',
  'survey.c',
)
