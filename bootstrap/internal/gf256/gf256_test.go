package gf256

import "testing"

// The products come from FIPS 197, sections 4.2 and 4.2.1.
func TestField(t *testing.T) {
	for _, c := range [][3]byte{{0x57, 0x83, 0xc1}, {0x57, 0x13, 0xfe}, {0x57, 0x02, 0xae}, {0x57, 0x10, 0x07}, {0x57, 0, 0}} {
		if got := Multiply(c[0], c[1]); got != c[2] {
			t.Errorf("%#x times %#x is %#x, want %#x", c[0], c[1], got, c[2])
		}
	}
	for a := 1; a < 256; a++ {
		if got := Multiply(byte(a), Inverse(byte(a))); got != 1 {
			t.Errorf("%#x times its inverse is %#x", a, got)
		}
	}
}

func TestWeightsOfTheSamePointTwice(t *testing.T) {
	if weights, distinct := Weights(0, []byte{1, 2, 1}); distinct {
		t.Errorf("there are weights %v", weights)
	}
}
