cmd_sources += files(
)
