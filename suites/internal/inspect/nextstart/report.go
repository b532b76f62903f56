package nextstart

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/assess"
)

// The parts of the next start.
const (
	RequiredObjects assess.Topic = "required objects"
	ConfigFiles     assess.Topic = "configuration files"
	TLS             assess.Topic = "TLS"
	Storage         assess.Topic = "storage"
	Seal            assess.Topic = "seal"
	// MissingObjects are the RequiredObjects that do not exist at all. Only [Start.CheckFiles] distinguishes them.
	MissingObjects assess.Topic = "missing objects"
	Settings       assess.Topic = "settings"
	ServiceAccount assess.Topic = "service account"
	Volumes        assess.Topic = "volumes"
	Plugins        assess.Topic = "plugins"
	Admission      assess.Topic = "admission"
	Join           assess.Topic = "join"
	Audit          assess.Topic = "audit devices"
	Version        assess.Topic = "version"
	Image          assess.Topic = "image"
	Voters         assess.Topic = "voters"
	Credentials    assess.Topic = "credentials"
)

// Report is a result whose defects are proven reasons why a restarted pod would not serve Vault's clients. Its methods
// drop repeated entries, because the rules run for each pod and file.
type Report struct {
	assess.Result
	// Unverified are the Warnings that only state that the available objects cannot confirm a setting.
	Unverified []string
	// Confirmed are the pods for which [Start.CheckJoin] found a peer to join, or the unsealed voters that
	// [Start.CheckTakeover] evaluated.
	Confirmed []string
}

// Warn adds a warning, unless the report already has it.
func (r *Report) Warn(format string, args ...any) {
	if warning := fmt.Sprintf(format, args...); !slices.Contains(r.Warnings, warning) {
		r.Warnings = append(r.Warnings, warning)
	}
}

// NotTested is like Warn for what the rule could not evaluate.
func (r *Report) NotTested(format string, args ...any) {
	if warning := fmt.Sprintf(format, args...); !slices.Contains(r.Warnings, warning) {
		r.Result.NotTested("%s", warning)
	}
}

// fail records a defect whose cause is [conformance.Cause.Legacy]. A new cause requires failFor.
func (r *Report) fail(cause string, topic assess.Topic, where, format string, args ...any) {
	r.failFor(conformance.Cause{ID: cause, Legacy: true}, topic, where, format, args...)
}

// failWith is like fail, for one form of the defect.
func (r *Report) failWith(cause, detail string, topic assess.Topic, where, format string, args ...any) {
	r.failFor(conformance.Cause{ID: cause, Legacy: true, Detail: detail}, topic, where, format, args...)
}

func (r *Report) failFor(cause conformance.Cause, topic assess.Topic, where, format string, args ...any) {
	d := assess.Defect{Topic: topic, Where: where, What: fmt.Sprintf(format, args...), Cause: cause}
	same := func(other assess.Defect) bool {
		return other.Topic == topic && other.Cause == cause && other.String() == d.String()
	}
	if !slices.ContainsFunc(r.Defects, same) {
		r.Defects = append(r.Defects, d)
	}
}

func (r *Report) skip(topic assess.Topic, what string, why error) {
	g := assess.Gap{Topic: topic, What: what, Why: why.Error()}
	if errors.As(why, new(podspec.RequestError)) {
		g.Err, g.Transient = why, !target.Denied(why)
	}
	if !slices.ContainsFunc(r.Gaps, func(other assess.Gap) bool { return other.Topic == topic && other.What == what && other.Why == g.Why }) {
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
func (r *Report) failMissingFile(topic assess.Topic, source podspec.Object, file, user string) {
	if !slices.ContainsFunc(r.Defects, func(d assess.Defect) bool { return d.Topic == RequiredObjects && d.Where == source.String() }) {
		r.fail("file-missing/"+file, topic, source.String(), "does not provide the file %s, which %s requires", file, user)
	}
}

func (r *Report) lacksFile(file string) bool {
	return slices.ContainsFunc(r.Defects, func(d assess.Defect) bool { return d.Cause.ID == "file-missing/"+file })
}
