package main

import (
	"fmt"
	"log"
	"time"

	"example.org/flotilla"
)

// flotillaStore calls Transact without options, so its transactions are optimistic and strictly
// serializable.
type flotillaStore struct{ db *flotilla.Client }

func openFlotilla(addresses []string) store {
	db, err := flotilla.New(flotilla.Config{Addresses: addresses, Timeout: time.Minute})
	check(err)
	return flotillaStore{db}
}

func (s flotillaStore) get(key string) []byte {
	found, err := s.db.Get(ctx, key)
	check(err)
	if found == nil {
		log.Fatalf("%s is missing", key)
	}
	return found.Value
}

func (s flotillaStore) getMany(keys []string) (values [][]byte) {
	found, err := s.db.GetMany(ctx, keys)
	check(err)
	for _, each := range found {
		if each != nil {
			values = append(values, each.Value)
		}
	}
	return values
}

func (s flotillaStore) updateRow(r row) {
	_, err := s.db.Put(ctx, r.key, r.value)
	check(err)
}

func (s flotillaStore) insertRow(r row) {
	_, err := s.db.Write(ctx, []flotilla.Step{flotilla.Insert(r.key, r.value)})
	check(err)
}

func (s flotillaStore) overwrite(rows []row) { s.fill(rows) }

func (s flotillaStore) fill(rows []row) {
	steps := make([]flotilla.Step, len(rows))
	for i, each := range rows {
		steps[i] = flotilla.Put(each.key, each.value)
	}
	_, err := s.db.Write(ctx, steps)
	check(err)
}

func (s flotillaStore) scan(start, end string, limit int, visit func(row)) {
	span := flotilla.Span{Start: start, End: end}
	options := &flotilla.ScanOptions{Limit: uint32(limit)}
	if limit <= scanRowsMax {
		found, err := s.db.GetSpan(ctx, span, options)
		check(err)
		for _, each := range found {
			visit(row{each.Key, each.Value})
		}
		return
	}
	found := s.db.Scan(ctx, span, options)
	for found.Next() {
		each := found.Row()
		visit(row{each.Key, each.Value})
	}
	check(found.Err())
}

func (s flotillaStore) transact(function func(transaction) error) {
	_, err := s.db.Transact(ctx, func(txn *flotilla.Txn) error {
		return function(flotillaTransaction{txn})
	})
	check(err)
}

type flotillaTransaction struct{ txn *flotilla.Txn }

func (t flotillaTransaction) read(keys []string, _ bool) ([][]byte, error) {
	found, err := t.txn.GetMany(ctx, keys)
	if err != nil {
		return nil, err
	}
	values := make([][]byte, len(keys))
	for i, each := range found {
		if each == nil {
			return nil, fmt.Errorf("%s is missing", keys[i])
		}
		values[i] = each.Value
	}
	return values, nil
}

func (t flotillaTransaction) update(r row) { t.txn.Put(r.key, r.value) }
func (t flotillaTransaction) insert(r row) { t.txn.Write(flotilla.Insert(r.key, r.value)) }
