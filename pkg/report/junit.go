package report

import (
	"bytes"
	"encoding/xml"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"
)

type junitSuites struct {
	XMLName xml.Name `xml:"testsuites"`
	junitTotals
	Suites []junitSuite `xml:"testsuite"`
}

type junitTotals struct {
	Name     string `xml:"name,attr"`
	Tests    int    `xml:"tests,attr"`
	Failures int    `xml:"failures,attr"`
	Errors   int    `xml:"errors,attr"`
	Skipped  int    `xml:"skipped,attr"`
	Time     string `xml:"time,attr"`
}

type junitSuite struct {
	junitTotals
	Timestamp  string          `xml:"timestamp,attr"`
	Properties []junitProperty `xml:"properties>property"`
	Cases      []junitCase     `xml:"testcase"`
}

type junitProperty struct {
	Name  string `xml:"name,attr"`
	Value string `xml:"value,attr"`
}

type junitCase struct {
	Name       string          `xml:"name,attr"`
	Class      string          `xml:"classname,attr"`
	Time       string          `xml:"time,attr"`
	Properties []junitProperty `xml:"properties>property"`
	Failure    *junitMessage   `xml:"failure"`
	Error      *junitMessage   `xml:"error"`
	Skipped    *junitMessage   `xml:"skipped"`
	Output     string          `xml:"system-out,omitempty"`
}

type junitMessage struct {
	Message string `xml:"message,attr"`
	Type    string `xml:"type,attr,omitempty"`
	Text    string `xml:",chardata"`
}

// WriteJUnit writes the checks of r to path in JUnit format. Write creates the same file together with the other
// report files.
func WriteJUnit(path string, r *Report) error {
	if err := writeFile(path, func(b *bytes.Buffer) error { return writeJUnit(b, tidy(r)) }); err != nil {
		return fmt.Errorf("writing the JUnit report: %w", err)
	}
	return nil
}

// writeJUnit writes one suite per area and one case per check. An inconclusive check becomes an error, because JUnit
// has no such status and a pipeline must not treat it as a pass. So does a skipped check that prevents the run from
// passing. A verdict that no check explains, such as one for lost writes, gets its own case.
func writeJUnit(b *bytes.Buffer, r *Report) error {
	all := junitSuites{Name: "vaultproof " + r.Profile, Time: seconds(r.Ended.Sub(r.Started).Seconds())}
	for _, checks := range byArea(r.Checks) {
		all.Suites = append(all.Suites, junitArea(r, checks))
	}
	if denied(r) && !slices.ContainsFunc(all.Suites, func(s junitSuite) bool { return s.Failures+s.Errors > 0 }) {
		all.Suites = append(all.Suites, junitArea(r, []Check{verdictOf(r)}))
	}
	for _, s := range all.Suites {
		all.Tests += s.Tests
		all.Failures += s.Failures
		all.Errors += s.Errors
		all.Skipped += s.Skipped
	}
	b.WriteString(xml.Header)
	enc := xml.NewEncoder(b)
	enc.Indent("", "  ")
	if err := enc.Encode(all); err != nil {
		return err
	}
	b.WriteByte('\n')
	return nil
}

// denied reports whether a run did not pass.
func denied(r *Report) bool { return ExitCode(r.Verdict) != 0 }

// verdictOf represents the verdict as a check.
func verdictOf(r *Report) Check {
	c := Check{
		ID: "verdict", Area: "verdict", Level: Must, Status: Inconclusive, Assertion: "the overall verdict is a pass",
		Source: "profile " + r.Profile, Reason: strings.Join(r.Reasons, "\n"),
	}
	if r.Verdict == NotCertified {
		c.Status = Failed
	}
	return c
}

func junitArea(r *Report, checks []Check) junitSuite {
	s := junitSuite{
		Name:      checks[0].Area,
		Tests:     len(checks),
		Timestamp: r.Started.UTC().Format(time.RFC3339),
		Properties: []junitProperty{
			{"runId", r.RunID}, {"profile", r.Profile}, {"seed", strconv.FormatInt(r.Seed, 10)}, {"verdict", string(r.Verdict)},
		},
	}
	if r.Upgrade != nil {
		s.Properties = append(s.Properties, junitProperty{"answer", r.upgradeTitle()})
	}
	total := 0.0
	for _, c := range checks {
		testCase := junitCase{Name: c.ID + " " + c.Assertion, Class: c.Area, Time: seconds(c.Seconds)}
		total += c.Seconds
		properties := []junitProperty{{"level", c.Level}}
		for _, name := range slices.Sorted(maps.Keys(c.Measurements)) {
			properties = append(properties, junitProperty{name, strconv.FormatFloat(c.Measurements[name], 'f', -1, 64)})
		}
		if sampled := c.Sampled(); sampled != "" {
			properties = append(properties, junitProperty{"coverage", sampled})
		}
		if c.Verified != "" {
			testCase.Output += "verified only that " + c.Verified + "\n"
		}
		for _, omitted := range c.Omitted {
			testCase.Output += "not checked: " + omitted + "\n"
		}
		for _, warning := range c.Warnings {
			testCase.Output += "warning: " + warning + "\n"
		}
		for _, a := range r.acceptancesOf(c) {
			testCase.Output += a.Subject() + " is " + a.String() + "\n"
		}
		if r.leftUntested(c) {
			properties = append(properties, junitProperty{"notTested", "true"})
		}
		testCase.Properties = properties
		message := &junitMessage{Message: sentence(reasonOf(c)), Text: c.Reason}
		switch message.classify(r, c) {
		case Failed:
			testCase.Failure = message
			s.Failures++
		case Inconclusive:
			testCase.Error = message
			s.Errors++
		case Skipped:
			testCase.Skipped = message
			s.Skipped++
		}
		s.Cases = append(s.Cases, testCase)
	}
	s.Time = seconds(total)
	return s
}

// classify completes the message of a check, and returns the status that a pipeline must show for it.
func (m *junitMessage) classify(r *Report, c Check) Status {
	switch acceptance, accepted := r.accepted(c); {
	case c.Status == Passed:
		return Passed
	case accepted:
		m.Message = sentence(acceptance.String())
	case r.Upgrade != nil && !blocks(r, c): // a pipeline must not show a failure next to GO
	case c.Status == Failed && c.blocked() && r.has(c.BlockedBy, Failed): // the cause is the one failure
		m.Type, m.Message = Blocked, "blocked by "+c.BlockedBy+": "+m.Message
	case c.Status == Failed:
		m.Type, m.Text = c.Level, m.Text+"\nsource: "+c.Source
		return Failed
	case c.Status != Skipped:
		m.Type = string(Inconclusive)
		return Inconclusive
	case denied(r) && blocks(r, c) && (len(r.Chosen) == 0 || slices.Contains(r.Chosen, c.ID)):
		m.Type = string(Skipped)
		return Inconclusive
	case !c.applicable():
		m.Type, m.Message = NotApplicable, r.outcomeOf(c)+": "+m.Message
	}
	return Skipped
}

func seconds(s float64) string {
	return fmt.Sprintf("%.3f", max(0, s))
}
