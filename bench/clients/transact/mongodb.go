//go:build mongodb

// MongoDB is optional, so only the build tag brings in its driver.

package main

import (
	"errors"
	"flag"
	"fmt"

	"go.mongodb.org/mongo-driver/bson"
	"go.mongodb.org/mongo-driver/mongo"
	"go.mongodb.org/mongo-driver/mongo/options"
	"go.mongodb.org/mongo-driver/mongo/readconcern"
	"go.mongodb.org/mongo-driver/mongo/writeconcern"
)

const cursorBatchRows = 4000

var (
	commandJSON = flag.String("command", "", "for the work `command`, which sends it to MongoDB")
	database    = flag.String("database", "load", "of MongoDB")
)

func init() {
	openMongodb = func(address string) store {
		client := connectToMongodb(address)
		check(client.Ping(ctx, nil)) // opens the connection before the measurement
		session, err := client.StartSession(options.Session().SetCausalConsistency(false))
		check(err)
		return mongodbStore{client.Database(*database).Collection(*table),
			mongo.NewSessionContext(ctx, session)}
	}
	commandMongodb = func(address string) map[string]any {
		var command bson.D
		var reply bson.M
		check(bson.UnmarshalExtJSON([]byte(*commandJSON), false, &command))
		client := connectToMongodb(address)
		check(client.Database(*database).RunCommand(ctx, command).Decode(&reply))
		return reply
	}
}

// Each caller has its own client, because a shared pool would open its connections during the
// measurement. Retryable writes are off, because the server would keep a record of each write.
func connectToMongodb(address string) *mongo.Client {
	client, err := mongo.Connect(ctx, options.Client().SetHosts([]string{address}).SetDirect(true).
		SetRetryWrites(false).SetReadConcern(readconcern.Local()).
		SetWriteConcern(writeconcern.New(writeconcern.WMajority(), writeconcern.J(true))))
	check(err)
	return client
}

// mongodbStore keeps a row as the document {_id: key, v: value}. It reads from the primary, and
// every write waits for the journals of a majority.
type mongodbStore struct {
	rows    *mongo.Collection
	session mongo.SessionContext
}

func field(name string, value any) bson.D { return bson.D{{Key: name, Value: value}} }

func documentOf(r row) bson.D { return append(field("_id", r.key), field("v", r.value)...) }

// rowOf decodes without reflection. The value is valid as long as the document is.
func rowOf(document bson.Raw) row {
	_, value := document.Index(1).Value().Binary()
	return row{document.Index(0).Value().StringValue(), value}
}

func replacementOf(r row) mongo.WriteModel {
	return mongo.NewReplaceOneModel().SetFilter(field("_id", r.key)).
		SetReplacement(field("v", r.value))
}

func (s mongodbStore) get(key string) []byte {
	document, err := s.rows.FindOne(s.session, field("_id", key)).DecodeBytes()
	check(err)
	return rowOf(document).value
}

// find returns the values of the keys that exist, in the order of the keys. Its batch has room
// for one more row, so that the first reply closes the cursor.
func (s mongodbStore) find(keys []string) (values [][]byte, err error) {
	found, err := s.rows.Find(s.session, field("_id", field("$in", keys)),
		options.Find().SetBatchSize(int32(len(keys)+1)))
	if err != nil {
		return nil, err
	}
	byKey := make(map[string][]byte, len(keys))
	for found.Next(s.session) {
		each := rowOf(found.Current)
		byKey[each.key] = append([]byte(nil), each.value...)
	}
	for _, key := range keys {
		if value, exists := byKey[key]; exists {
			values = append(values, value)
		}
	}
	return values, found.Err()
}

func (s mongodbStore) getMany(keys []string) [][]byte {
	values, err := s.find(keys)
	check(err)
	return values
}

func (s mongodbStore) replace(filter bson.D, value []byte) bool {
	result, err := s.rows.ReplaceOne(s.session, filter, field("v", value))
	check(err)
	return result.MatchedCount == 1
}

func (s mongodbStore) updateRow(r row) {
	if !s.replace(field("_id", r.key), r.value) {
		check(fmt.Errorf("%s is missing", r.key))
	}
}

func (s mongodbStore) swap(old row, value []byte) bool { return s.replace(documentOf(old), value) }

func (s mongodbStore) insertRow(r row) {
	_, err := s.rows.InsertOne(s.session, documentOf(r))
	check(err)
}

func (s mongodbStore) fill(rows []row) {
	documents := make([]any, len(rows))
	for i, each := range rows {
		documents[i] = documentOf(each)
	}
	_, err := s.rows.InsertMany(s.session, documents, options.InsertMany().SetOrdered(false))
	check(err)
}

func (s mongodbStore) overwrite(rows []row) {
	writes := make([]mongo.WriteModel, len(rows))
	for i, each := range rows {
		writes[i] = replacementOf(each)
	}
	_, err := s.rows.BulkWrite(s.session, writes, options.BulkWrite().SetOrdered(false))
	check(err)
}

func (s mongodbStore) scan(start, end string, limit int, visit func(row)) {
	span := field("_id", append(field("$gte", start), field("$lt", end)...))
	found, err := s.rows.Find(s.session, span,
		options.Find().SetSort(field("_id", 1)).SetBatchSize(cursorBatchRows).SetLimit(int64(limit)))
	check(err)
	for found.Next(s.session) {
		visit(rowOf(found.Current))
	}
	check(found.Err())
}

func (s mongodbStore) transact(function func(transaction) error) {
	for runs := 1; ; runs++ {
		err := s.runOnce(function)
		var failure mongo.ServerError
		if !errors.As(err, &failure) || !failure.HasErrorLabel("TransientTransactionError") {
			check(err)
			return
		}
		backOff(runs)
	}
}

// runOnce sends one command for all updates, and one for all inserts.
func (s mongodbStore) runOnce(function func(transaction) error) error {
	check(s.session.StartTransaction())
	t := &mongodbTransaction{store: s}
	err := function(t)
	if err == nil {
		_, err = s.rows.BulkWrite(s.session, t.writes)
	}
	if err != nil {
		check(s.session.AbortTransaction(ctx))
		return err
	}
	return s.session.CommitTransaction(ctx)
}

type mongodbTransaction struct {
	store  mongodbStore
	writes []mongo.WriteModel
}

func (t *mongodbTransaction) read(keys []string, _ bool) ([][]byte, error) {
	values, err := t.store.find(keys)
	if err == nil && len(values) != len(keys) {
		err = fmt.Errorf("one of %v is missing", keys)
	}
	return values, err
}

func (t *mongodbTransaction) update(r row) { t.writes = append(t.writes, replacementOf(r)) }

func (t *mongodbTransaction) insert(r row) {
	t.writes = append(t.writes, mongo.NewInsertOneModel().SetDocument(documentOf(r)))
}
