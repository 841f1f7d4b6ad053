backup_sources += files(
  'definition.c',
  'feed.c',
  'files.c',
  'ledger_lines.c',
  'ledger_review.c',
  'lines.c',
  'owner.c',
  'position.c',
  'source.c',
)
