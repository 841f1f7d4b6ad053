seeds_dep = declare_dependency(compile_args: '-DTESTS_SANITIZED=@0@'.format(sanitized.to_int()))

# The engine of the simulator and of most unit tests.
memory_engine_dep = declare_dependency(dependencies: storage_dep,
  link_with: static_library('memory_engine', 'memory_engine/memory_engine.c',
    'memory_engine/memory_forget.c', 'memory_engine/memory_ingest.c', 'memory_engine/memory_read.c',
    'memory_engine/memory_table.c', 'memory_engine/memory_write.c', dependencies: storage_dep,
    implicit_include_directories: false, build_by_default: false))

# Their target for backups.
memory_objects_dep = declare_dependency(dependencies: base_dep,
  link_with: static_library('memory_objects', 'layers/backup/memory_objects.c', dependencies: base_dep,
    implicit_include_directories: false, build_by_default: false))

criterion_dep = dependency('criterion', required: get_option('tests'))
if criterion_dep.found()
  # Under the name that Criterion asks for, it is loaded in the place of the system's.
  without_libgit2 = shared_library('git2', 'without_libgit2.c', soversion: '1.5',
    override_options: ['b_sanitize=none'])
  # Each test is a process, and spares relocating megabytes of data.
  no_pie = get_option('b_sanitize') == 'thread' ? [] : '-no-pie'
  # Criterion's assertions are large macros, and most run once: optimising them takes longer than it
  # saves. What tests spend their time in stands in the libraries below.
  test_support = static_library('test_support', 'same_session.c', sanitized ? 'sanitizers.c' : [],
    dependencies: [criterion_dep, base_dep], build_by_default: false)
  criterion_dep = declare_dependency(dependencies: [criterion_dep, seeds_dep, memory_engine_dep],
    compile_args: '-O0',
    link_with: without_libgit2, link_whole: test_support,
    link_args: [no_pie, '-Wl,--push-state,--no-as-needed,@0@,--pop-state'.format(without_libgit2.full_path())])
endif

# For programs that the thread sanitizer leaves out although they link code that can start threads.
single_threaded_dep = declare_dependency(link_args: '-Wl,--wrap=pthread_create',
  link_whole: static_library('single_threaded', 'single_threaded.c', 'keep_freed_memory.c',
    dependencies: base_dep, build_by_default: false))

# Simulations that several programs share, compiled once.
raft_simulation_dep = declare_dependency(dependencies: raft_dep,
  link_with: static_library('raft_simulation', 'raft/simulation/disk.c', 'raft/simulation/message.c',
    'raft/simulation/simulation.c',
    'raft/simulation/simulation_faults.c', 'raft/simulation/simulation_node.c', 'raft/simulation/simulation_quiet.c',
    'raft/simulation/simulation_rules.c', 'raft/simulation/simulation_steps.c', dependencies: [base_dep, raft_dep],
    build_by_default: false))
range_cluster_dep = declare_dependency(dependencies: [router_dep, memory_engine_dep],
  link_with: static_library('range_cluster', 'range/harness/cluster.c', 'range/harness/cluster_accounts.c',
    'range/harness/cluster_clients.c', 'range/harness/cluster_converge.c', 'range/harness/cluster_durable.c',
    dependencies: [range_dep, seeds_dep], build_by_default: false))

# These start no thread, so the thread sanitizer has nothing to see; dev/dev_test.py checks that.
without_threads = ['raft', 'txn', 'router', 'leases', 'layers/ledger', 'placement', 'placement_sim',
                   'sim']
threads_only = get_option('b_sanitize') == 'thread'
left_out = threads_only ? without_threads : []

# One test program per folder: tests/<folder>/*.c, run by `meson test`. Programs that are not
# Criterion's are in the suite 'program': --filter selects them by name, not their tests.
if criterion_dep.found()
  foreach folder : ['base', 'storage', 'raft', 'txn', 'range', 'router', 'leases', 'layers/ledger',
                   'placement', 'rpc', 'layers/backup', 'layers/etcd', 'cmd']
    if folder not in left_out
      subdir(folder)
    endif
  endforeach
endif

subdir('bench')

# Scripts, which no sanitizer looks into.
if not sanitized
  subdir('dev')
endif

subdir('clients/c')

# A program that drives the Raft core with public data files; ./dev conformance is its front end.
subdir('conformance')

# The committed fuzz corpora as ordinary tests, or the fuzzers themselves.
subdir('fuzz')

# Whole clusters from a seed; ./dev sim is the front end.
if 'sim' not in left_out
  subdir('sim')
endif

# Pictures from its trace; ./dev tour is the front end.
subdir('tour')

# The planner against large virtual clusters; ./dev placement-sim is the front end.
if 'placement_sim' not in left_out
  subdir('placement_sim')
endif
