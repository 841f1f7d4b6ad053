executable('transfer', 'transfer.c', dependencies: flotilla_dep)
executable('reserve', 'reserve.c', dependencies: flotilla_dep)
