// Package tuple makes keys that sort element by element, in FoundationDB's tuple encoding.
//
// Elements of different types sort in this order: nil, []byte, string, Tuple, integers, float32,
// float64, bool, UUID. So 2 comes before 1.0. Returned errors match flotilla.ErrInvalid.
package tuple

import (
	"encoding/binary"
	"fmt"
	"math"
	"math/big"
	"reflect"
	"strings"
	"unicode/utf8"

	"example.org/flotilla"
)

// A Tuple is a list of elements. It can be an element itself.
type Tuple []any

// A UUID is an element of 16 bytes.
type UUID [16]byte

// The first byte of each element. An integer of up to 8 bytes has codeZero plus or minus their
// number.
const (
	codeNil          = '\x00'
	codeBytes        = '\x01'
	codeText         = '\x02'
	codeNested       = '\x05'
	codeLongNegative = '\x0b'
	codeZero         = '\x14'
	codeLongPositive = '\x1d'
	codeFloat        = '\x20'
	codeDouble       = '\x21'
	codeFalse        = '\x26'
	codeTrue         = '\x27'
	codeUUID         = '\x30'
)

const (
	end         = "\x00"     // of a string or a nested tuple
	escapedZero = "\x00\xff" // a zero byte in a string, or nil in a nested tuple
	depthMax    = 100
)

// Pack returns the key of the elements. An integer is of any of Go's types, or a *big.Int.
func Pack(elements ...any) (key string, err error) {
	defer catch(&err)
	return MustPack(elements...), nil
}

// MustPack is like Pack, but panics at an error. Note that a string must be UTF-8.
func MustPack(elements ...any) string { return packAll(elements, 0) }

// Prefix returns the span of a packed tuple, and of all tuples that begin with its elements.
// flotilla.Prefix of ("a") would cover ("a\x00b") too.
func Prefix(key string) flotilla.Span {
	if key == "" {
		return flotilla.Prefix("")
	}
	return flotilla.Span{Start: key, End: key + "\xff"}
}

// Unpack returns the elements of a key. An integer is an int64 if it fits, and else a *big.Int.
func Unpack(key string) (_ Tuple, err error) {
	defer catch(&err)
	elements := Tuple{}
	r := &reader{rest: key}
	for r.rest != "" {
		elements = append(elements, r.element(0))
	}
	return elements, nil
}

// A problem leaves the recursion as a panic, as in encoding/json.
type problem string

func require(holds bool, otherwise problem) {
	if !holds {
		panic(otherwise)
	}
}

// catch turns a problem into an error. Its caller must defer it.
func catch(err *error) {
	if caught := recover(); caught != nil {
		*err = fmt.Errorf("flotilla: %w: tuple key: %s", flotilla.ErrInvalid, caught.(problem))
	}
}

func packAll(elements Tuple, depth int) (key string) {
	require(depth <= depthMax, "tuples nest at most 100 deep")
	for _, element := range elements {
		if element == nil && depth > 0 {
			key += escapedZero
		} else {
			key += pack(element, depth)
		}
	}
	return key
}

func pack(element any, depth int) string {
	switch e := element.(type) {
	case nil:
		return string(codeNil)
	case bool:
		if e {
			return string(codeTrue)
		}
		return string(codeFalse)
	case []byte:
		return string(codeBytes) + strings.ReplaceAll(string(e), end, escapedZero) + end
	case string:
		require(utf8.ValidString(e), "a string is not UTF-8; give it as []byte")
		return string(codeText) + strings.ReplaceAll(e, end, escapedZero) + end
	case *big.Int:
		return packInteger(e)
	case float32:
		ieee := binary.BigEndian.AppendUint32(nil, math.Float32bits(e))
		return string(codeFloat) + string(flip(ieee, ieee[0] >= 0x80))
	case float64:
		ieee := binary.BigEndian.AppendUint64(nil, math.Float64bits(e))
		return string(codeDouble) + string(flip(ieee, ieee[0] >= 0x80))
	case UUID:
		return string(codeUUID) + string(e[:])
	case Tuple:
		return string(codeNested) + packAll(e, depth+1) + end
	}
	// Integers of any type are left, and types that are defined as a string.
	value := reflect.ValueOf(element)
	switch {
	case value.CanInt():
		return packInteger(big.NewInt(value.Int()))
	case value.CanUint():
		return packInteger(new(big.Int).SetUint64(value.Uint()))
	case value.Kind() == reflect.String:
		return pack(value.String(), depth)
	}
	panic(problem(fmt.Sprintf("an element cannot be a %T", element)))
}

func packInteger(number *big.Int) string {
	require(number != nil && number.BitLen() <= 8*255, "an integer is nil, or has over 255 bytes")
	body := number.Bytes()
	distance := len(body) // of its code from codeZero

	if len(body) > 8 { // a long integer begins with its size
		body = append([]byte{byte(len(body))}, body...)
		distance = codeLongPositive - codeZero
	}
	code := codeZero + rune(number.Sign()*distance)
	return string(code) + string(invert(body, number.Sign() < 0))
}

// invert complements the bytes of a negative number in place, so that a greater magnitude sorts
// first. It leaves those of other numbers as they are.
func invert(data []byte, negative bool) []byte {
	if negative {
		for i := range data {
			data[i] ^= 0xff
		}
	}
	return data
}

// flip turns the bytes of a float into bytes that sort, and back.
func flip(data []byte, negative bool) []byte {
	if !negative {
		data[0] ^= 0x80
	}
	return invert(data, negative)
}

type reader struct{ rest string }

func (r *reader) element(depth int) any {
	switch code := r.next(); code {
	case codeNil:
		return nil
	case codeBytes:
		return list(r, r.next)
	case codeText:
		text := list(r, r.next)
		require(utf8.Valid(text), "a text is not UTF-8")
		return string(text)
	case codeNested:
		require(depth < depthMax, "tuples nest at most 100 deep")
		return Tuple(list(r, func() any { return r.element(depth + 1) }))
	case codeFloat:
		data := r.take(4)
		return math.Float32frombits(binary.BigEndian.Uint32(flip(data, data[0] < 0x80)))
	case codeDouble:
		data := r.take(8)
		return math.Float64frombits(binary.BigEndian.Uint64(flip(data, data[0] < 0x80)))
	case codeFalse, codeTrue:
		return code == codeTrue
	case codeUUID:
		return *(*UUID)(r.take(16))
	default:
		require(codeLongNegative <= code && code <= codeLongPositive, "a type is unknown")
		if code < codeZero {
			return r.integer(int(codeZero-code), true)
		}
		return r.integer(int(code-codeZero), false)
	}
}

func (r *reader) integer(size int, negative bool) any {
	if size > 8 { // a long integer has its size in the next byte
		size = int(invert(r.take(1), negative)[0])
	}
	number := new(big.Int).SetBytes(invert(r.take(size), negative))
	if negative {
		number.Neg(number)
	}
	if number.IsInt64() {
		return number.Int64()
	}
	return number
}

// list reads the items of a nested tuple or a string. An escaped zero is a zero item in both.
func list[T any](r *reader, item func() T) []T {
	items := []T{}
	for {
		switch {
		case strings.HasPrefix(r.rest, escapedZero):
			var zero T
			items = append(items, zero)
			r.rest = r.rest[len(escapedZero):]
		case strings.HasPrefix(r.rest, end):
			r.rest = r.rest[len(end):]
			return items
		default:
			items = append(items, item())
		}
	}
}

func (r *reader) next() byte { return r.take(1)[0] }

// take returns a copy of the next bytes, which the caller may change.
func (r *reader) take(size int) []byte {
	require(size <= len(r.rest), "it ends inside an element")
	data := []byte(r.rest[:size])
	r.rest = r.rest[size:]
	return data
}
