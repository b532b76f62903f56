package supervisor

import (
	"fmt"
	"os"
	"regexp"
	"strconv"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/vaultproof/vaultproof/bootstrap/internal/control"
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
	// restoreTimeout undoes raiseTimeout.
	restoreTimeout = edit{regexp.MustCompile(`"\d+" # instead of `), ""}
)

var multiplierSetting = regexp.MustCompile(`(?m)^( *performance_multiplier *= *)("?(\d+)"?)`)

// raiseTimeout keeps the configured value in a comment, from which a restarted supervisor can restore it.
func raiseTimeout(multiplier int) edit {
	return edit{multiplierSetting, fmt.Sprintf(`$1"%d" # instead of $2`, multiplier+1)}
}

// multiplier returns Raft's heartbeat timeout in seconds.
func (c container) multiplier() int {
	const vaultDefault = 5
	match := multiplierSetting.FindStringSubmatch(c.read(configFile))
	if match == nil {
		return vaultDefault
	}
	seconds, _ := strconv.Atoi(match[3]) // Vault would not have started
	return seconds
}

// editing is held from reading the configuration until writing it.
var editing sync.Mutex

// reconfigure reloads Vault if the edits change its configuration.
func (c container) reconfigure(edits ...edit) error {
	editing.Lock()
	defer editing.Unlock()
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
