backup_sources += files(
  'first_copy.c',
  'increment.c',
  'outdated.c',
  'pace.c',
  'promotion.c',
  'standby.c',
  'steps.c',
  'switch.c',
)
