package installer

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/pflag"

	"github.com/vaultproof/vaultproof/deploy/stack"
	"github.com/vaultproof/vaultproof/pkg/base/bounded"
)

// setting is a field of Settings as a flag.
type setting struct {
	usage string // empty for a flag that the command line defines for several commands
	set   func(s *Settings, value string) error
}

func text(field func(*Settings) *string, usage string) setting {
	return setting{usage, func(s *Settings, value string) error { *field(s) = value; return nil }}
}

func list(field func(*Settings) *[]string, usage string) setting {
	return setting{usage, func(s *Settings, value string) error { *field(s) = split(value); return nil }}
}

// split splits a comma-separated list and drops empty entries.
func split(value string) []string {
	parts := []string{}
	for part := range strings.SplitSeq(value, ",") {
		part = strings.TrimSpace(part)
		if part != "" {
			parts = append(parts, part)
		}
	}
	return parts
}

// switches are the settings that take no value.
var switches = []string{"autoscaled", "copy"}

// settings are the flags that set a field.
var settings = map[string]setting{
	"host":             text(func(s *Settings) *string { return &s.Host }, "public DNS `NAME` of Vault"),
	"snapshots":        text(func(s *Settings) *string { return &s.Snapshots }, "`URL` under which snapshots are stored, such as gs://bucket/prefix, or none (required)"),
	"registry":         text(func(s *Settings) *string { return &s.Registry }, ""),
	"digests":          text(func(s *Settings) *string { return &s.Digests }, "lock `FILE` from 'vaultproof images push --lock'; nodes then pull the images by digest"),
	"vault-version":    text(func(s *Settings) *string { return &s.VaultVersion }, ""),
	"seal":             {"", func(s *Settings, value string) error { s.Seal = stack.Seal(value); return nil }},
	"namespace":        text(func(s *Settings) *string { return &s.Namespace }, ""),
	"storage-class":    text(func(s *Settings) *string { return &s.StorageClass }, "StorageClass `NAME` for Vault's PVCs"),
	"custody-project":  text(func(s *Settings) *string { return &s.Custody.Project }, "Google Cloud `PROJECT` whose Secret Manager stores the keys"),
	"custody-region":   text(func(s *Settings) *string { return &s.Custody.Region }, "`REGION` in which the keys are stored"),
	"custody-prefix":   text(func(s *Settings) *string { return &s.Custody.Prefix }, "`PREFIX` of the names of Vault's secrets in Secret Manager"),
	"custody-endpoint": text(func(s *Settings) *string { return &s.Custody.Endpoint }, ""),
	"custody-audience": text(func(s *Settings) *string { return &s.Custody.Audience }, "`AUDIENCE` of the tokens for --custody-endpoint"),
	"custody-ca-file":  text(func(s *Settings) *string { return &s.Custody.CAFile }, "PEM `FILE` with the CA of --custody-endpoint"),
	"custody-networks": list(func(s *Settings) *[]string { return &s.Custody.Networks }, "comma-separated `CIDRS` at which the pods reach the key store"),
	"allow-from":       list(func(s *Settings) *[]string { return &s.AllowFrom }, "comma-separated `CIDRS` that may connect to the ingress; required for it outside GKE"),
	"with":             list(func(s *Settings) *[]string { return &s.With }, "comma-separated `ADDONS` to deploy with Vault: ingress, chaos, monitoring"),
	"platform":         text(func(s *Settings) *string { return &s.Platform }, "`PLATFORM` for --print-objects without a cluster: gke or other"),
	"api-server":       list(func(s *Settings) *[]string { return &s.APIServer }, "comma-separated `ADDRESSES` (IP:PORT) of the API server, for --print-objects without a cluster"),
	"zones": {"`NUMBER` of zones across which Vault's pods are spread, from 1 to 3 (default 3)", func(s *Settings, value string) (err error) {
		if s.Zones, err = strconv.Atoi(value); err != nil {
			return fmt.Errorf("invalid --zones %q: must be an integer from 1 to 3", value)
		}
		return nil
	}},
	"copy": {"deploy a copy of another Vault, which cannot reach that Vault's backends or change its keys", func(s *Settings, value string) (err error) {
		s.Copy, err = strconv.ParseBool(value)
		return err
	}},
	"autoscaled": {"rely on an autoscaler to add a node if Vault's pod fits on no existing one", func(s *Settings, value string) (err error) {
		s.Autoscaled, err = strconv.ParseBool(value)
		return err
	}},
	"node-selector": {"`LABELS` of Vault's nodes, as KEY=VALUE,...; empty selects any node (default dedicated=vault)", func(s *Settings, value string) error {
		s.NodeSelector = map[string]string{}
		for _, pair := range split(value) {
			key, value, found := strings.Cut(pair, "=")
			if !found {
				return fmt.Errorf("invalid --node-selector %q: must be KEY=VALUE", pair)
			}
			s.NodeSelector[key] = value
		}
		return nil
	}},
	"tolerations": {"`TAINTS` that Vault's pods tolerate, as KEY=VALUE:EFFECT,... (default dedicated=vault:NoSchedule)", func(s *Settings, value string) error {
		s.Tolerations = []Toleration{}
		for _, taint := range split(value) {
			taint, effect, _ := strings.Cut(taint, ":")
			t := Toleration{Key: taint, Effect: effect, Operator: "Exists"}
			if key, value, found := strings.Cut(taint, "="); found {
				t.Key, t.Value, t.Operator = key, value, "Equal"
			}
			s.Tolerations = append(s.Tolerations, t)
		}
		return nil
	}},
}

// AddFlags adds the flags that only a deployment has.
func AddFlags(flags *pflag.FlagSet) {
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		switch usage := settings[name].usage; {
		case slices.Contains(switches, name):
			flags.Bool(name, false, usage)
		case usage != "":
			flags.String(name, "", usage)
		}
	}
}

// neverEmpty are the flags whose empty value would discard the file's, and select other keys or images, or no backups.
var neverEmpty = []string{"custody-prefix", "digests", "snapshots"}

// Load reads the settings file, if one is given, and overrides its fields with the flags that were set.
func Load(path string, flags map[string]string) (Settings, error) {
	var s Settings
	var source *bounded.Source
	var err error
	if path != "" {
		if s, source, err = read(path); err != nil {
			return s, err
		}
	}
	err = bounded.RefuseEmptyFlags(flags, neverEmpty...)
	for _, name := range slices.Sorted(maps.Keys(flags)) {
		if one, ok := settings[name]; ok && err == nil {
			err = one.set(&s, flags[name])
		}
	}
	if err != nil {
		return s, err
	}
	s.VaultVersion, s.Platform = regexp.MustCompile(`^[vV](\d)`).ReplaceAllString(s.VaultVersion, "$1"), strings.ToLower(s.Platform)
	if strings.EqualFold(s.Snapshots, stack.NoSnapshots) {
		s.Snapshots = stack.NoSnapshots
	}
	err = s.check()
	if bad := (fieldError{}); source != nil && errors.As(err, &bad) && !setByFlag(flags, bad.field) {
		return s, source.Errorf(bad.field, "%v", err)
	}
	return s, err
}

// setByFlag reports whether a flag overrides a field. A flag has the same words as its field.
func setByFlag(flags map[string]string, field string) bool {
	field, _, _ = strings.Cut(field, "[")
	words := strings.NewReplacer("-", "", ".", "")
	for name := range settings {
		if _, given := flags[name]; given && strings.EqualFold(words.Replace(name), words.Replace(field)) {
			return true
		}
	}
	return false
}
