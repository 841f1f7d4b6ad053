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
	codeNil, codeBytes, codeText, codeNested     = '\x00', '\x01', '\x02', '\x05'
	codeLongNegative, codeZero, codeLongPositive = '\x0b', '\x14', '\x1d'
	codeFloat, codeDouble                        = '\x20', '\x21'
	codeFalse, codeTrue, codeUUID                = '\x26', '\x27', '\x30'

	end, escapedZero = "\x00", "\x00\xff"
	depthMax         = 100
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
	for r := (&reader{key}); r.rest != ""; {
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
		return string(map[bool]rune{false: codeFalse, true: codeTrue}[e])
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
	if value := reflect.ValueOf(element); value.CanInt() {
		return packInteger(big.NewInt(value.Int()))
	} else if value.Kind() == reflect.String {
		return pack(value.String(), depth)
	} else if value.CanUint() {
		return packInteger(new(big.Int).SetUint64(value.Uint()))
	}
	panic(problem(fmt.Sprintf("an element cannot be a %T", element)))
}

func packInteger(number *big.Int) string {
	require(number != nil && number.BitLen() <= 8*255, "an integer is nil, or has over 255 bytes")
	body := number.Bytes()
	distance := len(body) // of its code from codeZero
	if distance > 8 {
		body, distance = append([]byte{byte(len(body))}, body...), codeLongPositive-codeZero
	}
	return string(codeZero+rune(number.Sign()*distance)) + string(invert(body, number.Sign() < 0))
}

func invert(data []byte, negative bool) []byte {
	for i := 0; negative && i < len(data); i++ {
		data[i] ^= 0xff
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
		return r.integer(int(math.Abs(float64(code)-codeZero)), code < codeZero)
	}
}

func (r *reader) integer(size int, negative bool) any {
	if size > 8 {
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
	for items := []T{}; ; {
		if strings.HasPrefix(r.rest, escapedZero) {
			items, r.rest = append(items, *new(T)), r.rest[len(escapedZero):]
		} else if strings.HasPrefix(r.rest, end) {
			r.rest = r.rest[len(end):]
			return items
		} else {
			items = append(items, item())
		}
	}
}

func (r *reader) next() byte { return r.take(1)[0] }

func (r *reader) take(size int) (data []byte) {
	require(size <= len(r.rest), "it ends inside an element")
	data, r.rest = []byte(r.rest[:size]), r.rest[size:]
	return data
}
