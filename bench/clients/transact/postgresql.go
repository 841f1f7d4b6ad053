package main

import (
	"fmt"

	"github.com/jackc/pgx/v4"
)

// postgresqlStore runs at READ COMMITTED. A transaction locks the rows that it will update in the
// order of their keys, so it never deadlocks or runs again. pgx prepares each statement once.
// BEGIN travels with the first read, and all writes travel with COMMIT.
type postgresqlStore struct {
	conn                                        *pgx.Conn
	selectOne, selectMany, updateOne, insertAll string
}

func openPostgresql(address string) store {
	conn, err := pgx.Connect(ctx, "postgres://postgres@"+address+"/postgres?sslmode=disable")
	check(err)
	return &postgresqlStore{
		conn:       conn,
		selectOne:  "select value from " + *table + " where key = $1",
		selectMany: "select value from " + *table + " where key = any($1) order by key",
		updateOne:  "update " + *table + " set value = $2 where key = $1",
		insertAll:  "insert into " + *table + " select * from unnest($1::text[], $2::bytea[])",
	}
}

func columnsOf(rows []row) (keys []string, values [][]byte) {
	for _, each := range rows {
		keys, values = append(keys, each.key), append(values, each.value)
	}
	return keys, values
}

func visitValues(found pgx.Rows, visit func(value []byte)) {
	for found.Next() {
		var value []byte
		check(found.Scan(&value))
		visit(value)
	}
	check(found.Err())
}

func (s *postgresqlStore) get(key string) {
	var value []byte
	check(s.conn.QueryRow(ctx, s.selectOne, key).Scan(&value))
}

func (s *postgresqlStore) fill(rows []row) {
	keys, values := columnsOf(rows)
	_, err := s.conn.Exec(ctx, s.insertAll, keys, values)
	check(err)
}

func (s *postgresqlStore) scan(visit func(value []byte)) {
	found, err := s.conn.Query(ctx, "select value from "+*table)
	check(err)
	visitValues(found, visit)
}

func (s *postgresqlStore) transact(function func(transaction) error) {
	t := &postgresqlTransaction{store: s}
	check(function(t))
	if len(t.inserted) > 0 {
		keys, values := columnsOf(t.inserted)
		t.writes.Queue(s.insertAll, keys, values)
	}
	t.writes.Queue("commit")
	check(s.conn.SendBatch(ctx, &t.writes).Close())
}

type postgresqlTransaction struct {
	store    *postgresqlStore
	hasBegun bool
	writes   pgx.Batch
	inserted []row
}

func (t *postgresqlTransaction) read(keys []string, willUpdate bool) ([][]byte, error) {
	var batch pgx.Batch
	lock := ""
	if willUpdate {
		lock = " for no key update"
	}
	if !t.hasBegun {
		batch.Queue("begin")
	}
	if len(keys) == 1 {
		batch.Queue(t.store.selectOne+lock, keys[0])
	} else {
		batch.Queue(t.store.selectMany+lock, keys)
	}
	results := t.store.conn.SendBatch(ctx, &batch)
	if !t.hasBegun {
		_, err := results.Exec()
		check(err)
		t.hasBegun = true
	}
	found, err := results.Query()
	check(err)
	values := make([][]byte, 0, len(keys))
	visitValues(found, func(value []byte) { values = append(values, value) })
	check(results.Close())
	if len(values) != len(keys) {
		return nil, fmt.Errorf("one of %v is missing", keys)
	}
	return values, nil
}

func (t *postgresqlTransaction) update(r row) { t.writes.Queue(t.store.updateOne, r.key, r.value) }
func (t *postgresqlTransaction) insert(r row) { t.inserted = append(t.inserted, r) }
