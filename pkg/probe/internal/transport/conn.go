package transport

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"
)

// maxResponse bounds a response, in bytes. The longest is the list of a full journal.
const maxResponse = 256 << 10

// conn is a connection that carries one request at a time.
type conn struct {
	net.Conn // the raw connection below TLS, used for close and alive
	r        *bufio.Reader
	w        *bufio.Writer
	host     *host
	used     time.Time // when it last became idle
	reused   bool      // it has carried a request before this one
	silent   bool      // no byte of the response to the current request has arrived
}

// newConn returns a connection that sends requests over secure, which wraps raw.
func newConn(raw, secure net.Conn) *conn {
	return &conn{Conn: raw, r: bufio.NewReader(secure), w: bufio.NewWriter(secure)}
}

// close aborts any pending I/O on the connection.
func (c *conn) close() { _ = c.Conn.Close() }

// exchange sends a request and reads its response. After an error the connection is unusable.
func (c *conn) exchange(req *http.Request) (*http.Response, error) {
	stop := context.AfterFunc(req.Context(), c.close)
	resp, err := c.writeAndRead(req)
	if !stop() && err == nil {
		err = req.Context().Err()
	}
	return resp, err
}

func (c *conn) writeAndRead(req *http.Request) (*http.Response, error) {
	c.silent = true
	err := req.Write(c.w)
	if err == nil {
		err = c.w.Flush()
	}
	if err != nil {
		return nil, fmt.Errorf("sending the request: %w", err)
	}
	if _, err := c.r.Peek(1); err != nil {
		return nil, err
	}
	c.silent = false
	resp, err := http.ReadResponse(c.r, req)
	if err != nil {
		return nil, fmt.Errorf("reading the response: %w", err)
	}
	body, err := readAll(resp)
	if err != nil {
		return nil, fmt.Errorf("reading the response: %w", err)
	}
	resp.Body = io.NopCloser(bytes.NewReader(body))
	return resp, nil
}

// readAll reads a response body, in one allocation if its length is known.
func readAll(resp *http.Response) ([]byte, error) {
	if resp.ContentLength > maxResponse {
		return nil, fmt.Errorf("the body has %d bytes, more than the limit of %d", resp.ContentLength, maxResponse)
	}
	if resp.ContentLength >= 0 {
		body := make([]byte, resp.ContentLength)
		_, err := io.ReadFull(resp.Body, body)
		return body, err
	}
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxResponse+1))
	if err == nil && len(body) > maxResponse {
		err = fmt.Errorf("the body exceeds the limit of %d bytes", maxResponse)
	}
	return body, err
}
