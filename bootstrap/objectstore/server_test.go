package objectstore

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"io"
	"maps"
	"mime"
	"mime/multipart"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/api/storage/v1"
)

// pageOf is the number of objects on a page of a listing.
const pageOf = 2

// cloudStorage fakes the Cloud Storage JSON API calls that bucket makes. Existing emulators pull in thousands of files
// from Google's clients, which take a minute to compile.
type cloudStorage struct {
	*httptest.Server

	mu      sync.Mutex
	buckets map[string]map[string]stored
	uploads map[string]*upload
}

type stored struct {
	content []byte
	created time.Time
}

// upload is an incomplete resumable upload.
type upload struct {
	bucket, name string
	content      bytes.Buffer
}

// server runs Cloud Storage's API with empty buckets, in memory.
func server(t *testing.T, buckets ...string) *cloudStorage {
	t.Helper()
	s := &cloudStorage{buckets: map[string]map[string]stored{}, uploads: map[string]*upload{}}
	for _, b := range buckets {
		s.buckets[b] = map[string]stored{}
	}
	mux := http.NewServeMux()
	mux.HandleFunc("POST /upload/storage/v1/b/{bucket}/o", s.insert)
	mux.HandleFunc("GET /storage/v1/b/{bucket}/o", s.list)
	mux.HandleFunc("GET /storage/v1/b/{bucket}/o/{name}", s.get)
	mux.HandleFunc("DELETE /storage/v1/b/{bucket}/o/{name}", s.remove)
	s.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s.mu.Lock()
		defer s.mu.Unlock()
		mux.ServeHTTP(w, r)
	}))
	t.Cleanup(s.Close)
	return s
}

// content returns an object, or nil.
func (s *cloudStorage) content(bucket, name string) []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.buckets[bucket][name].content
}

func refuse(w http.ResponseWriter, code int, why string) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(code)
	_, _ = fmt.Fprintf(w, `{"error":{"code":%d,"message":%q}}`, code, why)
}

func answer(w http.ResponseWriter, what any) {
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(what)
}

func describe(name string, o stored) *storage.Object {
	sum := binary.BigEndian.AppendUint32(nil, crc32.Checksum(o.content, castagnoli))
	return &storage.Object{Name: name, Size: uint64(len(o.content)), Crc32c: base64.StdEncoding.EncodeToString(sum), TimeCreated: o.created.Format(time.RFC3339Nano)}
}

func (s *cloudStorage) insert(w http.ResponseWriter, r *http.Request) {
	bucket, query := r.PathValue("bucket"), r.URL.Query()
	if s.buckets[bucket] == nil {
		refuse(w, http.StatusNotFound, "The specified bucket does not exist.")
		return
	}
	if id := query.Get("upload_id"); id != "" {
		s.part(w, r, id)
		return
	}
	var object storage.Object
	if query.Get("uploadType") == "resumable" {
		if err := json.NewDecoder(r.Body).Decode(&object); err != nil {
			refuse(w, http.StatusBadRequest, err.Error())
			return
		}
		id := strconv.Itoa(len(s.uploads) + 1)
		s.uploads[id] = &upload{bucket: bucket, name: object.Name}
		w.Header().Set("Location", s.URL+r.URL.Path+"?uploadType=resumable&upload_id="+id)
		return
	}
	content, err := bothParts(r, &object)
	if err != nil {
		refuse(w, http.StatusBadRequest, err.Error())
		return
	}
	s.keep(w, bucket, object.Name, content)
}

// bothParts reads a multipart upload: the metadata, then the content.
func bothParts(r *http.Request, object *storage.Object) ([]byte, error) {
	_, form, err := mime.ParseMediaType(r.Header.Get("Content-Type"))
	if err != nil {
		return nil, err
	}
	parts := multipart.NewReader(r.Body, form["boundary"])
	first, err := parts.NextPart()
	if err != nil {
		return nil, err
	}
	if err := json.NewDecoder(first).Decode(object); err != nil {
		return nil, err
	}
	second, err := parts.NextPart()
	if err != nil {
		return nil, err
	}
	return io.ReadAll(second)
}

// part receives the next chunk of an upload. The last chunk specifies the total length.
func (s *cloudStorage) part(w http.ResponseWriter, r *http.Request, id string) {
	up := s.uploads[id]
	content, err := io.ReadAll(r.Body)
	if up == nil || err != nil {
		refuse(w, http.StatusNotFound, "there is no such upload")
		return
	}
	span, total, _ := strings.Cut(strings.TrimPrefix(r.Header.Get("Content-Range"), "bytes "), "/")
	if first, _, _ := strings.Cut(span, "-"); first != "*" && first != strconv.Itoa(up.content.Len()) {
		refuse(w, http.StatusBadRequest, "a part is missing before "+span)
		return
	}
	up.content.Write(content)
	switch total {
	case "*":
		w.Header().Set("Range", fmt.Sprintf("bytes=0-%d", up.content.Len()-1))
		w.Header().Set("X-Http-Status-Code-Override", "308")
	case strconv.Itoa(up.content.Len()):
		s.keep(w, up.bucket, up.name, up.content.Bytes())
	default:
		refuse(w, http.StatusBadRequest, "the length is not "+total)
	}
}

func (s *cloudStorage) keep(w http.ResponseWriter, bucket, name string, content []byte) {
	o := stored{content, time.Now().UTC()}
	s.buckets[bucket][name] = o
	answer(w, describe(name, o))
}

func (s *cloudStorage) list(w http.ResponseWriter, r *http.Request) {
	bucket, query := s.buckets[r.PathValue("bucket")], r.URL.Query()
	if bucket == nil {
		refuse(w, http.StatusNotFound, "The specified bucket does not exist.")
		return
	}
	var page storage.Objects
	for _, name := range slices.Sorted(maps.Keys(bucket)) {
		rest, ours := strings.CutPrefix(name, query.Get("prefix"))
		if !ours || name <= query.Get("pageToken") || query.Get("delimiter") != "" && strings.Contains(rest, query.Get("delimiter")) {
			continue
		}
		if len(page.Items) == pageOf {
			page.NextPageToken = page.Items[pageOf-1].Name
			break
		}
		page.Items = append(page.Items, describe(name, bucket[name]))
	}
	answer(w, &page)
}

// object returns the requested object, or responds with 404 if it does not exist.
func (s *cloudStorage) object(w http.ResponseWriter, r *http.Request) (name string, o stored, ok bool) {
	name = r.PathValue("name")
	if o, ok = s.buckets[r.PathValue("bucket")][name]; !ok {
		refuse(w, http.StatusNotFound, "No such object: "+name)
	}
	return name, o, ok
}

func (s *cloudStorage) get(w http.ResponseWriter, r *http.Request) {
	if name, o, ok := s.object(w, r); ok && r.URL.Query().Get("alt") == "media" {
		_, _ = w.Write(o.content)
	} else if ok {
		answer(w, describe(name, o))
	}
}

func (s *cloudStorage) remove(w http.ResponseWriter, r *http.Request) {
	if name, _, ok := s.object(w, r); ok {
		delete(s.buckets[r.PathValue("bucket")], name)
		w.WriteHeader(http.StatusNoContent)
	}
}
