# One test program per folder: tests/<folder>/*.c, run by `meson test`. Programs that are not
# Criterion's are in the suite 'program': --filter selects them by name, not their tests.
if criterion_dep.found()
  foreach folder : ['base', 'storage', 'raft', 'txn', 'range', 'placement', 'rpc', 'cmd']
    subdir(folder)
  endforeach
endif

subdir('bench')
subdir('dev')
subdir('library')

# A program that drives the Raft core with public data files; ./dev conformance is its front end.
subdir('conformance')

# The committed fuzz corpora as ordinary tests, or the fuzzers themselves.
subdir('fuzz')

# Whole clusters from a seed; ./dev sim is the front end.
subdir('sim')

# Pictures from its trace; ./dev tour is the front end.
subdir('tour')

# The planner against large virtual clusters; ./dev placement-sim is the front end.
subdir('placement_sim')

# Hot paths whose instructions are counted; ./dev bench instructions is the front end.
subdir('instructions')
