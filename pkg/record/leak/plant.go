package leak

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"compress/gzip"
	"encoding/base64"
	"encoding/hex"
	"io"
	"strings"
	"sync"

	"github.com/klauspost/compress/zstd"
	"google.golang.org/protobuf/encoding/protowire"
)

// packer wraps bytes in a container. It writes to memory, which cannot fail. If it did, the scanner would miss the
// control and report that.
type packer func([]byte) []byte

// packing is a way in which the positive control wraps its needle. within is the expected Match.Within.
type packing struct {
	name, within string
	pack         packer
}

// packings are all the containers that a scanner must decode.
var packings = []packing{
	{"plain text", "", bytes.Clone},
	{"protobuf", "", protobuf},
	{"tar", "", tarred},
	{"zip, stored", "", zipped(zip.Store)},
	{"zip", "zip", zipped(zip.Deflate)},
	{"gzip", "gzip", gzipped},
	{"zstd", "zstd", zstandard},
	{"hex", "hex", inHex},
	{"base64", "base64", inBase64},
	{"base64url", "base64", func(b []byte) []byte { return base64.RawURLEncoding.AppendEncode(nil, b) }},
	{"PEM", "base64", then(inBase64, wrapped(64, "\n"))},
	{"YAML", "base64", then(inBase64, wrapped(76, "\n    "))},
	{"PEM in JSON", "base64", then(inBase64, wrapped(64, `\n`))},
	{"hex dump", "hex", then(inHex, wrapped(60, "\n"))},
	{"tar in gzip", "gzip", then(tarred, gzipped)},
	{"gzip in tar in zstd", "gzip in zstd", then(gzipped, tarred, zstandard)},
	{"Helm release in etcd", "gzip in base64", then(gzipped, inBase64, protobuf)},
	{"Helm release in JSON", "gzip in base64 in base64", then(gzipped, inBase64, inBase64)},
	{"gzip in escaped JSON", "gzip in base64", then(gzipped, inBase64, replaced("/", `\/`, "+", `\u002b`))},
	{"gzip in a URL", "gzip in base64", then(gzipped, inBase64, replaced("/", "%2F", "+", "%2B", "=", "%3D"))},
	{"gzip in a URL, escaped twice", "gzip in base64", then(gzipped, inBase64, replaced("/", "%252F", "+", "%252B", "=", "%253D"))},
}

func then(steps ...packer) packer {
	return func(b []byte) []byte {
		for _, step := range steps {
			b = step(b)
		}
		return b
	}
}

func inHex(b []byte) []byte    { return hex.AppendEncode(nil, b) }
func inBase64(b []byte) []byte { return base64.StdEncoding.AppendEncode(nil, b) }

func replaced(pairs ...string) packer {
	return func(b []byte) []byte { return []byte(strings.NewReplacer(pairs...).Replace(string(b))) }
}

func wrapped(width int, separator string) packer {
	return func(b []byte) []byte { return wrap(b, width, separator) }
}

// wrap breaks b into lines of a width.
func wrap(b []byte, width int, separator string) []byte {
	var out []byte
	for ; len(b) > width; b = b[width:] {
		out = append(append(out, b[:width]...), separator...)
	}
	return append(out, b...)
}

// protobuf wraps b in a message with two fields, as etcd stores objects.
func protobuf(b []byte) []byte {
	out := protowire.AppendTag(nil, 1, protowire.BytesType)
	out = protowire.AppendString(out, "/registry/secrets/vault/release")
	out = protowire.AppendTag(out, 2, protowire.BytesType)
	return protowire.AppendBytes(out, b)
}

// Compressors are pooled, because each takes several megabytes of memory.
var (
	gzipWriters = sync.Pool{New: func() any { return gzip.NewWriter(nil) }}
	zstdWriters = sync.Pool{New: func() any {
		w, err := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1))
		if err != nil {
			panic(err) // the option above is invalid
		}
		return w
	}}
)

func gzipped(b []byte) []byte {
	var out bytes.Buffer
	w := gzipWriters.Get().(*gzip.Writer)
	defer gzipWriters.Put(w)
	w.Reset(&out)
	return writeAndClose(&out, w, b)
}

func zstandard(b []byte) []byte {
	var out bytes.Buffer
	w := zstdWriters.Get().(*zstd.Encoder)
	defer zstdWriters.Put(w)
	w.Reset(&out)
	return writeAndClose(&out, w, b)
}

func writeAndClose(out *bytes.Buffer, w io.WriteCloser, b []byte) []byte {
	_, _ = w.Write(b)
	_ = w.Close()
	return out.Bytes()
}

func tarred(b []byte) []byte {
	var out bytes.Buffer
	w := tar.NewWriter(&out)
	_ = w.WriteHeader(&tar.Header{Name: "control.txt", Mode: 0o600, Size: int64(len(b))})
	return writeAndClose(&out, w, b)
}

func zipped(method uint16) packer {
	return func(b []byte) []byte {
		var out bytes.Buffer
		archive := zip.NewWriter(&out)
		file, _ := archive.CreateHeader(&zip.FileHeader{Name: "control.txt", Method: method})
		_, _ = file.Write(b)
		_ = archive.Close()
		return out.Bytes()
	}
}
