// The commands whose words are spans, steps and options.

package main

import (
	"strings"

	"example.org/flotilla"
	"example.org/flotilla/tuple"
)

func spanOf(word string) flotilla.Span {
	if strings.HasPrefix(word, "(") {
		return tuple.Prefix(tuple.MustPack(strings.Trim(word, "()")))
	}
	if start, end, isInterval := strings.Cut(word, ".."); isInterval {
		return flotilla.Span{Start: start, End: end}
	}
	return flotilla.Prefix(word)
}

func stepOf(word string) flotilla.Step {
	parts := strings.Split(word+":", ":")
	key, value := parts[1], parts[2]
	switch parts[0] {
	case "put":
		return flotilla.Put(key, []byte(value))
	case "insert":
		return flotilla.Insert(key, []byte(value))
	case "delete":
		return flotilla.Delete(key)
	case "clear":
		return flotilla.Clear(spanOf(key))
	case "add":
		return flotilla.Add(key, number(value))
	case "if_exists":
		return flotilla.IfExists(key)
	case "if_absent":
		return flotilla.IfAbsent(key)
	case "if_equals":
		return flotilla.IfEquals(key, []byte(value))
	case "if_version":
		return flotilla.IfVersion(key, flotilla.Version(number(value)))
	}
	if strings.ContainsAny(key, "(.") {
		return flotilla.IfSpanUnchanged(spanOf(key), flotilla.Version(number(value)))
	}
	return flotilla.IfUnchanged(key, "", flotilla.Version(number(value)))
}

func write(words []string) (any, error) {
	var all steps
	for _, word := range words {
		all = append(all, stepOf(word))
	}
	return nothing(db.Write(ctx, all))
}

func clearSpan(words []string) (_ any, err error) {
	var once []flotilla.Option
	if words[1] != "-" {
		once = append(once, flotilla.IdempotencyKey(words[1]))
	}
	var done flotilla.Written
	if span := spanOf(words[0]); len(words) > 2 {
		done, err = db.Write(ctx, steps{flotilla.ClearToLastKey(span.Start)}, once...)
	} else {
		done, err = db.Clear(ctx, span, once...)
	}
	if done.Replayed {
		return "replayed", nil
	}
	return "", err
}

func putBulk(pairs []string) (any, error) {
	if len(pairs) == 0 {
		return db.PutBulk(ctx, nil)
	}
	return db.PutBulk(ctx, func(yield func(string, []byte) bool) {
		for _, pair := range pairs {
			if key, value, _ := strings.Cut(pair, "="); !yield(key, []byte(value)) {
				return
			}
		}
	})
}

// options has the value of each NAME=VALUE, and an empty one for each NAME.
type options map[string]string

func (o options) has(name string) bool {
	_, found := o[name]
	return found
}

func (o options) number(name string) int64 { return number("0" + o[name]) }

func listRows(words []string) (result any, err error) {
	span, o := spanOf(words[0]), options{}
	for _, word := range words[1:] {
		name, value, _ := strings.Cut(word, "=")
		o[name] = value
	}
	if !o.has("in_txn") {
		return readRows(db.At(flotilla.Version(o.number("at"))), span, o)
	}
	_, err = db.Transact(ctx, func(txn *flotilla.Txn) (err error) {
		if o.has("clear") {
			txn.Clear(spanOf(o["clear"]))
		}
		if o.has("put") {
			txn.Put(o["put"], []byte("own"))
		}
		if o.has("delete") {
			txn.Write(flotilla.Delete(o["delete"]))
		}
		reader := txn.Reader
		if o.has("lock") {
			reader = txn.Locked()
		} else if o.has("snapshot") {
			reader = txn.Snapshot()
		}
		result, err = readRows(reader, span, o)
		return err
	})
	return result, err
}

func readRows(reader flotilla.Reader, span flotilla.Span, o options) (any, error) {
	rows := reader.Scan(ctx, span, &flotilla.ScanOptions{After: o["after"],
		Limit: uint32(o.number("limit")), Reverse: o.has("reverse"), KeysOnly: o.has("keys_only")})
	if o["version"] == "first" {
		version := rows.Version()
		return version, rows.Close()
	}
	var listed []string
	for rows.Next() {
		listed = append(listed, strings.Map(printable, rows.Row().Key)+"="+string(rows.Row().Value))
	}
	if o.has("version") {
		version := rows.Version()
		return version, rows.Close()
	}
	return strings.Join(listed, " "), rows.Close()
}

func printable(letter rune) rune {
	if letter < '!' || letter > '~' {
		return '?'
	}
	return letter
}
