cmd_sources += files(
  'account.c',
  'archive.c',
  'archive_files.c',
  'archiver.c',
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
