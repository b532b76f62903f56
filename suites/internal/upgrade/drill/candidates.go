package drill

import (
	"cmp"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/vaultproof/vaultproof/bootstrap/snapshot/snapshotfile"
)

// smallestSnapshot is a lower bound for the size of a snapshot in any form, in bytes. An empty Vault's has about 15 KiB.
const smallestSnapshot = 4 << 10

var (
	// companions are the extensions of the files that a backup job writes next to a snapshot.
	companions = strings.Fields(".sha1 .sha256 .sha256sum .sha512 .md5 .sig .asc .json .txt .log .tmp .part .partial")
	digits     = regexp.MustCompile(`\d+`)
)

// candidates collects the objects under a prefix that may be the newest backup.
type candidates struct {
	prefix string
	// rank is the highest that an object has had.
	rank int
	// newest has one object of each series, whose names differ only in their digits. The older ones are omitted, because
	// they would hide that the last run of their job has failed.
	newest map[string]object
}

func (c *candidates) add(o object) {
	rank := c.rankOf(o)
	if rank == 0 || rank < c.rank {
		return
	}
	if rank > c.rank {
		c.rank, c.newest = rank, map[string]object{}
	}
	series := digits.ReplaceAllString(o.name, "0")
	if other, found := c.newest[series]; !found || newestFirst(o, other) < 0 {
		c.newest[series] = o
	}
}

// rankOf prefers the object that the prefix names, and then those in the folder that it names. It returns 0 for an
// object that is never used.
func (c *candidates) rankOf(o object) int {
	switch {
	case strings.HasSuffix(o.name, "/"):
		return 0
	case o.name == c.prefix:
		return 3
	case path.Ext(c.prefix) == ".snap":
		return 0
	case slices.Contains(companions, path.Ext(o.name)) && (o.size < smallestSnapshot || path.Ext(o.name) != ".asc"):
		return 0 // a large .asc is no signature, but an encrypted file
	case strings.HasPrefix(o.name, c.prefix+"/"):
		return 2
	}
	return 1
}

func newestFirst(a, b object) int {
	return cmp.Or(b.created.Compare(a.created), cmp.Compare(b.name, a.name))
}

// choose returns the newest snapshot, and the newer candidates. Without a snapshot, it returns the newest object that is
// large enough to contain one, or else the newest.
func (c *candidates) choose() (backup object, newer []object) {
	all := slices.SortedFunc(maps.Values(c.newest), newestFirst)
	at := slices.IndexFunc(all, object.isSnapshot)
	if at < 0 {
		at = max(0, slices.IndexFunc(all, func(o object) bool { return o.size >= smallestSnapshot }))
	}
	return all[at], all[:at]
}

// isSnapshot reports whether the name or the start of an object is that of a snapshot, which may be damaged or encrypted.
func (o object) isSnapshot() bool {
	if path.Ext(o.name) == ".snap" || strings.Contains(path.Base(o.name), ".snap") && o.size >= smallestSnapshot {
		return true
	}
	content, err := o.open()
	if err != nil {
		return false
	}
	defer content.Close()
	_, err = snapshotfile.TakenAt(content)
	return err == nil
}
