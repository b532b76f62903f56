package nextstart

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/util/version"
	"k8s.io/client-go/kubernetes"

	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/vault/vaulthcl"
)

const entireConfig = "the entire configuration"

// CheckConfig verifies that Vault would start with its configuration, and compares that with what the pods run with.
// rejectsRepeated specifies whether this Vault refuses a setting that occurs twice.
func (s *Start) CheckConfig(ctx context.Context, c Cluster, live *Running, rejectsRepeated bool) Report {
	var r Report
	c = c.reporting(&r)
	config, current := s.Config(), live.current()
	next := parse(config)
	if checkFileSyntax(&r, config, rejectsRepeated); len(r.Defects) > 0 {
		return r
	}
	if next.incomplete != nil {
		r.skip(Settings, entireConfig, next.incomplete)
	}
	if generators := s.Generators(); len(generators) > 0 && len(config.Files) > 0 {
		r.NotTested("init container %s writes Vault's configuration, so only its template (%s) was checked", generators[0].Name, config.Files[len(config.Files)-1].Name())
	}
	for _, err := range []error{live.stateErr, live.serversErr} {
		if err != nil {
			r.skip(Settings, "the differences from the running configuration", err)
		}
	}
	s.checkConfigFiles(&r)
	s.checkActions(&r, next, *current)
	checkRepeated(&r, next)
	s.checkValues(&r, next)
	if !s.runsUnchanged(*current) { // an older Vault may ignore an invalid variable
		s.checkOverrides(&r)
		for _, seal := range s.Seals() {
			s.checkSealValues(&r, seal, next, *current)
		}
	}
	s.checkProxy(&r, next)
	s.warnAboutRaftLock(&r, next)
	s.warnAboutMisplaced(&r, next)
	if len(live.pods) == 0 { // a running pod disproves these
		s.checkClaimWritable(&r, c)
		s.warnAboutIgnored(&r, next)
		if config.OwnEntrypoint {
			r.Warn("the entrypoint of Vault's image is unknown: the official one also passes the configuration directory, so Vault would load its listeners twice and exit; set command to rule that out")
		}
	}
	s.checkMlockPermitted(ctx, &r, next, live)
	s.checkAddressSettings(&r, next, *current)
	s.checkReplacedStanzas(&r, next, *current)
	if current.err != nil {
		if len(live.pods) > 0 {
			r.skip(Settings, "the differences from the running configuration", current.err)
		}
		if next.incomplete == nil && len(next.Storage) == 0 && !s.DevMode() {
			r.fail("no-storage", Storage, "Vault's configuration", "has no storage stanza, so Vault would not start")
		}
		s.checkReachable(&r, next, live)
	} else {
		s.checkStorage(ctx, &r, next, *current)
		s.checkSeal(&r, next, *current)
		checkSealMigration(&r, next, live)
		if !s.DevMode() {
			checkListeners(&r, next, live)
		}
		s.checkEndpoints(&r, c, next, live)
		s.checkHighAvailability(&r, next, live)
		s.checkMlock(&r, next, live)
	}
	s.checkRaftIdentity(&r, c, next, live)
	if current.err == nil && len(r.Defects) == 0 {
		s.checkDrift(&r, config, next, live)
	}
	return r
}

var (
	// templateSyntax matches what can make a template invalid HCL until it is rendered.
	templateSyntax = regexp.MustCompile(`\{\{|\{%|<%|\$`)
	errorPosition  = regexp.MustCompile(`\b(\d+):\d+`)
)

// checkFileSyntax parses the files that Vault loads. Rendering can repair a template, except for a repeated setting or
// an unbalanced brace.
func checkFileSyntax(r *Report, config podspec.Config, rejectsRepeated bool) {
	for _, f := range config.Files {
		err := CheckSyntax(string(f.Data))
		repeated := errors.Is(err, ErrRepeated)
		unbalanced := bytes.Count(f.Data, []byte("{")) != bytes.Count(f.Data, []byte("}"))
		if err == nil || repeated && !rejectsRepeated || config.Generated && !repeated && (!unbalanced || templateSyntax.Match(f.Data)) {
			continue
		}
		problem := "is not valid HCL or JSON"
		if repeated {
			problem = "has a duplicate setting"
		}
		if at := errorPosition.FindStringSubmatch(err.Error()); at != nil {
			problem += " at line " + at[1]
		}
		// The file is not evaluated, so an acceptance must end with any change of it.
		r.failFor(invalidFile.Of(f.Key).With(fmt.Sprintf("sha256:%.4x", sha256.Sum256(f.Data))), ConfigFiles, f.Name(), "%s, so Vault would not start", problem)
	}
}

// checkHighAvailability reports a next start that would not take part in elections, or not announce that it has won.
func (s *Start) checkHighAvailability(r *Report, next stanzas, live *Running) {
	current := live.current()
	storage, only := next.OnlyStorage()
	if !only || next.incomplete != nil || s.workload.replicas < 2 || live.traits.Standalone {
		return
	}
	if HasOptionalHA(storage.Type) && storage.Type == current.status.StorageType && s.standalone(next) {
		r.fail("ha-disabled", Storage, storage.File.Name, "ha_enabled of storage %q is false, but the pods run with high availability, so a restarted pod would become a second active pod", storage.Type)
	}
	registered := current.config.Has("service_registration") || !current.hasConfig() && current.pod.Labels[live.traits.Product+"-version"] != ""
	if registered && live.traits.ActiveRoute && !next.Has("service_registration") {
		r.fail("service-registration-removed", Settings, storage.File.Name, "has no service_registration, but the pods run with it, so a restarted pod would not get the label %s and clients of the active Service could not reach it", live.traits.ActiveLabel)
	}
}

// checkConfigFiles reports files that Vault's command loads and that their Secret or ConfigMap lacks.
func (s *Start) checkConfigFiles(r *Report) {
	vault := s.Vault()
	command := strings.Join(slices.Concat(vault.Command, vault.Args), " ")
	named, _, _ := podspec.ConfigPaths(command)
	if strings.Contains(command, "[ ") || strings.Contains(command, "test -") { // it may load a file only if that exists
		return
	}
	for _, at := range named {
		if f, err := s.FileAt(at); errors.Is(err, podspec.ErrNoFile) && podspec.HasConfigExtension(at) {
			r.failMissingFile(ConfigFiles, f.Source, at, "Vault's --config flag")
		}
	}
}

// stanzas is the parsed configuration.
type stanzas struct {
	vaulthcl.Config
	// incomplete explains why settings may be missing; nil if the configuration is complete.
	incomplete error
}

func parse(c podspec.Config) stanzas {
	all, incomplete := c.Parse()
	return stanzas{all, incomplete}
}

func (s *Start) stanzas() stanzas { return parse(s.Config()) }

// CheckImage verifies that a restart or a failover keeps Vault's image.
func (s *Start) CheckImage(ctx context.Context, client kubernetes.Interface, live *Running) Report {
	var r Report
	err := podspec.CheckReplacement(ctx, client, s.Container, live.podObjects()...)
	change, pending := errors.AsType[*podspec.PendingChange](err)
	switch {
	case err == nil, errors.Is(err, podspec.ErrWaitsForStandby): // OPS-12 reports that
	case !pending:
		r.skip(Image, "the image", podspec.RequestError{Text: err.Error(), Cause: err})
	case change.Kind == podspec.OtherImage:
		r.failFor(imageChanged, Image, "", "%v", change)
	case change.Kind == podspec.FloatingTag:
		r.Warn("%v", change)
	} // CheckConfig compares the seal and the storage with more evidence
	return r
}

// ErrRepeated means that a setting occurs twice in the same block. [Start.RejectsDuplicates] reports whether Vault
// starts with it.
var ErrRepeated = errors.New("duplicate setting")

// CheckSyntax parses an HCL or JSON configuration as Vault does at startup. The error wraps ErrRepeated if there is no
// other problem, and never quotes a value.
func CheckSyntax(text string) error {
	switch err := vaulthcl.CheckSyntax(text); {
	case err == nil:
		return nil
	case err.Duplicate:
		return fmt.Errorf("%w: %w", ErrRepeated, err)
	default:
		return fmt.Errorf("not valid HCL or JSON: %w", err)
	}
}

// AllowDuplicatesVariable makes some versions of Vault accept duplicate settings and policy attributes.
const AllowDuplicatesVariable = "VAULT_ALLOW_PENDING_REMOVAL_DUPLICATE_HCL_ATTRIBUTES"

var (
	rejectsDuplicatesByDefault = version.MustParseGeneric("1.21.0")
	rejectsDuplicatesAlways    = version.MustParseGeneric("2.0.4")
)

// FirstToRejectDuplicates returns the first version of Vault that does not start with a duplicate setting, given the
// variables of this pod. If AllowDuplicatesVariable is set but its value is unknown, it counts as true.
func (s *Start) FirstToRejectDuplicates() *version.Version {
	v := s.Environment(s.Vault())[AllowDuplicatesVariable]
	if allowed, _ := strconv.ParseBool(v.Value); allowed || v.Err != nil || v.ValueFrom != nil {
		return rejectsDuplicatesAlways
	}
	return rejectsDuplicatesByDefault
}

// RejectsDuplicates reports whether a product and version fails to start with a duplicate setting. An unknown version
// counts as the newest one.
func (s *Start) RejectsDuplicates(product, release string) bool {
	have, unknown := version.ParseGeneric(release)
	return product != target.ProductOpenBao && (unknown != nil || have.AtLeast(s.FirstToRejectDuplicates()))
}
