cmd_sources += files(
  'account.c',
  'check.c',
  'decimal.c',
  'entries.c',
  'group.c',
  'listing.c',
  'print.c',
  'session.c',
  'show.c',
  'terms.c',
  'transfer.c',
  'typed.c',
)
subdir('import')
