package drill

import (
	"bytes"
	"cmp"
	"io"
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
	// variable matches the part of a name that changes with each run: from the first word with a digit, or the last word.
	variable = regexp.MustCompile(`[[:alpha:]]*\d.*|[^[:alnum:]][[:alpha:]]*$`)
)

// candidates collects the objects under a prefix that may be the newest backup.
type candidates struct {
	prefix string
	// rank is the highest that an object has had.
	rank int
	// newest has one object of each series. The older ones would hide that the last run of their job has failed.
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
	series := seriesOf(o.name)
	if other, found := c.newest[series]; !found || newestFirst(o, other) < 0 {
		c.newest[series] = o
	}
}

// seriesOf returns what the names of one job's backups have in common.
func seriesOf(name string) string {
	extension := path.Ext(name)
	stem := strings.TrimLeft(strings.TrimSuffix(path.Base(name), extension), "_")
	if strings.ContainsAny(extension, "0123456789") {
		extension = ""
	}
	return variable.ReplaceAllString(stem, "") + extension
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
// An object that cannot be downloaded counts as one, so that the drill reports that error and does not use an older one.
func (o object) isSnapshot() bool {
	if path.Ext(o.name) == ".snap" || strings.Contains(path.Base(o.name), ".snap") && o.size >= smallestSnapshot {
		return true
	}
	content, err := o.open()
	if err != nil {
		return true
	}
	defer content.Close()
	start, err := io.ReadAll(io.LimitReader(content, smallestSnapshot))
	if err != nil {
		return true
	}
	_, err = snapshotfile.TakenAt(io.MultiReader(bytes.NewReader(start), content))
	return err == nil
}
