package objectstore

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"
)

// Several clusters may share a bucket.
func TestBucketSeesItsPrefixOnly(t *testing.T) {
	srv := server(t, "shared")
	one := open(t, Options{URL: "gs://shared/one", Endpoint: srv.URL})
	other := open(t, Options{URL: "gs://shared/one-more", Endpoint: srv.URL})
	top := open(t, Options{URL: "gs://shared", Endpoint: srv.URL})
	put(t, one, "a", []byte("1"))
	put(t, other, "a", []byte("2"))
	put(t, top, "b", []byte("3"))
	for s, want := range map[Store][]string{one: {"a"}, other: {"a"}, top: {"b"}} {
		if got := names(t, s, ""); !slices.Equal(got, want) {
			t.Errorf("%s lists %q, want %q", s.URL(""), got, want)
		}
	}
	if got := srv.content("shared", "one/a"); string(got) != "1" {
		t.Errorf("one/a holds %q", got)
	}
}

func TestBucketErrors(t *testing.T) {
	srv := server(t)
	s := open(t, Options{URL: "gs://missing/p", Endpoint: srv.URL})
	if err := s.Put(t.Context(), "x", strings.NewReader("x")); !errors.Is(err, ErrNotFound) {
		t.Errorf("no such bucket: error %v", err)
	}
	deny := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusForbidden)
		_, _ = io.WriteString(w, `{"error":{"code":403,"message":"caller does not have storage.objects.list access"}}`)
	}))
	defer deny.Close()
	s = open(t, Options{URL: "gs://b/p", Endpoint: deny.URL})
	if _, err := s.List(t.Context(), ""); !errors.Is(err, ErrDenied) || !strings.Contains(err.Error(), "roles/storage.objectUser on bucket b") {
		t.Errorf("denied: error %v; want one that names the role", err)
	}
}

// An object that arrives corrupt is deleted.
func TestBucketVerifiesChecksum(t *testing.T) {
	var deleted string
	liar := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodDelete {
			deleted = r.URL.Path
			w.WriteHeader(http.StatusNoContent)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_, _ = io.WriteString(w, `{"size":"5","crc32c":"AAAAAA=="}`)
	}))
	defer liar.Close()
	s := open(t, Options{URL: "gs://b/p", Endpoint: liar.URL})
	if err := s.Put(t.Context(), "x", strings.NewReader("hello")); err == nil || !strings.Contains(err.Error(), "CRC32C") {
		t.Errorf("error %v; want one about the sum", err)
	}
	if deleted != "/storage/v1/b/b/o/p/x" {
		t.Errorf("deleted %q; want the damaged object", deleted)
	}
}

// A snapshot smaller than a chunk is uploaded in one request, which must also be retried after transient failures.
func TestSmallUploadIsRetried(t *testing.T) {
	var bodies []string
	busy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		raw, _ := io.ReadAll(r.Body)
		bodies = append(bodies, string(raw))
		switch len(bodies) {
		case 1:
			w.WriteHeader(http.StatusServiceUnavailable)
		case 2:
			panic(http.ErrAbortHandler)
		default:
			w.Header().Set("Content-Type", "application/json")
			_, _ = io.WriteString(w, `{"size":"5","crc32c":"mnG7TA=="}`)
		}
	}))
	defer busy.Close()
	s := open(t, Options{URL: "gs://b/p", Endpoint: busy.URL})
	if err := s.Put(t.Context(), "x", strings.NewReader("hello")); err != nil {
		t.Error(err)
	}
	if len(bodies) != 3 || !strings.Contains(bodies[2], "hello") {
		t.Errorf("%d requests, want 3, the last one with all of the content: %q", len(bodies), bodies)
	}
}

// The node's clock may be wrong.
func TestBucketHasAClock(t *testing.T) {
	theirs := time.Now().Add(24 * time.Hour).UTC()
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Date", theirs.Format(http.TimeFormat))
		w.Header().Set("Content-Type", "application/json")
		_, _ = io.WriteString(w, `{}`)
	}))
	defer srv.Close()
	s := open(t, Options{URL: "gs://b/p", Endpoint: srv.URL})
	if off := time.Until(Now(s)); off > time.Second {
		t.Errorf("before any response the time is ahead by %s, want this node's", off)
	}
	if _, err := s.List(t.Context(), ""); err != nil {
		t.Fatal(err)
	}
	if now := Now(s); now.Before(theirs.Add(-time.Second)) || now.After(theirs.Add(time.Hour)) {
		t.Errorf("the time is %s, want the server's, %s", now, theirs)
	}
}
