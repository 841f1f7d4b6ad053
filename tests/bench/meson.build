if criterion_dep.found()
  test_sources = files('bench_books_test.c', 'bench_issuers_test.c', 'bench_ledger_test.c',
    'bench_load_test.c', 'bench_orders_test.c', 'bench_raft_test.c', 'bench_roof_test.c',
    'bench_stages_test.c', 'bench_verify_test.c', 'bench_zipf_test.c')
  # bench_raft_test.c counts allocations, whoever makes them.
  count_allocations = ['-Wl,--wrap=malloc', '-Wl,--wrap=calloc', '-Wl,--wrap=realloc', '-Wl,--wrap=free']
  test('bench', executable('test_bench', test_sources, dependencies: [criterion_dep, bench_dep],
    link_args: count_allocations), timeout: 300)
  # The client of etcd's API, over a stand-in for a member.
  test('rpc_etcd', executable('test_rpc_etcd', ['etcd_client/etcd_fake.c', 'etcd_client/etcd_test.c', etcd_generated[1]],
                              include_directories: rpc_proto_inc, implicit_include_directories: false,
                              dependencies: [criterion_dep, unpaused_clock_dep, rpc_etcd_dep]), kwargs: realtime)
endif

# The benchmarks that are scripts, which no sanitizer looks into.
if not sanitized
  test('compare', find_program('compare_test.py'), suite: 'program')
  test('experiments', find_program('experiments_test.py'), suite: 'program')
  test('scale_out', find_program('scale_out_test.py'), suite: 'program')
  test('bench_faults', find_program('faults_test.py'), suite: 'program')
  test('soak', find_program('soak_test.py'), suite: 'program')
  test('disaster_verdict', find_program('verdict_test.py'), suite: 'program')
  test('sale_accounts', find_program('accounts_test.py'), suite: 'program')
  test('bench_imports', find_program('imports_test.py'), suite: 'program')
endif
