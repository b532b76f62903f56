package nextstart

import (
	"bytes"
	"context"
	"errors"
	"regexp"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/version"

	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/vaulthcl"
)

const entireConfig = "the entire configuration"

// CheckConfig verifies that Vault would start with its configuration, and compares that with what the pods run with.
// rejectsRepeated specifies whether this Vault refuses a setting that occurs twice.
func (s *Start) CheckConfig(ctx context.Context, c Cluster, live *Running, rejectsRepeated bool) Report {
	var r Report
	c = c.reporting(&r)
	config, current := s.Config(), live.current()
	next := config.stanzas()
	if checkFileSyntax(&r, config, rejectsRepeated); len(r.Defects) > 0 {
		return r
	}
	if next.incomplete != nil {
		r.skip(Settings, entireConfig, next.incomplete)
	}
	if generators := s.Generators(); len(generators) > 0 && len(config.Files) > 0 {
		r.warn("init container %s writes Vault's configuration, so only its template (%s) was checked", generators[0].Name, config.Files[len(config.Files)-1].Name())
	}
	for _, err := range []error{live.stateErr, live.serversErr} {
		if err != nil {
			r.skip(Settings, "the differences from the running configuration", err)
		}
	}
	s.checkConfigFiles(&r)
	s.checkCopiedFiles(&r)
	checkRepeated(&r, next)
	checkValues(&r, next)
	s.checkReplacedStanzas(&r, next, *current)
	if current.err != nil {
		if len(live.pods) > 0 {
			r.skip(Settings, "the differences from the running configuration", current.err)
		}
		if next.incomplete == nil && len(next.Storage) == 0 && !s.devMode() {
			r.fail(Storage, "Vault's configuration", "has no storage stanza, so Vault would not start")
		}
	} else {
		s.checkStorage(ctx, &r, next, *current)
		s.checkSeal(&r, next, *current)
		if !s.devMode() {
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
	devFlag = regexp.MustCompile(`\s--?dev\b`)
	// templateSyntax matches what can make a template invalid HCL until it is rendered.
	templateSyntax = regexp.MustCompile(`\{\{|\{%|<%|\$`)
	errorPosition  = regexp.MustCompile(`\b(\d+):\d+`)
	// copies matches a command of its own that copies a file, as in HashiCorp's chart.
	copies = regexp.MustCompile(`(?m)(?:^|-e?c )\s*cp\s+(?:-\w+\s+)*(/[\w./-]+)\s+[^\s|]+\s*(?:;|&&|$)`)
)

func (s *Start) devMode() bool { return devFlag.MatchString(s.script(s.Vault())) }

// checkFileSyntax parses the files that Vault loads. Rendering can repair a template, except for a repeated setting or
// an unbalanced brace.
func checkFileSyntax(r *Report, config Config, rejectsRepeated bool) {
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
		r.fail(ConfigFiles, f.Name(), "%s, so Vault would not start", problem)
	}
}

// checkCopiedFiles reports a file that the start script copies and that its Secret or ConfigMap lacks.
func (s *Start) checkCopiedFiles(r *Report) {
	script := s.script(s.Vault())
	for _, at := range copies.FindAllStringSubmatchIndex(script, -1) {
		name := script[at[2]:at[3]]
		if before := script[:at[0]]; strings.Contains(before, "if ") || strings.Contains(before, "case ") {
			return
		}
		if f, err := s.open(name); errors.Is(err, errNoFile) && !s.Contents[f.Source].missing() && (strings.HasSuffix(name, ".hcl") || strings.HasSuffix(name, ".json")) {
			r.failMissingFile(ConfigFiles, f.Source, name, "the command of container "+s.Container)
		}
	}
}

var (
	tlsVersions = regexp.MustCompile(`^tls1[0-3]$`)
	duration    = regexp.MustCompile(`^-?(\d+(\.\d+)?d?|(\d*\.?\d+(ns|us|µs|ms|s|m|h))+)$`)

	// validValues are settings for which Vault refuses to start with any other value. None is a credential.
	validValues = map[string]*regexp.Regexp{
		"tls_min_version":      tlsVersions,
		"tls_max_version":      tlsVersions,
		"default_lease_ttl":    duration,
		"max_lease_ttl":        duration,
		"max_request_duration": duration,
	}
)

// checkValues reports settings that are valid HCL, but that Vault rejects.
func checkValues(r *Report, next stanzas) {
	for _, one := range slices.Concat(next.Files, next.Listeners) {
		for _, name := range sortedNames(one.Attributes) {
			value, valid := one.Attributes[name], validValues[name]
			unused := strings.HasPrefix(name, "tls_") && (one.Enabled("tls_disable") || !literal(one.Attributes["tls_disable"]))
			if valid != nil && !unused && value != "" && literal(value) && !valid.MatchString(value) {
				r.fail(Settings, one.File.Name, "%q is not a valid value for %s, so Vault would not start", value, name)
			}
		}
	}
	all, known := tcpListeners(next.Listeners)
	for i, l := range all {
		if known && !l.Plaintext && (l.Attributes["tls_cert_file"] == "" || l.Attributes["tls_key_file"] == "") && l.Attributes["tls_acme_ca_directory"] == "" && l.Attributes["tls_acme_domains"] == "" {
			r.fail(Settings, l.File.Name, "the listener on %s has neither tls_disable nor tls_cert_file and tls_key_file, so Vault would not start", l.Address)
		}
		if known && slices.ContainsFunc(all[:i], func(other vaulthcl.Listener) bool { return other.Address == l.Address }) {
			r.fail(Settings, l.File.Name, "has a second listener on %s, so Vault would not start", l.Address)
		}
	}
}

// requiresMlockSetting is the first version of Vault that does not start on Raft without disable_mlock.
var requiresMlockSetting = version.MustParseGeneric("1.20")

func (s *Start) checkMlock(r *Report, next stanzas, live *Running) {
	current := live.current()
	have, err := version.ParseGeneric(current.status.Version)
	if err != nil || have.LessThan(requiresMlockSetting) || live.traits.Product == target.ProductOpenBao || s.Vault().Image != current.vault.Image {
		return
	}
	storage, only := next.OnlyStorage()
	value, _ := next.Setting("disable_mlock")
	override := s.variable("VAULT_DISABLE_MLOCK")
	if only && storage.Type == raft && value == "" && next.incomplete == nil && override.Name == "" && override.Err == nil && !s.scriptsMention("disable_mlock") {
		r.fail(Settings, storage.File.Name, "does not set disable_mlock, which Vault %s requires with storage %q, so it would not start", current.status.Version, raft)
	}
}

// scriptsMention reports whether the command of Vault's container or of an init container contains a text.
func (s *Start) scriptsMention(text string) bool {
	for _, c := range s.Spec.InitContainers {
		if strings.Contains(s.script(c), text) {
			return true
		}
	}
	return strings.Contains(s.script(s.Vault()), text)
}

// checkHighAvailability reports a next start that would not take part in elections, or not announce that it has won.
func (s *Start) checkHighAvailability(r *Report, next stanzas, live *Running) {
	current := live.current()
	storage, only := next.OnlyStorage()
	if !only || next.incomplete != nil || s.workload.replicas < 2 || live.traits.Standalone {
		return
	}
	value := storage.Attributes["ha_enabled"]
	byVariable := slices.ContainsFunc(s.Variables(s.Vault()), func(v Variable) bool { return v.Err != nil && v.Name == "" || strings.HasSuffix(v.Name, "_HA_ENABLED") })
	if optional := []string{"postgresql", "mysql", "dynamodb", "gcs", "spanner", "etcd", "oci"}; slices.Contains(optional, storage.Type) &&
		storage.Type == current.status.StorageType && !storage.Enabled("ha_enabled") && literal(value) && !byVariable && len(next.HAStorage) == 0 {
		r.fail(Storage, storage.File.Name, "ha_enabled of storage %q is false, but the pods run with high availability, so a restarted pod would become a second active pod", storage.Type)
	}
	registered := current.config.Has("service_registration") || !current.hasConfig() && current.pod.Labels[live.traits.Product+"-version"] != ""
	if registered && live.traits.ActiveRoute && !next.Has("service_registration") {
		r.fail(Settings, storage.File.Name, "has no service_registration, but the pods run with it, so a restarted pod would not get the label %s and clients of the active Service could not reach it", live.traits.ActiveLabel)
	}
}
