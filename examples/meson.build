executable('transfer', 'transfer.c', dependencies: flotilla_dep)
executable('reserve', 'reserve.c', dependencies: flotilla_dep)
executable('seats', 'seats.c', dependencies: flotilla_dep)
