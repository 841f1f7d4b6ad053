cmd_sources += files('backup_terms.c', 'folders.c', 'primary.c', 'setup.c', 'update.c')
cmd_sources += custom_target('setup_files',
  input: files(
    'add-backup-user.sh', 'check.sh', 'renew.sh', 'start.sh',
    '../../debian/flotilla.sysusers',
    '../../debian/flotilla-backup@.service', '../../debian/flotilla-node@.service',
    '../../debian/flotilla-placement@.service', '../../debian/flotilla-standby@.service'),
  output: 'setup_files.c',
  command: [find_program('embed.sh'), '@OUTPUT@', '@INPUT@'])
