backup_sources += files(
  'consent.c',
  'first_copy.c',
  'increment.c',
  'outdated.c',
  'pace.c',
  'promotion.c',
  'standby.c',
  'steps.c',
  'switch.c',
)
