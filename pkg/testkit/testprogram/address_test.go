package testprogram

import (
	"net"
	"testing"
)

func TestAddressSurvivesARestart(t *testing.T) {
	address := Address(t)
	for range 2 {
		listener, err := net.Listen("tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		if err := listener.Close(); err != nil {
			t.Fatal(err)
		}
	}
}
