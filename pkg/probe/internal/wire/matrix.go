package wire

// Connection is an address that the prober's command matrix tests, the expectation for it, and the result.
type Connection struct {
	Address string `json:"address"`
	Want    string `json:"want"`
	// Open reports whether the last attempt opened a TCP connection. If not, Error is the reason.
	Open  bool   `json:"open"`
	Error string `json:"error,omitempty"`
	// Silent means that there was no response on any connection that opened. Older probers do not set it.
	Silent   bool `json:"silent,omitempty"`
	Attempts int  `json:"attempts"`
	// Millis is the time from the first attempt to the end of the last one.
	Millis int64 `json:"ms"`
}

// Matrix is the output of the command matrix, printed as one line of JSON.
type Matrix struct {
	Connections []Connection `json:"doors"`
}
