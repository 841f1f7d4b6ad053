cmd_sources += files(
  'account.c',
  'decimal.c',
  'group.c',
  'session.c',
)
