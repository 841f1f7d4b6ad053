backup_sources += files(
)
