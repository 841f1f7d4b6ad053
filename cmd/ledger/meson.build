cmd_sources += files(
  'account.c',
  'check.c',
  'decimal.c',
  'group.c',
  'session.c',
)
