package tuple

import (
	"errors"
	"math/big"
	"math/rand"
	"reflect"
	"strings"
	"testing"

	"example.org/flotilla"
)

// The keys are those of the other clients' tests, in ascending order.
func TestElementsPackSortAndReturn(t *testing.T) {
	zeros, ones := strings.Repeat("\x00", 8), strings.Repeat("\xff", 8)
	two64 := new(big.Int).Lsh(big.NewInt(1), 64)
	last := ""
	for _, each := range []struct {
		element any
		key     string
	}{
		{nil, "\x00"},
		{[]byte("foo\x00bar"), "\x01foo\x00\xffbar\x00"},
		{"F\u00d4O\x00bar", "\x02F\xc3\x94O\x00\xffbar\x00"},
		{Tuple{[]byte("foo\x00bar"), nil, Tuple{}},
			"\x05\x01foo\x00\xffbar\x00\x00\xff\x05\x00\x00"},
		{new(big.Int).Neg(two64), "\x0b\xf6\xfe" + ones},
		{new(big.Int).Sub(big.NewInt(1), two64), "\x0c" + zeros},
		{int64(-5551212), "\x11\xabK\x93"},
		{int64(0), "\x14"},
		{new(big.Int).Sub(two64, big.NewInt(1)), "\x1c" + ones},
		{two64, "\x1d\x09\x01" + zeros},
		{float32(-42), "\x20\x3d\xd7\xff\xff"},
		{1.0, "\x21\xbf\xf0" + zeros[:6]},
		{false, "\x26"},
		{true, "\x27"},
		{UUID{15: 1}, "\x30" + zeros + zeros[:7] + "\x01"},
	} {
		key := MustPack(each.element)
		back, err := Unpack(key)
		if key != each.key || key <= last || err != nil ||
			!reflect.DeepEqual(back[0], each.element) {
			t.Errorf("%v packs as %q, and unpacks as %v, %v", each.element, key, back, err)
		}
		last = key
	}
}

func TestWhatHasNoEncodingIsInvalid(t *testing.T) {
	for _, key := range []string{"\x01a", "\x02\xc3\x00", "\x05\x14", "\x16\x01", "\x33", "\x1d",
		strings.Repeat("\x05", 4096)} {
		if _, err := Unpack(key); !errors.Is(err, flotilla.ErrInvalid) {
			t.Errorf("%q: %v", key, err)
		}
	}
	for _, element := range []any{"\xff", []int{1}, new(big.Int).Lsh(big.NewInt(1), 8*255)} {
		if _, err := Pack(element); !errors.Is(err, flotilla.ErrInvalid) {
			t.Errorf("%v: %v", element, err)
		}
	}
}

func TestIntegersSortAndReturn(t *testing.T) {
	dice := rand.New(rand.NewSource(1))
	draw := func() *big.Int {
		limit := new(big.Int).Lsh(big.NewInt(1), uint(dice.Intn(1+dice.Intn(300))))
		return new(big.Int).Sub(new(big.Int).Rand(dice, limit), new(big.Int).Rand(dice, limit))
	}
	for i := 0; i < 20000; i++ {
		a, b := draw(), draw()
		back, err := Unpack(MustPack(a))
		if strings.Compare(MustPack(a), MustPack(b)) != a.Cmp(b) || err != nil ||
			MustPack(back...) != MustPack(a) {
			t.Fatalf("%v beside %v returns as %v, %v", a, b, back, err)
		}
	}
}

// A key need not be in its shortest form, but what it holds must pack, and return.
func FuzzUnpack(f *testing.F) {
	f.Add(MustPack(nil, "a\x00", []byte{0}, Tuple{nil, -300, 1.5}, float32(-2), true, UUID{}))
	f.Fuzz(func(t *testing.T, key string) {
		elements, err := Unpack(key)
		if errors.Is(err, flotilla.ErrInvalid) {
			return
		}
		shortest := MustPack(elements...)
		if again, err := Unpack(shortest); err != nil || MustPack(again...) != shortest {
			t.Fatalf("%q returns as %v, %v", shortest, again, err)
		}
	})
}
