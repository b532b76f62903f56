package target

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/vault/vaulthcl"
)

// settings is the readable part of a target's Vault configuration.
type settings struct {
	vaulthcl.Config
	// templated is the storage in the templates of init containers, if no file has any. It only decides budgets.
	templated vaulthcl.Blocks
	// problems are the reasons why possible configuration files were not read.
	problems []string
}

// settingsOf reads Vault's configuration from the files and environment variables of its container.
func (t *Target) settingsOf(ctx context.Context, spec corev1.PodSpec) settings {
	var s settings
	pod, err := t.readPod(ctx, spec)
	files, templates := configTexts(pod)
	if err != nil {
		s.problems = append(s.problems, bounded.Sentence(err))
	}
	for _, name := range slices.Sorted(maps.Keys(files)) {
		if err := s.read(name, files[name]); err != nil {
			s.problems = append(s.problems, err.Error())
		}
	}
	if len(s.Storage) == 0 {
		config := vaulthcl.Load(templates)
		s.templated = slices.Concat(config.Storage, config.HAStorage)
	}
	return s
}

// registers reports whether Vault labels its own pod.
func (s settings) registers() bool { return len(s.ServiceRegistration.OfType("kubernetes")) > 0 }

// lacksRegistration is the opposite of registers, except that it is false if the configuration was not read completely.
func (s settings) lacksRegistration() bool {
	return !s.registers() && len(s.Storage) > 0 && len(s.problems) == 0
}

// read adds the settings of an HCL or JSON file.
func (s *settings) read(file, text string) error {
	root, err := vaulthcl.Parse(vaulthcl.File{Name: file}, text)
	if err != nil {
		return fmt.Errorf("%s cannot be read: %s", file, bounded.Sentence(err))
	}
	for _, name := range []string{"listener", "storage", "backend", "ha_storage", "ha_backend", "seal"} {
		if _, scalar := root.Attributes[name]; scalar {
			return fmt.Errorf("%s cannot be read: %s is not a block", file, name)
		}
	}
	for _, name := range []string{"enable_response_header_hostname", "disable_standby_reads"} {
		if _, err := strconv.ParseBool(root.Attributes[name]); err != nil && root.Has(name) {
			return fmt.Errorf("%s cannot be read: %s is neither true nor false", file, name)
		}
	}
	s.Add(root)
	return nil
}

// kindOf returns the common kind of the stanzas, or "" if there are none or they differ.
func kindOf(all vaulthcl.Blocks) string {
	if len(all) == 0 || len(all.OfType(all[0].Type)) < len(all) {
		return ""
	}
	return all[0].Type
}

// DefaultMultiplier is the value that Raft uses if performance_multiplier is unset or 0.
const DefaultMultiplier = 5

// multiplier returns Raft's performance multiplier and its source, or an error that explains why it is unknown.
func (s settings) multiplier() (n int, how string, err error) {
	for _, one := range slices.Concat(s.Storage, s.HAStorage, s.templated).OfType(raftStorage) {
		own, specified := 0, fmt.Sprintf("performance_multiplier in %s", one.File.Name)
		if value, set := one.Attributes["performance_multiplier"]; set {
			own, err = strconv.Atoi(value)
			if err != nil || own < 0 {
				return 0, "", fmt.Errorf("%s has a performance_multiplier that is not a non-negative integer", one.File.Name)
			}
		}
		if own == 0 {
			own, specified = DefaultMultiplier, fmt.Sprintf("the default: %s sets no performance_multiplier", one.File.Name)
		}
		if n != 0 && n != own {
			return 0, "", fmt.Errorf("two files disagree on raft's performance_multiplier; one of them is %s", one.File.Name)
		}
		n, how = own, specified
	}
	if n == 0 {
		return 0, "", errors.New(s.lacks(`a storage "raft" stanza`))
	}
	return n, how, nil
}

// lacks returns the message for a setting that is in no readable file.
func (s settings) lacks(what string) string {
	text := "no readable Vault configuration file has " + what
	if len(s.problems) > 0 {
		text += " (" + strings.Join(s.problems, "; ") + ")"
	}
	return text
}

// ports returns the API ports of the TCP listeners, starting with those that other pods can reach.
func (s settings) ports() []declaredPort {
	var local, reachable []declaredPort
	for _, l := range vaulthcl.TCPListeners(s.Listeners) {
		one := declaredPort{port: portIn(l.Address), how: "the listener in " + l.File.Name}
		switch {
		case one.port == 0:
		case l.Loopback:
			local = append(local, one)
		default:
			if !net.ParseIP(l.Host).IsUnspecified() {
				one.host = l.Host
			}
			reachable = append(reachable, one)
		}
	}
	return append(reachable, local...)
}

// portIn returns the port at the end of an address, or 0 if it has no valid port.
func portIn(address string) int {
	_, port, _ := strings.CutLast(address, ":")
	n, err := strconv.ParseUint(strings.TrimRight(port, "/"), 10, 16)
	if err != nil {
		return 0
	}
	return int(n)
}
