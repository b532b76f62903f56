package vaulthcl

import (
	"cmp"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
)

// Config is the configuration of a Vault server, merged from its files. It does not reflect environment variables.
type Config struct {
	// Files has the top level of each file, and Stanzas has all their blocks, including those that Vault ignores.
	Files, Stanzas Blocks
	// These are the stanzas that Vault reads, under their current or legacy names.
	Listeners, Storage, HAStorage, ServiceRegistration Blocks
	// Seals are the enabled seals. DeclaredSeals includes the disabled ones.
	Seals, DeclaredSeals Blocks
	// Repeated are the stanzas that a file has more than once, although Vault permits only one.
	Repeated Blocks
}

// Load merges texts in the order of their names. It skips those that do not parse, such as certificates and scripts.
func Load(texts map[string]string) Config {
	var c Config
	for _, name := range slices.Sorted(maps.Keys(texts)) {
		if root, err := Parse(File{Name: name}, texts[name]); err == nil {
			c.Add(root)
		}
	}
	return c
}

// Add merges the result of [Parse]. As in Vault, a later file takes precedence.
func (c *Config) Add(root Block) {
	c.Files, c.Stanzas = append(c.Files, root), append(c.Stanzas, root.Blocks...)
	c.Listeners = append(c.Listeners, root.Blocks.Named("listener").Where(hasType)...)
	c.addUnique(&c.Storage, root, "storage", "backend")
	c.addUnique(&c.HAStorage, root, "ha_storage", "ha_backend")
	c.addUnique(&c.ServiceRegistration, root, "service_registration")
	seals := root.Blocks.Named("seal", "hsm", "kms").Where(hasType)
	c.DeclaredSeals = append(c.DeclaredSeals, seals...)
	c.Seals = append(c.Seals, seals.Where(func(seal Block) bool { return !seal.Enabled("disabled") })...)
}

// addUnique adds a stanza that Vault permits once per file. Vault reads a legacy name only if the current one is absent.
func (c *Config) addUnique(to *Blocks, root Block, names ...string) {
	found := root.Blocks.Named(names[max(0, slices.IndexFunc(names, root.Has))])
	if len(found) > 1 {
		c.Repeated = append(c.Repeated, found[1])
	}
	*to = append(*to, found.Where(hasType)...)
}

func hasType(b Block) bool { return b.Type != "" }

// Setting returns a top-level setting, such as api_addr or cluster_addr, and the last file that sets it.
func (c Config) Setting(name string) (string, File) {
	root, _ := c.Files.Where(func(root Block) bool { return root.Has(name) }).Last()
	return root.Attributes[name], root.File
}

// Enabled reports whether the result of Setting is true.
func (c Config) Enabled(name string) bool {
	value, _ := c.Setting(name)
	return Attributes{name: value}.Enabled(name)
}

// Has reports whether any file has a top-level setting or stanza with this name.
func (c Config) Has(name string) bool {
	return slices.ContainsFunc(c.Files, func(root Block) bool { return root.Has(name) })
}

// EffectiveStorage returns the storage stanzas that Vault may use. The last --config flag with a storage overrides the
// others. If that flag names a directory, Vault loads the files unsorted, so any of them may be the last.
func (c Config) EffectiveStorage() Blocks {
	last, _ := c.Storage.Last()
	return c.Storage.Where(func(b Block) bool { return b.File.Order >= last.File.Order })
}

// OnlyStorage returns the storage stanza that Vault uses. It returns false if no stanza or more than one may apply.
func (c Config) OnlyStorage() (Block, bool) {
	if candidates := c.EffectiveStorage(); len(candidates) == 1 {
		return candidates[0], true
	}
	return Block{}, false
}

// RetryJoin is a retry_join block of Raft storage.
type RetryJoin struct {
	Block
	LeaderAddress, ServerName, AutoJoin string
}

// RetryJoins returns the retry_join blocks of storage stanzas.
func RetryJoins(storage ...Block) (joins []RetryJoin) {
	for _, stanza := range storage {
		for _, b := range stanza.Blocks.Named("retry_join") {
			joins = append(joins, RetryJoin{b, b.Attributes["leader_api_addr"], b.Attributes["leader_tls_servername"], b.Attributes["auto_join"]})
		}
	}
	return joins
}

// Listener is a TCP listener with Vault's defaults applied.
type Listener struct {
	Block
	Address, Host string
	// A port is 0 if the configured value is not a number, such as a placeholder.
	Port, ClusterPort   int
	Loopback, Plaintext bool
}

// TCPListeners interprets the listener stanzas of type tcp.
func TCPListeners(stanzas Blocks) (listeners []Listener) {
	for _, b := range stanzas.OfType("tcp") {
		l := Listener{Block: b, Address: cmp.Or(b.Attributes["address"], "127.0.0.1:8200"), Plaintext: b.Enabled("tls_disable")}
		l.Host, l.Port = SplitAddress(l.Address)
		l.Loopback = IsLoopback(l.Host)
		if address := b.Attributes["cluster_address"]; address != "" {
			_, l.ClusterPort = SplitAddress(address)
		} else if l.Port != 0 {
			l.ClusterPort = l.Port + 1
		}
		listeners = append(listeners, l)
	}
	return listeners
}

// SplitAddress splits host:port. It accepts any host, such as a placeholder. The port is 0 if it is not a number.
func SplitAddress(address string) (host string, port int) {
	i := strings.LastIndexByte(address, ':')
	port, _ = strconv.Atoi(address[i+1:])
	return strings.Trim(address[:max(i, 0)], "[]"), port
}

// IsLoopback reports whether a host is reachable only from within the pod.
func IsLoopback(host string) bool { return host == "localhost" || net.ParseIP(host).IsLoopback() }
