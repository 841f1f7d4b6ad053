# One program for each entry, test_backup_<name>.
backup_tests = {
}

foreach name, sources : backup_tests
  test('backup_' + name, executable('test_backup_' + name, sources,
    dependencies: [criterion_dep, backup_dep, memory_objects_dep, range_cluster_dep,
                   single_threaded_dep]), timeout: 300)
endforeach

subdir('archive')
subdir('agent')
subdir('feed')
subdir('restore')
