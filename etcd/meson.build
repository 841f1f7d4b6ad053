subdir('watch')
subdir('server')
subdir('json')
subdir('import')
