package nextstart

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/hashicorp/hcl/hcl/ast"

	"github.com/vaultproof/vaultproof/pkg/vaulthcl"
)

// block has the plain settings of a block by name.
type block map[string]string

func (b block) enabled(name string) bool {
	on, _ := strconv.ParseBool(b[name])
	return on
}

// stanza is a top-level block, such as storage "raft".
type stanza struct {
	block
	name   string // storage
	kind   string // raft
	file   File
	nested []block // such as retry_join
}

// stanzas are the parts of a configuration that are checked in place.
type stanzas struct {
	listeners, storage []stanza
	seals              []stanza // without the disabled ones
	// declaredSeals are all seals, including the disabled ones.
	declaredSeals []stanza
	// others are the remaining stanzas. The top-level settings of a file are one without a name.
	others []stanza
	// repeated are the stanzas that a file has more than once, although Vault permits only one.
	repeated []stanza
	// incomplete explains why there may be more; nil if there are not.
	incomplete error
}

func (c Config) stanzas() stanzas {
	all := stanzas{incomplete: c.Incomplete}
	for _, f := range c.Files {
		if err := vaulthcl.Read(string(f.Data), func(root *ast.ObjectList) error { all.add(f, root); return nil }); err != nil {
			all.incomplete = fmt.Errorf("%s is not valid HCL or JSON", f.Name())
		}
	}
	return all
}

// nameIn returns the name under which Vault reads a stanza from a file: the legacy name only if the current one is absent.
func nameIn(root *ast.ObjectList, current, legacy string) string {
	if len(root.Filter(current).Items) > 0 {
		return current
	}
	return legacy
}

func (all *stanzas) add(f File, root *ast.ObjectList) {
	storage := nameIn(root, "storage", "backend")
	for _, name := range []string{storage, nameIn(root, "ha_storage", "ha_backend"), "service_registration"} {
		if len(root.Filter(name).Items) > 1 {
			all.repeated = append(all.repeated, stanza{kind: name, file: f})
		}
	}
	all.others = append(all.others, stanza{block: settingsOf(root), file: f})
	for _, item := range root.Items {
		blocks := blocksIn(item.Val)
		if len(item.Keys) == 0 || len(blocks) == 0 {
			continue
		}
		one := stanza{block: blocks[0], name: keyName(item.Keys[0]), file: f, nested: blocks[1:]}
		if len(item.Keys) == 1 {
			all.others = append(all.others, one)
			continue
		}
		switch one.kind = keyName(item.Keys[1]); one.name {
		case "listener":
			all.listeners = append(all.listeners, one)
		case storage:
			all.storage = append(all.storage, one)
		case "seal", "hsm", "kms":
			all.declaredSeals = append(all.declaredSeals, one)
			if !one.enabled("disabled") {
				all.seals = append(all.seals, one)
			}
		default:
			all.others = append(all.others, one)
		}
	}
}

// top returns the value of a top-level setting, and the file that sets it.
func (all stanzas) top(name string) (string, File) {
	for _, one := range slices.Backward(all.others) {
		if value, has := one.block[name]; has && one.name == "" {
			return value, one.file
		}
	}
	return "", File{}
}

// has reports whether there is a stanza with this name, other than a listener, a storage or a seal.
func (all stanzas) has(name string) bool {
	return slices.ContainsFunc(all.others, func(one stanza) bool { return one.name == name })
}

// onlyStorage returns the storage stanza that Vault uses. It returns false if no stanza or more than one may apply.
func (all stanzas) onlyStorage() (stanza, bool) {
	if candidates := all.effectiveStorage(); len(candidates) == 1 {
		return candidates[0], true
	}
	return stanza{}, false
}

func settingsOf(list *ast.ObjectList) block {
	settings := block{}
	for _, item := range list.Items {
		if value, is := item.Val.(*ast.LiteralType); is && len(item.Keys) > 0 {
			settings[keyName(item.Keys[0])] = fmt.Sprint(value.Token.Value())
		}
	}
	return settings
}

func keyName(key *ast.ObjectKey) string { return strings.ToLower(fmt.Sprint(key.Token.Value())) }

// blocksIn returns a block, followed by the blocks within it.
func blocksIn(node ast.Node) []block {
	var all []block
	ast.Walk(node, func(node ast.Node) (ast.Node, bool) {
		if object, is := node.(*ast.ObjectType); is {
			all = append(all, settingsOf(object.List))
		}
		return node, true
	})
	return all
}

// effectiveStorage returns the storage stanzas that Vault may use. The last --config flag with a storage overrides the
// others. If that flag names a directory, Vault loads the files unsorted, so any of them may be the last.
func (all stanzas) effectiveStorage() []stanza {
	return slices.DeleteFunc(slices.Clone(all.storage), func(one stanza) bool {
		return one.file.order < all.storage[len(all.storage)-1].file.order
	})
}

// ofKind returns the last stanza of a kind.
func ofKind(all []stanza, kind string) (stanza, bool) {
	for _, one := range slices.Backward(all) {
		if one.kind == kind {
			return one, true
		}
	}
	return stanza{}, false
}

// placeholder matches what start scripts and template engines replace, such as HOSTNAME in HashiCorp's chart.
var placeholder = regexp.MustCompile(`[$<{%@]|__|[A-Z][A-Z_]{3,}`)

// literal reports whether Vault gets a value as it is written.
func literal(value string) bool { return !placeholder.MatchString(value) }
