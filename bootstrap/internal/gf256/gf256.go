// Package gf256 implements arithmetic in GF(256), the field of Vault's Shamir secret sharing. A share holds the value
// of one polynomial per key byte at one point.
package gf256

// Weights returns the Lagrange coefficient of each point for interpolation at x. It reports false if two points are
// equal.
func Weights(x byte, points []byte) (weights []byte, distinct bool) {
	weights = make([]byte, len(points))
	for i, a := range points {
		weights[i] = 1
		for j, b := range points {
			if i == j {
				continue
			}
			if a == b {
				return nil, false
			}
			weights[i] = Multiply(weights[i], Multiply(x^b, Inverse(a^b)))
		}
	}
	return weights, true
}

// Multiply multiplies modulo x⁸+x⁴+x³+x+1, as AES does, in constant time.
func Multiply(a, b byte) (product byte) {
	for range 8 {
		product ^= a & -(b & 1)
		a = a<<1 ^ 0x1b&-(a>>7)
		b >>= 1
	}
	return product
}

// Inverse returns the multiplicative inverse of a nonzero a, which is a to the power of 254.
func Inverse(a byte) byte {
	out := a
	for range 6 {
		out = Multiply(Multiply(out, out), a)
	}
	return Multiply(out, out)
}
