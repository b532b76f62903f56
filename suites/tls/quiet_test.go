package tls

import (
	"io"
	"log"
)

// quiet discards the server's log messages about expected handshake failures.
func quiet() *log.Logger { return log.New(io.Discard, "", 0) }
