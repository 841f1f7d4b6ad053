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
	selectSpan, insertOne                       string
}

func openPostgresql(address string) store {
	conn, err := pgx.Connect(ctx, "postgres://postgres@"+address+"/postgres?sslmode=disable")
	check(err)
	return &postgresqlStore{
		conn:       conn,
		selectOne:  "select value from " + *table + " where key = $1",
		selectMany: "select value from " + *table + " where key = any($1) order by key",
		updateOne:  "update " + *table + " set value = $2 where key = $1",
		selectSpan: "select key, value from " + *table +
			" where key >= $1 and key < $2 order by key limit $3",
		insertOne: "insert into " + *table + " values ($1, $2)",
		insertAll: "insert into " + *table + " select * from unnest($1::text[], $2::bytea[])",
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

func (s *postgresqlStore) get(key string) (value []byte) {
	check(s.conn.QueryRow(ctx, s.selectOne, key).Scan(&value))
	return value
}

func (s *postgresqlStore) getMany(keys []string) (values [][]byte) {
	found, err := s.conn.Query(ctx, s.selectMany, keys)
	check(err)
	visitValues(found, func(value []byte) { values = append(values, value) })
	return values
}

func (s *postgresqlStore) execute(statement string, arguments ...any) {
	_, err := s.conn.Exec(ctx, statement, arguments...)
	check(err)
}

func (s *postgresqlStore) updateRow(r row) { s.execute(s.updateOne, r.key, r.value) }
func (s *postgresqlStore) insertRow(r row) { s.execute(s.insertOne, r.key, r.value) }

func (s *postgresqlStore) fill(rows []row) {
	keys, values := columnsOf(rows)
	s.execute(s.insertAll, keys, values)
}

func (s *postgresqlStore) overwrite(rows []row) {
	keys, values := columnsOf(rows)
	s.execute(s.insertAll+" on conflict (key) do update set value = excluded.value", keys, values)
}

func (s *postgresqlStore) scan(start, end string, limit int, visit func(row)) {
	found, err := s.conn.Query(ctx, s.selectSpan, start, end, limit)
	check(err)
	for found.Next() {
		var each row
		check(found.Scan(&each.key, &each.value))
		visit(each)
	}
	check(found.Err())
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
