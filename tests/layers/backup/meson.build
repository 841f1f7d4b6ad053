if not threads_only
  subdir('archive')
  subdir('agent')
  subdir('feed')
  subdir('restore')
endif
subdir('io')
