test('library_symbols', find_program('symbols.py'), args: [flotilla_so, flotilla_exe],
  suite: 'program')
