package target

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/hashicorp/hcl"
	"github.com/hashicorp/hcl/hcl/ast"
	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/bounded"
	"github.com/vaultproof/vaultproof/pkg/vaulthcl"
)

// stanza is a block of Vault's configuration, such as storage "raft".
type stanza struct {
	kind   string // raft
	values map[string]any
	file   string // the file that contains it
}

// settings holds the parts of Vault's configuration that describe a target.
type settings struct {
	files                         []string // the files that were read
	listeners, storage, haStorage []stanza
	seals                         []stanza
	// templated is the storage in the templates of init containers, if no file has any. It only decides budgets.
	templated []stanza
	// headers is whether responses include the host name, and standbyReads whether OpenBao standbys serve reads
	// locally. Each is nil if no file sets it.
	headers, standbyReads *bool
	// problems are the reasons why possible configuration files were not read.
	problems []string
}

// settingsOf reads Vault's configuration from the files and environment variables of its container.
func (t *Target) settingsOf(ctx context.Context, spec corev1.PodSpec) settings {
	var s settings
	files, err := t.configFilesOf(ctx, spec)
	if err != nil {
		s.problems = append(s.problems, bounded.Sentence(err))
	}
	for _, name := range slices.Sorted(maps.Keys(files)) {
		if !isConfiguration(name) {
			continue
		}
		if err := s.read(name, files[name]); err != nil {
			s.problems = append(s.problems, err.Error())
		}
	}
	if len(s.storage) == 0 {
		s.templated = t.templatedStorage(ctx, spec)
	}
	return s
}

// templatedStorage returns the storage blocks in the templates that can be read. Without them, a trait is unknown.
func (t *Target) templatedStorage(ctx context.Context, spec corev1.PodSpec) []stanza {
	var s settings
	templates, _ := t.configTemplates(ctx, spec)
	for _, name := range slices.Sorted(maps.Keys(templates)) {
		_ = s.read(strings.TrimSuffix(name, ".hcl"), templates[name])
	}
	return slices.Concat(s.storage, s.haStorage)
}

// isConfiguration reports whether Vault reads a file with this name from a -config directory.
func isConfiguration(name string) bool {
	return slices.Contains([]string{".hcl", ".json"}, path.Ext(name))
}

// read adds the settings of an HCL or JSON file.
func (s *settings) read(file, text string) error {
	if err := vaulthcl.Read(text, func(list *ast.ObjectList) error { return s.readList(file, list) }); err != nil {
		return fmt.Errorf("%s cannot be read: %s", file, bounded.Sentence(err))
	}
	return nil
}

func (s *settings) readList(file string, list *ast.ObjectList) (err error) {
	var found settings
	for into, names := range map[*[]stanza][]string{
		&found.listeners: {"listener"}, &found.storage: {"storage", "backend"}, &found.haStorage: {"ha_storage", "ha_backend"},
		&found.seals: {"seal"},
	} {
		for _, name := range names {
			if *into, err = stanzas(*into, list.Filter(name), file); err != nil {
				return err
			}
		}
	}
	if found.headers, err = choice(list, "enable_response_header_hostname"); err != nil {
		return err
	}
	disabled, err := choice(list, "disable_standby_reads")
	if err != nil {
		return err
	}
	if disabled != nil {
		reads := !*disabled
		found.standbyReads = &reads
	}
	s.add(file, found)
	return nil
}

// add merges the settings of another file. As in Vault, the later file takes precedence.
func (s *settings) add(file string, more settings) {
	s.files = append(s.files, file)
	s.listeners = append(s.listeners, more.listeners...)
	s.storage = append(s.storage, more.storage...)
	s.haStorage = append(s.haStorage, more.haStorage...)
	s.seals = append(s.seals, more.seals...)
	if more.headers != nil {
		s.headers = more.headers
	}
	if more.standbyReads != nil {
		s.standbyReads = more.standbyReads
	}
}

// stanzas appends the blocks of list, whose first key is their kind.
func stanzas(all []stanza, list *ast.ObjectList, file string) ([]stanza, error) {
	for _, item := range list.Items {
		one := stanza{file: file, values: map[string]any{}}
		if len(item.Keys) > 0 {
			kind, _ := item.Keys[0].Token.Value().(string)
			one.kind = strings.ToLower(kind)
		}
		if err := hcl.DecodeObject(&one.values, item.Val); err != nil {
			return nil, fmt.Errorf("a block is invalid: %w", err)
		}
		all = append(all, one)
	}
	return all, nil
}

// choice returns the value of a boolean setting, or nil if it is not set.
func choice(list *ast.ObjectList, name string) (*bool, error) {
	items := list.Filter(name).Items
	if len(items) == 0 {
		return nil, nil
	}
	var value any
	if err := hcl.DecodeObject(&value, items[len(items)-1].Val); err != nil {
		return nil, fmt.Errorf("%s is invalid: %w", name, err)
	}
	on, err := strconv.ParseBool(fmt.Sprint(value))
	if err != nil {
		return nil, fmt.Errorf("%s is neither true nor false", name)
	}
	return &on, nil
}

// kindOf returns the common kind of the stanzas, or "" if there are none or they differ.
func kindOf(all []stanza) string {
	if len(all) == 0 || slices.ContainsFunc(all, func(s stanza) bool { return s.kind != all[0].kind }) {
		return ""
	}
	return all[0].kind
}

// defaultMultiplier is the value that Raft uses if performance_multiplier is unset or 0.
const defaultMultiplier = 5

// multiplier returns Raft's performance multiplier and its source, or an error that explains why it is unknown.
func (s settings) multiplier() (n int, how string, err error) {
	for _, one := range slices.Concat(s.storage, s.haStorage, s.templated) {
		if one.kind != raftStorage {
			continue
		}
		own, specified := 0, fmt.Sprintf("performance_multiplier in %s", one.file)
		if value, set := one.values["performance_multiplier"]; set {
			if own, err = strconv.Atoi(fmt.Sprint(value)); err != nil || own < 0 {
				return 0, "", fmt.Errorf("%s has a performance_multiplier that is not a non-negative integer", one.file)
			}
		}
		if own == 0 {
			own, specified = defaultMultiplier, fmt.Sprintf("the default: %s sets no performance_multiplier", one.file)
		}
		if n != 0 && n != own {
			return 0, "", fmt.Errorf("two files disagree on raft's performance_multiplier; one of them is %s", one.file)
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
	var near, far []declaredPort
	for _, l := range s.listeners {
		if l.kind != "tcp" {
			continue
		}
		address := "127.0.0.1:8200" // Vault's default
		if value, set := l.values["address"]; set {
			address = fmt.Sprint(value)
		}
		one := declaredPort{port: portIn(address), how: "the listener in " + l.file}
		if one.port == 0 {
			continue
		}
		host := strings.Trim(address[:strings.LastIndexByte(address, ':')], "[]")
		switch ip := net.ParseIP(host); {
		case host == "localhost", ip.IsLoopback():
			near = append(near, one)
			continue
		case host != "" && !ip.IsUnspecified():
			one.host = host
		}
		far = append(far, one)
	}
	return append(far, near...)
}

// portIn returns the port at the end of an address, or 0 if there is none.
func portIn(address string) int {
	at := strings.LastIndexByte(address, ':')
	n, err := strconv.ParseUint(strings.TrimRight(address[at+1:], "/"), 10, 16)
	if at < 0 || err != nil {
		return 0
	}
	return int(n)
}
