// Package objectstore stores named objects in a directory or a Google Cloud Storage bucket. Writes are atomic.
// Not intended for use outside vaultproof.
package objectstore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"strings"
	"time"
)

// Object is the metadata of a stored object.
type Object struct {
	Name    string
	Size    int64 // bytes
	Created time.Time
}

// Store keeps objects. Its methods are safe for concurrent use.
type Store interface {
	// Put stores the contents of r under name. If it fails or ctx ends, no new object is created.
	Put(ctx context.Context, name string, r io.Reader) error
	// Get opens an object, or returns ErrNotFound. The caller must close it.
	Get(ctx context.Context, name string) (io.ReadCloser, error)
	// List returns the objects whose names start with prefix, sorted by name.
	List(ctx context.Context, prefix string) ([]Object, error)
	// Delete removes an object, or returns ErrNotFound.
	Delete(ctx context.Context, name string) error
	// URL returns the location of the named object.
	URL(name string) string
}

// Errors of all stores, for use with errors.Is.
var (
	ErrNotFound = errors.New("object not found")
	ErrDenied   = errors.New("access denied")
	ErrName     = errors.New("invalid object name")
)

// Options select the store to open.
type Options struct {
	// URL is file:///path or gs://bucket/prefix; the prefix may be empty.
	URL string
	// Endpoint is the http://host:port address of a Cloud Storage-compatible server, which is accessed without
	// credentials. Empty means Google Cloud Storage.
	Endpoint string
}

// Open returns the store without connecting to it.
func Open(o Options) (Store, error) {
	u, err := url.Parse(o.URL)
	switch {
	case err != nil:
		return nil, fmt.Errorf("%q is not a valid URL, use file:///path or gs://bucket/prefix: %w", o.URL, err)
	case u.Scheme == "file" && u.Host == "" && strings.HasPrefix(u.Path, "/"):
		return &folder{path: u.Path}, nil
	case u.Scheme == "gs" && u.Host != "":
		return newBucket(u.Host, strings.Trim(u.Path, "/"), o.Endpoint)
	}
	return nil, fmt.Errorf("%q is not a valid snapshot location: use file:///path or gs://bucket/prefix", o.URL)
}

// check rejects names that could escape the store or be hidden in it.
func check(name string) error {
	if name == "" || strings.HasPrefix(name, ".") || strings.ContainsAny(name, "/\\\x00") {
		return fmt.Errorf("%q: %w; a name must not be empty, start with a dot or contain a slash", name, ErrName)
	}
	return nil
}

// readerIn is a reader that fails once ctx is done.
type readerIn struct {
	ctx context.Context
	r   io.Reader
}

func (r readerIn) Read(p []byte) (int, error) {
	if err := r.ctx.Err(); err != nil {
		return 0, err
	}
	return r.r.Read(p)
}

// Clock is implemented by stores with their own clock, which also sets Object.Created.
// Nodes that share a store may disagree about the time.
type Clock interface {
	// Now returns the store's time. A bucket derives it from the last List response.
	Now() time.Time
}

// Now returns the store's time, or this node's if the store has no clock.
func Now(s Store) time.Time {
	if c, ok := s.(Clock); ok {
		return c.Now()
	}
	return time.Now()
}
