package leak

import (
	"compress/flate"
	"compress/gzip"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"sync"

	"github.com/klauspost/compress/zstd"
)

// maxWindow is the largest zstd window that is accepted, in bytes: four times what levels up to 19 use.
const maxWindow = 32 << 20

// errTooLarge means that a container is valid but needs more memory than is allowed.
var errTooLarge = errors.New("needs too much memory")

// maxHeader is the maximum header length of a gzip member or a zip entry, in bytes. Random bytes that look like the
// start of one usually imply a longer header.
const maxHeader = 4 << 10

// Decoders are pooled, because most containers are small and take less time to decode than a decoder takes to create.
var (
	gzipReaders = sync.Pool{New: func() any { return new(gzip.Reader) }}
	zipReaders  = sync.Pool{New: func() any { return flate.NewReader(nil) }}
	zstdReaders = sync.Pool{New: func() any {
		r, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true), zstd.WithDecoderMaxWindow(maxWindow))
		if err != nil {
			panic(err) // the options above are invalid
		}
		return r
	}}
)

// openGzip opens one member of a gzip file. The next member is found by its own signature.
func openGzip(t tap) (content, error) {
	bounded := &header{tap: t, left: maxHeader}
	r := gzipReaders.Get().(*gzip.Reader)
	if err := r.Reset(bounded); err != nil {
		gzipReaders.Put(r)
		return content{}, fmt.Errorf("opening gzip: %w", err)
	}
	r.Multistream(false)
	bounded.left = math.MaxInt
	return content{Reader: r, name: "gzip", compressed: true, close: func() { gzipReaders.Put(r) }}, nil
}

// header is a tap with a limit on the number of bytes read.
type header struct {
	tap
	left int
}

// Read implements io.Reader.
func (h *header) Read(p []byte) (int, error) {
	if h.left <= 0 {
		return 0, io.ErrUnexpectedEOF
	}
	n, err := h.tap.Read(p[:min(len(p), h.left)])
	h.left -= n
	return n, err
}

// ReadByte implements io.ByteReader.
func (h *header) ReadByte() (byte, error) {
	if h.left <= 0 {
		return 0, io.ErrUnexpectedEOF
	}
	h.left--
	return h.tap.ReadByte()
}

func openZstd(t tap) (content, error) {
	framed := t.beginsFrame()
	r := zstdReaders.Get().(*zstd.Decoder)
	if err := r.Reset(onlyReader{t}); err != nil {
		return content{}, fmt.Errorf("opening zstd: %w", err)
	}
	return content{Reader: zstdReader{r, framed}, name: "zstd", compressed: true, close: func() {
		if r.Reset(nil) == nil {
			zstdReaders.Put(r)
		}
	}}, nil
}

// onlyReader hides all methods but Read, so that zstd reads only what it needs.
type onlyReader struct{ io.Reader }

// maxBlock is the maximum size of a zstd block, in bytes (RFC 8878, 3.1.1.2.4).
const maxBlock = 128 << 10

// beginsFrame reports whether a zstd frame with a plausible first block begins here. Random bytes that match the magic
// number rarely pass: an HMAC, of which an audit log has millions, is too short to hold the block.
func (t tap) beginsFrame() bool {
	text := t.peek()
	var h zstd.Header
	if err := h.Decode(text); err != nil || !h.FirstBlock.OK || h.FirstBlock.CompressedSize > maxBlock {
		return false
	}
	const blockHeader = 3
	return t.err == nil || h.HeaderSize+blockHeader+h.FirstBlock.CompressedSize <= len(text)
}

// zstdReader distinguishes a stream that is too large from data that is not zstd.
type zstdReader struct {
	*zstd.Decoder
	framed bool // the first bytes are a valid frame
}

// Read implements io.Reader.
func (z zstdReader) Read(p []byte) (int, error) {
	n, err := z.Decoder.Read(p)
	if z.framed && errors.Is(err, zstd.ErrWindowSizeExceeded) {
		err = errTooLarge
	}
	return n, err
}

// Sizes, field offsets and methods of a zip local file header (APPNOTE 4.3.7).
const (
	zipHeader  = 30
	zipMethod  = 8
	zipName    = 26
	zipExtra   = 28
	zipDeflate = 8
)

// openZip opens one file of a zip archive. It skips an uncompressed file, whose bytes were already searched.
func openZip(t tap) (content, error) {
	var fields [zipHeader]byte
	if _, err := io.ReadFull(t, fields[:]); err != nil {
		return content{}, fmt.Errorf("opening zip: %w", err)
	}
	if binary.LittleEndian.Uint16(fields[zipMethod:]) != zipDeflate {
		return content{}, nil
	}
	skip := int(binary.LittleEndian.Uint16(fields[zipName:])) + int(binary.LittleEndian.Uint16(fields[zipExtra:]))
	if skip > maxHeader {
		return content{}, errors.New("opening zip: the header is too long")
	}
	if _, err := io.CopyN(io.Discard, t, int64(skip)); err != nil {
		return content{}, fmt.Errorf("opening zip: %w", err)
	}
	r := zipReaders.Get().(io.ReadCloser)
	if err := r.(flate.Resetter).Reset(t, nil); err != nil {
		return content{}, fmt.Errorf("opening zip: %w", err)
	}
	return content{Reader: r, name: "zip", compressed: true, close: func() { zipReaders.Put(r) }}, nil
}
