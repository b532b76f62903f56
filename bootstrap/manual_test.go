package main

import (
	"errors"
	"flag"
	"strings"
	"testing"
)

// The command lines are those in the manual of fa104aa0. -h yields ErrHelp only if every flag before it is accepted.
func TestCommandLinesOfTheManual(t *testing.T) {
	for _, line := range []string{
		"--policy-dir /policies",
		"break-glass --keys-file /dev/stdin --admin-token-file token --revoke",
		"recover-quorum --lost-pods vault-1,vault-2",
		"restore --from latest --gone-pods vault-1 --discard --timeout 4h",
	} {
		if err := dispatch(t.Context(), strings.Fields(line+" -h")); !errors.Is(err, flag.ErrHelp) {
			t.Errorf("bootstrap %s: %v", line, err)
		}
	}
}

// Users have these variables in their patches and in the manifests that they printed.
func TestStoredEnvironmentIsRead(t *testing.T) {
	read := map[string]bool{}
	_, _ = parse(nil, func(name string) (string, bool) {
		read[name] = true
		return "", false
	})
	for name := range strings.FieldsSeq(`AUDIT_FILES CUSTODY_AUDIENCE CUSTODY_CA CUSTODY_ENDPOINT CUSTODY_PREFIX
		CUSTODY_PROJECT CUSTODY_REGION CUSTODY_TOKEN_FILE FENCE HANDOVER_PERIOD KEEP_ROOT_TOKEN KMS_KEY
		KUBE_TOKEN_FILE LISTEN LOG_LEVEL MOVE_LEADER PEERS POD_NAME POLICY_DIR PROVISIONER_MAX_AGE PROVISIONER_PERIOD
		REGISTRAR_ACCESS REGISTRAR_LISTEN REGISTRAR_PAIR SHARES SHED_AFTER SNAPSHOT_DRILL SNAPSHOT_ENDPOINT SNAPSHOT_EVERY
		SNAPSHOT_KEEP SNAPSHOT_URL STOP_GRACE STORAGE_DIR THRESHOLD TLS_CERT TLS_KEY TOKEN_LISTEN VAULT_ADDR VAULT_CA
		VAULT_SERVER_NAME`) {
		if !read[name] {
			t.Errorf("the sidecar does not read the environment variable %s", name)
		}
	}
}
