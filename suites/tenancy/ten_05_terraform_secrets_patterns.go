package tenancy

import (
	"archive/zip"
	"bytes"
	"cmp"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
)

// secretPatterns match secrets whose values are unknown, such as the provider's own child token or a token hard-coded
// in a module.
var secretPatterns = map[string]*regexp.Regexp{
	"a Vault token":    regexp.MustCompile(`\bhv[sbr]\.[A-Za-z0-9_-]{20,}`),
	"a JSON web token": regexp.MustCompile(`\beyJ[A-Za-z0-9_-]{6,}\.eyJ[A-Za-z0-9_-]{6,}\.[A-Za-z0-9_-]*`),
	"a private key":    regexp.MustCompile(`-----BEGIN [A-Z ]*PRIVATE KEY-----`),
}

// lookalikes returns the sorted names of the patterns that match content. For a zip archive, such as a plan, it
// searches the archive's files.
func lookalikes(content []byte) ([]string, error) {
	parts := [][]byte{content}
	if bytes.HasPrefix(content, []byte("PK\x03\x04")) {
		var err error
		if parts, err = unzipped(content); err != nil {
			return nil, err
		}
	}
	var found []string
	for _, like := range slices.Sorted(maps.Keys(secretPatterns)) {
		if slices.ContainsFunc(parts, secretPatterns[like].Match) {
			found = append(found, like)
		}
	}
	return found, nil
}

func unzipped(content []byte) (parts [][]byte, err error) {
	archive, err := zip.NewReader(bytes.NewReader(content), int64(len(content)))
	if err != nil {
		return nil, fmt.Errorf("opening the zip archive: %w", err)
	}
	for _, file := range archive.File {
		r, err := file.Open()
		if err != nil {
			return nil, fmt.Errorf("opening %s in the archive: %w", file.Name, err)
		}
		part, err := io.ReadAll(r)
		if err := cmp.Or(err, r.Close()); err != nil {
			return nil, fmt.Errorf("reading %s in the archive: %w", file.Name, err)
		}
		parts = append(parts, part)
	}
	return parts, nil
}
