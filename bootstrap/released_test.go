package main

import (
	"errors"
	"flag"
	"strings"
	"testing"
)

// released are the flags that each release added, by subcommand.
var released = map[string]map[string]string{
	"587d857": {
		"": connection + `-pod-name=vault-0 -peers= -shares=5 -threshold=3 -listen=:8210 -tls-cert=/vault/tls/tls.crt -tls-key=/vault/tls/tls.key
		-provisioner-period=24h -handover-period=720h -provisioner-max-age=720h -stop-grace=20s -shed-after=5s -audit-files=stdout -policy-dir=
		-handover-done=/run/handover/done -storage-dir= -kube-token-file=token -fence=true -registrar-listen= -registrar-access=/run/registrar
		-registrar-pair=/tmp/registrar.pem -keep-root-token=false -log-level=INFO
		-snapshot-url= -snapshot-endpoint= -snapshot-every=1h -snapshot-keep=24`,
		"break-glass": connection + `-shares=5 -admin-token-file= -revoke=false`,
		"restore": connection + `-from=latest -snapshot-url= -snapshot-endpoint= -pod-name=vault-0 -peers= -storage-dir=/vault/data -kube-token-file=token
		-shares=5 -threshold=3 -timeout=30m`,
	},
	"9dbfe9e": {
		"":        `-snapshot-drill=0`,
		"restore": `-gone-pods= -discard=false -peer-wait=1m`,
		"restore-drill": connection + `-copy-to= -snapshot-url= -snapshot-endpoint= -snapshot-every=1h -snapshot-drill=24 -shares=5 -threshold=3
		-vault-program=/bin/vault -drill-dir=/drill -timeout=30m`,
	},
	"86b15dfc": {
		"":              `-kms-key= -token-listen=`,
		"break-glass":   `-kms-key= -keys-file=`,
		"restore":       `-kms-key=`,
		"restore-drill": `-kms-key=`,
	},
}

const connection = `-vault-addr=https://127.0.0.1:8200 -vault-ca=ca.crt -vault-server-name=localhost -custody-endpoint= -custody-project=p -custody-audience=
	-custody-ca= -custody-token-file=token -custody-prefix=vault -custody-region= `

// TestReleasedFlags appends -h to all flags. That yields ErrHelp only if every earlier flag is accepted.
func TestReleasedFlags(t *testing.T) {
	for release, subcommands := range released {
		for subcommand, flags := range subcommands {
			args := append(strings.Fields(subcommand+" "+flags), "-h")
			if err := dispatch(t.Context(), args); !errors.Is(err, flag.ErrHelp) {
				t.Errorf("bootstrap %s no longer accepts the flags of release %s: %v", subcommand, release, err)
			}
		}
	}
}

// TestReleasedEnvironment finds variables that the sidecar does not read any more.
func TestReleasedEnvironment(t *testing.T) {
	read := map[string]bool{}
	_, _ = parse(nil, func(name string) (string, bool) {
		read[name] = true
		return "", false
	})
	for release, subcommands := range released {
		for arg := range strings.FieldsSeq(subcommands[""]) {
			name, _, _ := strings.Cut(strings.TrimPrefix(arg, "-"), "=")
			if name = strings.ToUpper(strings.ReplaceAll(name, "-", "_")); !read[name] {
				t.Errorf("the sidecar does not read the environment variable %s, as it did in release %s", name, release)
			}
		}
	}
}
