package snapshotfile

import (
	"archive/tar"
	"bufio"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"path"
	"regexp"

	"github.com/vaultproof/vaultproof/bootstrap/snapshot"
)

const (
	saveSnapshot = "save a Raft snapshot with `vault operator raft snapshot save` instead"
	gzipMagic    = "\x1f\x8b"
	// largestResponse bounds the size of an error response, in bytes.
	largestResponse = 64 << 10
)

var (
	errOther = errors.New("it is not a Raft snapshot, but may contain one: decrypt or unpack it to the file that Vault wrote, " +
		"and pass that, or pipe it in with - as the file, such as from `gpg -d FILE`, `gunzip <FILE` or `tar -xOf FILE NAME`")
	errVolume   = errors.New("it is a copy of Vault's volume, which vaultproof cannot restore: " + saveSnapshot)
	errUnpacked = errors.New("it is a Raft snapshot without its compression: compress it with `gzip`")

	// errorResponse matches what a job saves if its request fails: a page, or the message of a server or a client.
	errorResponse = regexp.MustCompile(`(?i)^\s*<|(^|[\s"'\[])(errors?|denied|forbidden|unauthorized|not found|failed|refused|` +
		`unavailable|bad gateway|upstream|redirect|timeout|timed out|http request)([\s"'\]:.,]|$)`)
)

// diagnose explains why a file has failed its verification. The result is [snapshot.ErrBad] only if the file is known to
// be empty, damaged or an error response, because any other file may hold a sound backup in some form.
func diagnose(file *io.SectionReader, failure error) error {
	bad := func(format string, args ...any) error {
		return fmt.Errorf("%w: %s", snapshot.ErrBad, fmt.Sprintf(format, args...))
	}
	content := bufio.NewReaderSize(file, largestResponse)
	magic, _ := content.Peek(len(gzipMagic))
	compressed := string(magic) == gzipMagic
	var found contents
	var err error
	if compressed {
		found, err = surveyCompressed(content)
	} else {
		found = survey(content)
	}
	switch {
	case errors.Is(err, io.ErrUnexpectedEOF):
		return bad("it is truncated after %d bytes", file.Size())
	case err != nil:
		return bad("its compressed data is corrupt (%v)", err)
	case found.empty:
		return bad("it is empty")
	case found.response:
		return bad("it is an error response, which was saved in place of the snapshot")
	case found.state && compressed:
		return failure
	case found.state:
		return errUnpacked
	case found.volume:
		return errVolume
	}
	return errOther
}

// contents describes a file without its compression.
type contents struct {
	empty, response bool
	// state means that it is an archive with only the files of a snapshot, and volume one with Vault's database.
	state, volume bool
}

// surveyCompressed returns an error if the compressed stream is damaged, whatever it contains.
func surveyCompressed(file io.Reader) (contents, error) {
	unpacked, err := gzip.NewReader(file)
	if err != nil {
		return contents{}, err
	}
	unpacked.Multistream(false) // some versions of tar pad their output
	found := survey(bufio.NewReaderSize(unpacked, largestResponse))
	_, err = io.Copy(io.Discard, unpacked) // the reader repeats an earlier error
	return found, err
}

func survey(content *bufio.Reader) (found contents) {
	start, err := content.Peek(largestResponse)
	short := errors.Is(err, io.EOF)
	found.empty = short && len(bytes.Trim(start, "\x00\r\n ")) == 0
	found.response = short && bytes.IndexByte(start, 0) < 0 && errorResponse.Match(start)
	parts, files := 0, 0
	for archive := tar.NewReader(content); ; files++ {
		header, err := archive.Next()
		if err != nil {
			found.state = parts > 0 && parts == files // another archive may have its own meta.json and SHA256SUMS
			return found
		}
		if snapshot.IsPart(header.Name) {
			parts++
		}
		found.volume = found.volume || path.Base(header.Name) == "vault.db"
	}
}
