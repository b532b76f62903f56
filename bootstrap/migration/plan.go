package migration

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/barrier"
	"github.com/vaultproof/vaultproof/bootstrap/internal/seal"
	"github.com/vaultproof/vaultproof/bootstrap/snapshot"
	"github.com/vaultproof/vaultproof/pkg/vault/vaultclient"
)

// Plan is a source and the operator's decisions. They affect only the new stack.
type Plan struct {
	*Source
	// Token authorizes the generation of a root token, as Vault 2.0 and later require.
	Token                                []byte
	RevokeRootTokens, RemoveAuditDevices bool
}

// portable reports whether an audit device is safe on the stack. There, Vault cannot write to other paths or reach a
// socket, nothing would rotate a file on its volume, and a raw log would contain the new keys.
func portable(m barrier.Mount) bool {
	path := strings.ToLower(m.Options["file_path"])
	return m.Type == "file" && (path == "stdout" || path == "discard") && !vaultclient.LogsRaw(m.Options)
}

// Describe lists what the source has, and what will happen to it.
func (p Plan) Describe() string {
	var text strings.Builder
	fmt.Fprintf(&text, "The snapshot is from Vault %s, and the keys unseal it.\n", p.Version)
	for _, t := range p.rootTokens {
		fate := "stays valid without --revoke-root-tokens"
		if p.RevokeRootTokens {
			fate = "will be revoked"
		}
		fmt.Fprintf(&text, "- root token %q (accessor %s, created %s) %s\n",
			t.Name, t.Accessor, time.Unix(t.Created, 0).UTC().Format(time.DateOnly), fate)
	}
	for _, m := range p.auditDevices {
		fate := "is kept"
		if p.RemoveAuditDevices {
			fate = "will be removed"
		} else if !portable(m) {
			fate = "requires --remove-audit-devices"
		}
		fmt.Fprintf(&text, "- audit device %q (%s %q) %s\n", m.Path, m.Type, m.Options["file_path"]+m.Options["address"], fate)
	}
	for _, m := range p.authMethods {
		if m.Type == "kubernetes" {
			fmt.Fprintf(&text, "- auth method %q must be configured with its cluster's address and CA, "+
				"because Vault has no service account token on the stack\n", m.Path)
		}
	}
	return text.String()
}

// Check returns an error if the migration would fail.
func (p Plan) Check() error {
	var errs []error
	for _, m := range p.auditDevices {
		if !portable(m) && !p.RemoveAuditDevices {
			errs = append(errs, errors.New("the stack can keep only audit devices that write to stdout without log_raw, "+
				"because others could block Vault or log its keys: pass --remove-audit-devices; the stack enables its own"))
			break
		}
	}
	if p.Version.Major() >= 2 && len(p.Token) == 0 {
		errs = append(errs, fmt.Errorf("Vault %s generates a root token only for another token: pass one in --admin-token-file "+
			"that can update sys/generate-root/*, and is older than the snapshot", p.Version))
	}
	return errors.Join(errs...)
}

// Request precedes the snapshot on the standard input of restore.Migrate, as a line of JSON.
type Request struct {
	Keys  seal.Keys `json:"keys"`
	Token []byte    `json:"token"`
	// Revoke holds the root tokens to revoke.
	Revoke []string `json:"revoke"`
}

// Send writes the Request and the snapshot.
func (p Plan) Send(w io.Writer) error {
	request := Request{Keys: p.keys, Token: p.Token}
	if p.RevokeRootTokens {
		for _, t := range p.rootTokens {
			request.Revoke = append(request.Revoke, t.ID)
		}
	}
	if err := json.NewEncoder(w).Encode(request); err != nil {
		return err
	}
	// The lock names the source's active node. Until the new Vault has won its election, it would connect to that node,
	// learn that it is not a member of that cluster, and shut down permanently.
	without := []string{leaderLock}
	if p.RemoveAuditDevices {
		without = append(without, snapshot.AuditTables...)
	}
	return snapshot.CopyWithout(w, p.archive, without...)
}

// Receive reads the Request, and leaves the snapshot in r.
func Receive(r *bufio.Reader) (request Request, err error) {
	line, err := r.ReadBytes('\n')
	defer clear(line)
	if err != nil || json.Unmarshal(line, &request) != nil {
		return request, errors.New("the standard input has no request: run `vaultproof migrate` instead of this command")
	}
	return request, nil
}
