// The messages of a pipe. Rows are parsed here, since the stubs would allocate three times for each.
// All else is left to the stubs.

package flotilla

import (
	"encoding/binary"
	"errors"

	kv "example.org/flotilla/flotillav1"
	"github.com/golang/protobuf/proto"
)

// The numbers of fields in kv.proto.
const (
	fieldList     = 1 // the calls, replies, rows or results of a message
	fieldID       = 1
	fieldBatchGet = 6
	fieldScan     = 7
	fieldKey      = 1
	fieldFound    = 1
	fieldValue    = 2
	fieldVersion  = 3
	fieldDeadline = 5
)

// The types of fields on the wire. A tag has the number of its field above them.
const (
	wireVarint  = 0
	wireFixed64 = 1
	wireBytes   = 2
	wireFixed32 = 5
	wireBits    = 3
)

const itemsAtOnce = 255 // of a list, at most

var errMalformed = errors.New("a message of the pipe is malformed")

// pipeCodec lets a pipe send and receive bytes. Those that grpc-go gives to a codec of this kind are
// the codec's to keep.
type pipeCodec struct{}

func (pipeCodec) Name() string                        { return "proto" }
func (pipeCodec) Marshal(message any) ([]byte, error) { return message.([]byte), nil }
func (pipeCodec) Unmarshal(data []byte, into any) error {
	return parseResponse(data, into.(*kv.PipeResponse))
}

// packCall returns a PipeRequest of one call. Several of these in a row are one with all the calls.
func packCall(call *kv.PipeCall) ([]byte, error) {
	return proto.Marshal(&kv.PipeRequest{Calls: []*kv.PipeCall{call}})
}

// fields walks the fields of a message.
type fields struct {
	rest   []byte
	err    error
	number uint64
	whole  []byte // of the present field, with its tag
	bytes  []byte // its content, if it has a length
	varint uint64 // or its value, if it is such a number
	isList bool   // it has a length, and the number fieldList
}

func (f *fields) next() bool {
	if len(f.rest) == 0 || f.err != nil {
		return false
	}
	tag, head := binary.Uvarint(f.rest)
	kind, body := tag&(1<<wireBits-1), uint64(0)
	f.number, f.bytes, f.varint = tag>>wireBits, nil, 0
	switch {
	case head <= 0:
	case kind == wireFixed64:
		body = 8
	case kind == wireFixed32:
		body = 4
	case kind == wireVarint:
		f.varint, head = f.varintAt(head)
	case kind == wireBytes:
		body, head = f.varintAt(head)
	default:
		head = 0
	}
	if head <= 0 || body > uint64(len(f.rest)-head) {
		f.err = errMalformed
		return false
	}
	end := head + int(body)
	if kind == wireBytes {
		f.bytes = f.rest[head:end]
	}
	f.isList = f.number == fieldList && kind == wireBytes
	f.whole, f.rest = f.rest[:end], f.rest[end:]
	return true
}

// varintAt returns the number at this place of the rest, and its end. That is 0 if there is none.
func (f *fields) varintAt(at int) (uint64, int) {
	value, length := binary.Uvarint(f.rest[at:])
	if length <= 0 {
		return 0, 0
	}
	return value, at + length
}

// leave lets the stubs merge the present field into a message.
func (f *fields) leave(into proto.Message) { f.err = proto.UnmarshalMerge(f.whole, into) }

// parseList parses a message whose first field is a list. The items share few allocations.
func parseList[Item any](data []byte, rest proto.Message,
	parse func([]byte, *Item) error) ([]*Item, error) {
	var items []Item
	var list []*Item
	f := fields{rest: data}
	for f.next() {
		if !f.isList {
			f.leave(rest)
			continue
		}
		if len(items) == 0 { // the others are likely to be as large as this one
			items = make([]Item, 1+lesser(len(f.rest)/len(f.whole), itemsAtOnce))
			if list == nil {
				list = make([]*Item, 0, len(items))
			}
		}
		item := &items[0]
		items = items[1:]
		list = append(list, item)
		f.err = parse(f.bytes, item)
	}
	return list, f.err
}

func parseResponse(data []byte, message *kv.PipeResponse) (err error) {
	message.Replies, err = parseList(data, message, parseReply)
	return err
}

func parseReply(data []byte, reply *kv.PipeReply) error {
	f := fields{rest: data}
	for f.next() {
		switch {
		case f.number == fieldID && f.bytes == nil:
			reply.Id = f.varint
		case f.number == fieldBatchGet && f.bytes != nil:
			batch := &kv.BatchGetResponse{}
			batch.Results, f.err = parseList(f.bytes, batch, parseResult)
			reply.Response = &kv.PipeReply_BatchGet{BatchGet: batch}
		case f.number == fieldScan && f.bytes != nil:
			page := &kv.ScanResponse{}
			page.Rows, f.err = parseList(f.bytes, page, parseRow)
			reply.Response = &kv.PipeReply_Scan{Scan: page}
		default:
			f.leave(reply)
		}
	}
	return f.err
}

// The keys and values point into the message. See own.
func parseRow(data []byte, row *kv.Row) error {
	f := fields{rest: data}
	for f.next() {
		switch f.number {
		case fieldKey:
			row.Key = f.bytes
		case fieldValue:
			row.Value = f.bytes
		case fieldVersion:
			row.Version = f.varint
		case fieldDeadline:
			row.ExpiresAtMs = f.varint
		default:
			f.leave(row)
		}
	}
	return f.err
}

func parseResult(data []byte, result *kv.GetResponse) error {
	f := fields{rest: data}
	for f.next() {
		switch f.number {
		case fieldFound:
			result.Found = f.varint != 0
		case fieldValue:
			result.Value = f.bytes
		case fieldVersion:
			result.Version = f.varint
		case fieldDeadline:
			result.ExpiresAtMs = f.varint
		default:
			f.leave(result)
		}
	}
	return f.err
}

// own copies a value that a program may keep, or it would keep the whole message in memory.
func own(value []byte) []byte { return append([]byte(nil), value...) }
