// Package cmdline defines the flags of the four jobs, of certify, and of a test that runs the checks. Each flag is one
// row of the table in table.go.
package cmdline

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"time"

	"github.com/vaultproof/vaultproof/deploy/images"
	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/run/announce"
)

// Job is a set of the commands and Go functions that take a flag.
type Job uint8

// The jobs.
const (
	Audit Job = 1 << iota
	Failover
	Gate
	Drill
	Certify
	Suites // a test that runs the checks
	Start  // a test that calls vaulttest.Start
)

// Values are the flags that conformance.Options lacks. The table describes each.
type Values struct {
	JSON      bool
	Kind      Kind
	Manifests Manifests
	Upgrade   Upgrade
	Copies    Copies
}

// Kind describes the local kind cluster, and the Vault that vaultproof deploys.
type Kind struct {
	Cluster, KubernetesVersion        string
	VaultVersion, Seal, Fill, Patches string
	Images                            images.Mode
	Engine                            images.Engine
	Keep                              bool
}

// Manifests are the user's manifests, and how to render and run them.
type Manifests struct {
	Path, Base, Chart, Release   string
	AllowPrivileged, KeepSandbox bool
}

// Upgrade selects a new version, and the steps that test it.
type Upgrade struct {
	To, Changes, Snapshot, TestCommand               string
	BreakGlass, TestPod, CheckOnly, Certify, Rollout bool
}

// Copies configures the isolated copies of a gate or a drill.
type Copies struct {
	Timeout, MaxAge time.Duration
	AllowSealAccess bool
	SealSecret      string
	SealAddresses   []netip.Addr
}

// Flags are the rows of the table, bound to one set of values.
type Flags struct {
	All  []*Flag
	opts conformance.Options
}

// New sets the defaults in v, except for the name of the kind cluster, and binds the flags to it.
func New(v *Values) *Flags {
	f := &Flags{opts: conformance.DefaultOptions()}
	v.Kind.Images, v.Kind.Engine = images.Auto, images.HashiCorp
	v.Upgrade.TestPod, v.Copies.Timeout = true, 30*time.Minute
	for _, g := range table(&f.opts, v) {
		for _, r := range g.rows {
			f.All = append(f.All, &Flag{row: r, Group: g.title, Position: len(f.All)})
		}
	}
	return f
}

// Options validates the parsed flags, and returns the options of a run.
func (f *Flags) Options(job Job) (conformance.Options, error) {
	o := f.opts
	for _, one := range f.All {
		if err := one.validate(job); err != nil {
			return o, err
		}
	}
	o.ListProfile = o.List && len(f.Given("profile")) > 0
	o.Login = target.LoginFromEnv()
	if err := kube.CheckRegistry(o.Registry); err != nil {
		return o, fmt.Errorf("--registry: %w", err)
	}
	return o, announce.Places(o.OutputOptions).Check()
}

// Given returns the distinct arguments of a flag.
func (f *Flags) Given(name string) []string {
	return f.All[slices.IndexFunc(f.All, func(one *Flag) bool { return one.Name == name })].given
}

// Flag is one row of the table. It implements the Value of the packages flag and pflag.
type Flag struct {
	row
	// Group is the flag's heading in the help, and Position its place.
	Group    string
	Position int

	given []string
	err   error // of the first invalid argument
}

// TakenBy reports whether the flag applies to a job.
func (f *Flag) TakenBy(job Job) bool { return f.jobs&job != 0 }

func (f *Flag) validate(job Job) error {
	if len(f.given) > 0 && f.rules&notEmpty != 0 {
		if err := bounded.RefuseEmptyFlags(map[string]string{f.Name: f.text}, f.Name); err != nil {
			return err
		}
	}
	if len(f.given) > 1 && f.rules&oneFile != 0 && (job != Gate || f.rules&gateRepeats == 0) {
		return fmt.Errorf("--%s takes one file, but was given twice: combine the files", f.Name)
	}
	return f.err
}

// Set parses an argument. It keeps the error for [Flags.Options], because package testing would exit with 2, which is
// the exit code of the verdict inconclusive.
func (f *Flag) Set(text string) error {
	if f.IsBoolFlag() {
		on, err := strconv.ParseBool(text)
		if err != nil {
			return errors.New("must be true or false")
		}
		text = strconv.FormatBool(on)
	}
	f.given = slices.DeleteFunc(f.given, func(earlier string) bool { return earlier == "" || earlier == text })
	f.given = append(f.given, text)
	f.read(text)
	return nil
}

func (f *Flag) read(text string) {
	f.text = text
	if err := f.parse(text); err != nil {
		f.err = cmp.Or(f.err, fmt.Errorf("invalid --%s %q: %w", f.Name, text, err))
	}
}

func (f *Flag) String() string { return f.text }

// Get implements flag.Getter.
func (f *Flag) Get() any {
	if f.IsBoolFlag() {
		return f.text == "true"
	}
	return f.text
}

// Type is the name that pflag shows in the help.
func (f *Flag) Type() string { return f.kind }

// IsBoolFlag reports whether the flag needs no argument.
func (f *Flag) IsBoolFlag() bool { return f.kind == "bool" }
