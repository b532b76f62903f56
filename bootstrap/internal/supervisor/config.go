package supervisor

import (
	"os"
	"regexp"

	"golang.org/x/sys/unix"

	"github.com/vaultproof/vaultproof/bootstrap/control"
)

// edit is a change of Vault's configuration that a reload applies.
type edit struct {
	find        *regexp.Regexp
	replacement string
}

var (
	// closeConnections enables the header that makes Vault close each connection after a response.
	closeConnections = edit{regexp.MustCompile(`(?m)#(".*# draining)$`), "$1"}
	keepConnections  = edit{regexp.MustCompile(`(?m)^( *)(".*# draining)$`), "$1#$2"}
	// slowElections triples Raft's timeouts, so that a peer wins the next election.
	slowElections = edit{regexp.MustCompile(`(?m)^( *performance_multiplier *= *)"1"`), `$1"3"`}
)

// reconfigure reloads Vault if the edits change its configuration.
func (c container) reconfigure(edits ...edit) error {
	before, err := os.ReadFile(c.path(configFile))
	if err != nil {
		return err
	}
	after := before
	for _, e := range edits {
		after = e.find.ReplaceAll(after, []byte(e.replacement))
	}
	if string(after) == string(before) {
		return nil
	}
	err = control.Replace(c.path(configFile), after)
	if err != nil {
		return err
	}
	return c.signal(unix.SIGHUP)
}
