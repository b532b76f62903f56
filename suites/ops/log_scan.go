package ops

import (
	"bytes"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/record/leak"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// scanned is the result of scanning one log.
type scanned struct {
	name  string // pod/container, followed by "(previous)" for the previous container
	bytes int64
	found []leak.Match
	// unread lists the parts that could not be scanned and may therefore contain secrets.
	unread []leak.Match
	// tokens counts the lines that appear to contain a Vault token, and debug the sidecar's lines below level info.
	tokens, debug int

	// Only the log of a container has a source, sightings and the time of its first line.
	first       time.Time
	source      logSource
	occurrences []timeline.Sighting
}

// leaks describes the secrets that were found in place, without their values.
func (s scanned) leaks(place string) (descriptions []string) {
	for _, f := range s.found {
		descriptions = append(descriptions, fmt.Sprintf("%s in %s", f, place))
	}
	if len(descriptions) == 0 && s.tokens > 0 {
		return []string{fmt.Sprintf("text that looks like a Vault token in %d lines of %s", s.tokens, place)}
	}
	return descriptions
}

func totalBytes(all []scanned) (total float64) {
	for _, s := range all {
		total += float64(s.bytes)
	}
	return total
}

// wantedLogs returns the names of the logs that a pass requires: Vault's and the sidecar's in every pod.
func wantedLogs(t *target.Target, pods []corev1.Pod) []string {
	var names []string
	for _, pod := range pods {
		for container := range levelVariables(t) {
			names = append(names, pod.Name+"/"+container)
		}
	}
	slices.Sort(names)
	return names
}

// scan passes a stream to the scanner, and each line to the callbacks in also. It buffers at most one line.
func scan(scanner *leak.Scanner, name string, stream io.Reader, also ...func(line []byte)) (scanned, error) {
	return scanWith(scanner.Scan, name, stream, also...)
}

func scanWith(search func(io.Reader) ([]leak.Match, error), name string, stream io.Reader, also ...func(line []byte)) (scanned, error) {
	s := scanned{name: name}
	lines := &lineWriter{inspect: func(line []byte) {
		s.look(line)
		for _, look := range also {
			look(line)
		}
	}}
	found, err := search(io.TeeReader(stream, lines))
	s.bytes = lines.total
	for _, f := range found {
		if f.Needle == "" {
			s.unread = append(s.unread, f)
		} else {
			s.found = append(s.found, f)
		}
	}
	lines.end()
	if err != nil {
		return s, fmt.Errorf("scanning %s: %w", name, err)
	}
	return s, nil
}

// checkFullyScanned returns an error if any content could not be scanned.
func checkFullyScanned(all []scanned) error {
	var parts []string
	for _, s := range all {
		for _, f := range s.unread {
			parts = append(parts, fmt.Sprintf("%s in %s", f, s.name))
		}
	}
	if len(parts) > 0 {
		return fmt.Errorf("no secrets were found, but some content could not be scanned: %s; inspect it manually", strings.Join(parts, "; "))
	}
	return nil
}

var (
	// tokenForm matches Vault's service, batch and recovery tokens.
	tokenForm = regexp.MustCompile(`\bhv[sbr]\.[A-Za-z0-9_-]{16,}`)
	// shortTokenForm matches the tokens of OpenBao and of Vault before 1.10. Without a label, they look like a method call.
	shortTokenForm = regexp.MustCompile(`(?i:token|login)[\s"':=\\]+s\.[A-Za-z0-9]{24}\b`)
	shortTokenText = regexp.MustCompile(`s\.[A-Za-z0-9]{24}`)
)

func (s *scanned) look(line []byte) {
	// An expression without a literal prefix is too slow for every line of an audit log.
	if bytes.Contains(line, []byte("hv")) && tokenForm.Match(line) || shortTokenText.Match(line) && shortTokenForm.Match(line) {
		s.tokens++
	}
	if bytes.Contains(line, []byte(`"level":"DEBUG`)) {
		s.debug++
	}
}

const (
	// maxLineBytes bounds memory use for input without newlines. Vault's audit records and log lines are far shorter.
	maxLineBytes = 1 << 20
	// overlap is the number of bytes that consecutive chunks of a long line share, so that no match is split.
	overlap = 4 << 10
)

// lineWriter passes each line to look, and splits long lines into chunks. look must not retain the slice.
type lineWriter struct {
	inspect func(line []byte)
	rest    []byte // incomplete line
	total   int64  // the number of bytes written
}

// Write implements io.Writer.
func (w *lineWriter) Write(p []byte) (int, error) {
	written := len(p)
	w.total += int64(written)
	for {
		head, tail, ended := bytes.Cut(p, []byte("\n"))
		if ended && len(w.rest) == 0 {
			w.inspect(head)
			p = tail
			continue
		}
		w.rest = append(w.rest, head...)
		if ended {
			w.inspect(w.rest)
			w.rest, p = w.rest[:0], tail
			continue
		}
		if len(w.rest) > maxLineBytes {
			w.inspect(w.rest)
			w.rest = w.rest[:copy(w.rest, w.rest[len(w.rest)-overlap:])]
		}
		return written, nil
	}
}

// end flushes the last line.
func (w *lineWriter) end() {
	if len(w.rest) > 0 {
		w.inspect(w.rest)
		w.rest = w.rest[:0]
	}
}

// maxMatchingLines limits the number of lines that lineMatcher keeps.
const maxMatchingLines = 64

// lineMatcher collects the first lines that contain a word.
type lineMatcher struct {
	word  string
	lines []string
}

func (m *lineMatcher) inspect(line []byte) {
	if len(m.lines) < maxMatchingLines && bytes.Contains(line, []byte(m.word)) {
		m.lines = append(m.lines, string(line))
	}
}
