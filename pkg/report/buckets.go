package report

import (
	"encoding/binary"
	"math"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/vaultproof/vaultproof/pkg/record/timeline"
)

// buckets aggregates the operations over equal time slices, so that the page stays small even for a long run. The first
// slice starts at T0.
type buckets struct {
	Width float64 `json:"width"` // ms
	// OK counts the successful operations, as one little-endian uint16 per slice.
	OK []byte `json:"ok"`
	// Bad has three numbers for each slice with failures: its offset from the previous such slice, the number of
	// failures, and the index of the most common error in Errors.
	Bad    []int    `json:"bad"`
	Errors []string `json:"errors"`
	// Scale converts the bytes of Levels to milliseconds.
	Scale scale `json:"scale"`
	// Levels are the latencies of successful operations, over slices of Width and over increasingly wider ones.
	Levels []latencies `json:"levels"`
	Total  int         `json:"total"`
	Failed int         `json:"failed"`
}

// widths are the possible slice widths, in ms. The finest is 100, because wider slices blur an outage.
var widths = []float64{100, 200, 500, 1000, 2000, 5000, 10_000, 30_000, 60_000}

const (
	// maxSlices keeps a page under a megabyte; at 100 ms it is a little over two hours.
	maxSlices = 75_000
	// maxErrors bounds the number of distinct error texts, maxErrorText the
	// length of each in characters.
	maxErrors    = 40
	maxErrorText = 160
)

// bucketsOf aggregates the operations in events, which must be sorted by time. It returns nil if there are none.
func bucketsOf(events []timeline.Event, at func(time.Time) float64, span float64) *buckets {
	width := widths[len(widths)-1]
	for _, w := range widths {
		if span/w <= maxSlices {
			width = w
			break
		}
	}
	n := int(span/width) + 1
	c := &collector{
		b:     &buckets{Width: width, OK: make([]byte, 2*n), Bad: []int{}, Errors: []string{}, Scale: latencyScale},
		steps: ladder(width, n), why: map[string]int{},
	}
	for _, e := range events {
		if e.Kind == timeline.Operation {
			c.add(e, at(e.At))
		}
	}
	return c.end()
}

// collector aggregates one slice at a time.
type collector struct {
	b     *buckets
	steps []*step

	slice   int
	lastBad int // the previous slice with failures
	good    int
	why     map[string]int // failures in the current slice, by error
}

// add adds the next operation, which was scheduled at ms after T0.
func (c *collector) add(e timeline.Event, at float64) {
	if i := int(at / c.b.Width); i != c.slice {
		c.close()
		c.slice = i
	}
	c.b.Total++
	if !e.OK {
		c.b.Failed++
		c.why[e.Subject+": "+errorText(e.Detail)]++
		return
	}
	c.good++
	value := latencyScale.of(e.LatencyMS)
	for _, s := range c.steps {
		s.add(at, value)
	}
}

// close records the current slice.
func (c *collector) close() {
	binary.LittleEndian.PutUint16(c.b.OK[2*c.slice:], uint16(min(c.good, math.MaxUint16)))
	c.good = 0
	if len(c.why) == 0 {
		return
	}
	failed := 0
	for _, times := range c.why {
		failed += times
	}
	c.b.Bad = append(c.b.Bad, c.slice-c.lastBad, failed, c.index(byCount(c.why)[0]))
	c.lastBad = c.slice
	clear(c.why)
}

// end returns the result; nil if there was no operation.
func (c *collector) end() *buckets {
	if c.b.Total == 0 {
		return nil
	}
	c.close()
	for _, s := range c.steps {
		s.end()
		c.b.Levels = append(c.b.Levels, s.latencies)
	}
	return c.b
}

// index returns the index of an error text in Errors, and adds it if it is new. The last entry represents all errors
// that do not fit.
func (c *collector) index(text string) int {
	if len(c.b.Errors) >= maxErrors && !slices.Contains(c.b.Errors, text) {
		text = "other errors"
	}
	if !slices.Contains(c.b.Errors, text) {
		c.b.Errors = append(c.b.Errors, text)
	}
	return slices.Index(c.b.Errors, text)
}

// clientPort matches the part of a network error that differs for each connection.
var clientPort = regexp.MustCompile(`:\d+->`)

// errorText normalizes and truncates an error, so that errors with the same cause are equal.
func errorText(detail string) string {
	if detail == "" {
		return "failed without an error message"
	}
	if strings.Contains(detail, "->") { // the expression is slow, and there may be many errors
		detail = clientPort.ReplaceAllString(detail, "->")
	}
	if utf8.RuneCountInString(detail) > maxErrorText {
		return string([]rune(detail)[:maxErrorText-1]) + "…"
	}
	return detail
}
