# The console's pages, as a C file (layers/console/files.h).
web_source = custom_target('web_files',
  input: files(
    'index.html', 'style.css', 'icon.svg',
    'app.js', 'api.js', 'dom.js', 'format.js', 'route.js', 'widgets.js', 'chart.js',
    'overview.js', 'nodes.js', 'ranges.js', 'heat_map.js', 'heat_plot.js', 'operators.js',
    'slow_writes.js', 'events.js', 'text.js', 'availability.js', 'contention.js',
    'node_history.js', 'routers.js', 'leases.js', 'names.js', 'heat_ranges.js',
    'data.css', 'data.js', 'data_widgets.js', 'tuples.js', 'keys.js', 'key.js', 'ledger.js',
    'account.js', 'balance_chart.js', 'changes.js', 'transfer.js', 'reports.js', 'period.js',
    'trial_balance.js'),
  output: 'web_files.c',
  command: [find_program('embed.sh'), '@OUTPUT@', '@INPUT@'])
