// Package tuple makes keys that sort element by element, in FoundationDB's tuple encoding.
//
// Elements of different types sort in this order: nil, []byte, string, Tuple, integers, float32,
// float64, bool, UUID. So 2 comes before 1.0. Errors match flotilla.ErrInvalid.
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
	codeNil, codeBytes, codeText, codeNested     = 0x00, 0x01, 0x02, 0x05
	codeLongNegative, codeZero, codeLongPositive = 0x0b, 0x14, 0x1d
	codeFloat, codeDouble                        = 0x20, 0x21
	codeFalse, codeTrue, codeUUID                = 0x26, 0x27, 0x30

	end, escapedZero = "\x00", "\x00\xff"
	depthMax         = 100
)

// Pack returns the key of the elements. An integer is of any of Go's types, or a *big.Int.
func Pack(elements ...any) (string, error) {
	key, err := appendAll(nil, elements, 0)
	return string(key), err
}

// MustPack is like Pack, but panics at an error. Note that a string must be UTF-8.
func MustPack(elements ...any) string {
	key, err := Pack(elements...)
	if err != nil {
		panic(err)
	}
	return key
}

// Prefix returns the span of a packed tuple, and of all tuples that begin with its elements.
// flotilla.Prefix of ("a") would cover ("a\x00b") too.
func Prefix(key string) flotilla.Span {
	if key == "" {
		return flotilla.Prefix("")
	}
	return flotilla.Range(key, key+"\xff")
}

// Unpack returns the elements of a key. An integer is an int64 if it fits, and else a *big.Int.
func Unpack(key string) (Tuple, error) {
	r, elements := reader{rest: key}, Tuple{}
	for r.rest != "" && r.problem == "" {
		elements = append(elements, r.element(0))
	}
	if r.problem != "" {
		return nil, invalid("the key %q is not a packed tuple: %s", key, r.problem)
	}
	return elements, nil
}

func invalid(format string, arguments ...any) error {
	return fmt.Errorf("flotilla: %w: %s", flotilla.ErrInvalid, fmt.Sprintf(format, arguments...))
}

func appendAll(key []byte, elements Tuple, depth int) (_ []byte, err error) {
	for _, element := range elements {
		if key, err = appendElement(key, element, depth); err != nil {
			return nil, err
		}
	}
	return key, nil
}

func appendElement(key []byte, element any, depth int) ([]byte, error) {
	switch e := element.(type) {
	case nil:
		if depth > 0 {
			return append(key, escapedZero...), nil
		}
		return append(key, codeNil), nil
	case bool:
		if e {
			return append(key, codeTrue), nil
		}
		return append(key, codeFalse), nil
	case []byte:
		return appendString(key, codeBytes, string(e)), nil
	case string:
		if !utf8.ValidString(e) {
			return nil, invalid("the string %q is not UTF-8; give it as []byte", e)
		}
		return appendString(key, codeText, e), nil
	case *big.Int:
		return appendInteger(key, e)
	case float32:
		ieee := binary.BigEndian.AppendUint32(nil, math.Float32bits(e))
		return append(append(key, codeFloat), flip(ieee, ieee[0] >= 0x80)...), nil
	case float64:
		ieee := binary.BigEndian.AppendUint64(nil, math.Float64bits(e))
		return append(append(key, codeDouble), flip(ieee, ieee[0] >= 0x80)...), nil
	case UUID:
		return append(append(key, codeUUID), e[:]...), nil
	case Tuple:
		if depth == depthMax {
			return nil, invalid("tuples nest at most %d deep", depthMax)
		}
		key, err := appendAll(append(key, codeNested), e, depth+1)
		return append(key, end...), err
	}
	if value := reflect.ValueOf(element); value.CanInt() {
		return appendInteger(key, big.NewInt(value.Int()))
	} else if value.CanUint() {
		return appendInteger(key, new(big.Int).SetUint64(value.Uint()))
	}
	return nil, invalid("a tuple key cannot hold a %T", element)
}

func appendString(key []byte, code byte, text string) []byte {
	return append(append(key, code), strings.ReplaceAll(text, end, escapedZero)+end...)
}

func appendInteger(key []byte, number *big.Int) ([]byte, error) {
	if number == nil || number.BitLen() > 8*255 {
		return nil, invalid("an integer in a tuple key is not nil, and has at most 255 bytes")
	}
	digits := number.Bytes()
	size := byte(len(digits))
	switch negative := number.Sign() < 0; {
	case negative && size > 8:
		return append(append(key, codeLongNegative, ^size), invert(digits)...), nil
	case negative:
		return append(append(key, codeZero-size), invert(digits)...), nil
	case size > 8:
		return append(append(key, codeLongPositive, size), digits...), nil
	}
	return append(append(key, codeZero+size), digits...), nil
}

func invert(data []byte) []byte {
	for i := range data {
		data[i] ^= 0xff
	}
	return data
}

// flip turns the bytes of a float into bytes that sort, and back.
func flip(data []byte, negative bool) []byte {
	if negative {
		return invert(data)
	}
	data[0] ^= 0x80
	return data
}

// A reader yields zeros once it has a problem.
type reader struct{ rest, problem string }

func (r *reader) element(depth int) any {
	switch code := r.take(1)[0]; {
	case code == codeNil:
		return nil
	case code == codeBytes:
		return r.bytes()
	case code == codeText:
		text := r.bytes()
		if !utf8.Valid(text) {
			r.fail("a text is not UTF-8")
		}
		return string(text)
	case code == codeNested:
		return r.nested(depth + 1)
	case codeLongNegative <= code && code <= codeLongPositive:
		return r.integer(code)
	case code == codeFloat:
		data := r.take(4)
		return math.Float32frombits(binary.BigEndian.Uint32(flip(data, data[0] < 0x80)))
	case code == codeDouble:
		data := r.take(8)
		return math.Float64frombits(binary.BigEndian.Uint64(flip(data, data[0] < 0x80)))
	case code == codeFalse || code == codeTrue:
		return code == codeTrue
	case code == codeUUID:
		return *(*UUID)(r.take(16))
	default:
		r.fail(fmt.Sprintf("the type %#02x is unknown", code))
		return nil
	}
}

func (r *reader) integer(code byte) any {
	number := new(big.Int)
	switch {
	case code == codeLongNegative:
		number.Neg(number.SetBytes(invert(r.take(int(^r.take(1)[0])))))
	case code < codeZero:
		number.Neg(number.SetBytes(invert(r.take(int(codeZero - code)))))
	case code == codeLongPositive:
		number.SetBytes(r.take(int(r.take(1)[0])))
	default:
		number.SetBytes(r.take(int(code - codeZero)))
	}
	if number.IsInt64() {
		return number.Int64()
	}
	return number
}

func (r *reader) nested(depth int) Tuple {
	if depth > depthMax {
		r.fail(fmt.Sprintf("tuples nest at most %d deep", depthMax))
	}
	return list(r, func() any { return r.element(depth) })
}

func (r *reader) bytes() []byte { return list(r, func() byte { return r.take(1)[0] }) }

// list reads the items of a nested tuple or a string. An escaped zero is a zero item in both.
func list[T any](r *reader, item func() T) []T {
	items := []T{}
	for r.problem == "" {
		if strings.HasPrefix(r.rest, escapedZero) {
			items, r.rest = append(items, *new(T)), r.rest[len(escapedZero):]
		} else if strings.HasPrefix(r.rest, end) {
			r.rest = r.rest[len(end):]
			break
		} else {
			items = append(items, item())
		}
	}
	return items
}

func (r *reader) take(size int) []byte {
	data := make([]byte, size)
	if size > len(r.rest) {
		r.fail("it ends inside an element")
	}
	r.rest = r.rest[copy(data, r.rest):]
	return data
}

func (r *reader) fail(problem string) {
	if r.problem == "" {
		r.problem = problem
	}
}
