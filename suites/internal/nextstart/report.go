package nextstart

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/podspec"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// Topic is a part of the next start, so that a check can select what it decides on.
type Topic string

// The topics.
const (
	RequiredObjects Topic = "required objects"
	ConfigFiles     Topic = "configuration files"
	TLS             Topic = "TLS"
	Storage         Topic = "storage"
	Seal            Topic = "seal"
	// MissingObjects are the RequiredObjects that do not exist at all. Only [Start.CheckFiles] distinguishes them.
	MissingObjects Topic = "missing objects"
	Settings       Topic = "settings"
	ServiceAccount Topic = "service account"
	Volumes        Topic = "volumes"
	Plugins        Topic = "plugins"
	Admission      Topic = "admission"
	Join           Topic = "join"
	Audit          Topic = "audit devices"
	Version        Topic = "version"
	Voters         Topic = "voters"
	Credentials    Topic = "credentials"
)

// Defect is a proven reason why a restarted pod would not serve Vault's clients.
type Defect struct {
	Topic Topic
	// Where names the object, and What its problem.
	Where, What string
	// Cause is optional: see [Defect.Err].
	Cause conformance.Cause
}

// Gap is something that was not checked.
type Gap struct {
	Topic     Topic
	What, Why string
	// Err is set if a request failed. Other gaps are limits of the check, such as a file on a CSI volume.
	Err error
	// Transient is true if Err is not a missing permission, so that a retry may close the gap.
	Transient bool
	// Ambiguous is true if the configuration permits both a start that works and one that does not.
	Ambiguous bool
}

// Report is the result of a check.
type Report struct {
	Defects []Defect
	Gaps    []Gap
	// Warnings are advice, and differences that are not proven to be harmful.
	Warnings []string
	// Unverified are the Warnings that only state that the available objects cannot confirm a setting.
	Unverified []string
}

// Warn adds a warning, unless the report already has it.
func (r *Report) Warn(format string, args ...any) {
	if warning := fmt.Sprintf(format, args...); !slices.Contains(r.Warnings, warning) {
		r.Warnings = append(r.Warnings, warning)
	}
}

// fail records a defect whose cause is [conformance.Cause.Legacy]. A new cause requires failFor.
func (r *Report) fail(cause string, topic Topic, where, format string, args ...any) {
	r.failFor(conformance.Cause{ID: cause, Legacy: true}, topic, where, format, args...)
}

// failWith is like fail, for one form of the defect.
func (r *Report) failWith(cause, detail string, topic Topic, where, format string, args ...any) {
	r.failFor(conformance.Cause{ID: cause, Legacy: true, Detail: detail}, topic, where, format, args...)
}

func (r *Report) failFor(cause conformance.Cause, topic Topic, where, format string, args ...any) {
	if d := (Defect{topic, where, fmt.Sprintf(format, args...), cause}); !slices.Contains(r.Defects, d) {
		r.Defects = append(r.Defects, d)
	}
}

func (r *Report) skip(topic Topic, what string, why error) {
	g := Gap{Topic: topic, What: what, Why: why.Error()}
	if errors.As(why, new(podspec.RequestError)) {
		g.Err, g.Transient = why, !target.Denied(why)
	}
	if !slices.ContainsFunc(r.Gaps, func(other Gap) bool { return other.Topic == topic && other.What == what && other.Why == g.Why }) {
		r.Gaps = append(r.Gaps, g)
	}
}

// Check verifies, without starting anything, that the required objects exist, that the TLS files are usable, and that
// the storage and the seal match the running Vault. [CheckSyntax] covers the syntax of the configuration.
func (s *Start) Check(ctx context.Context, t *target.Target) Report {
	return s.check(ctx, readRunning(ctx, t), time.Now())
}

func (s *Start) check(ctx context.Context, current running, now time.Time) Report {
	var r Report
	next := s.stanzas()
	s.checkObjects(&r)
	s.checkConfigFiles(&r)
	checkRepeated(&r, next)
	s.checkReplacedStanzas(&r, next, current)
	s.checkTLS(&r, next, now)
	if current.err != nil {
		r.skip(Storage, "the storage", current.err)
		r.skip(Seal, "the seal", current.err)
		return r
	}
	s.checkStorage(ctx, &r, next, current)
	s.checkSeal(&r, next, current)
	return r
}

func checkRepeated(r *Report, next stanzas) {
	for _, one := range next.Repeated {
		r.failWith("repeated-stanza/"+one.Name, one.File.Path, ConfigFiles, one.File.Name, "has more than one %s stanza, but Vault permits only one per file and would not start", one.Name)
	}
}

// failMissingFile reports a file that an object lacks, unless that object is already reported.
func (r *Report) failMissingFile(topic Topic, source podspec.Object, file, user string) {
	if !slices.ContainsFunc(r.Defects, func(d Defect) bool { return d.Topic == RequiredObjects && d.Where == source.String() }) {
		r.fail("file-missing/"+file, topic, source.String(), "does not provide the file %s, which %s requires", file, user)
	}
}
