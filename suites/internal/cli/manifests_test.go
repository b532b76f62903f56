package cli

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const teamVault = `apiVersion: v1
kind: ConfigMap
metadata: {name: config}
data:
  vault.hcl: |
    listener "tcp" { tls_disable = true }
    storage "file" { path = "/vault/data" }
    seal "awskms" { kms_key_id = "alias/production" }
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: vault}
spec:
  selector: {matchLabels: {app: vault}}
  volumeClaimTemplates: [{metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}]
  template:
    metadata: {labels: {app: vault}}
    spec:
      hostNetwork: false
      containers:
        - name: vault
          image: hashicorp/vault:1.21.4
          command: [vault, server, -config=/vault/config/vault.hcl]
          volumeMounts: [{name: config, mountPath: /vault/config}, {name: data, mountPath: /vault/data}]
      volumes: [{name: config, configMap: {name: config}}]
`

func TestManifestsRefuseAUserCluster(t *testing.T) {
	kubeconfig, requests := mockCluster(t)
	t.Setenv("KUBECONFIG", kubeconfig)
	for _, command := range []string{"certify", "certify --dry-run", "gate --rollout --base missing.yaml"} {
		for _, selection := range [][]string{{"--kubeconfig", kubeconfig}, {"--context", "staging"}} {
			_, _, err := execute(t, append(append(strings.Fields(command), "--manifests", "missing.yaml"), selection...)...)
			if ExitCode(err) != exitUsage || !strings.Contains(err.Error(), "never on yours") || requests.Load() > 0 {
				t.Errorf("%s %s: %v after %d requests", command, selection[0], err, requests.Load())
			}
		}
	}
}

func TestManifestsAreRefusedBeforeAClusterIsCreated(t *testing.T) {
	isolate(t)
	t.Chdir(t.TempDir())
	for name, text := range map[string]string{
		"vault.yaml": teamVault,
		"empty.yaml": "",
		"host.yaml":  strings.Replace(teamVault, "hostNetwork: false", "hostNetwork: true", 1),
		"bao.yaml":   strings.Replace(teamVault, "hashicorp/vault:1.21.4", "quay.io/openbao/openbao:2.4.4", 1),
	} {
		writeFile(t, ".", name, text)
	}
	for args, want := range map[string]string{
		"certify --manifests=":                                              "--manifests is empty",
		"certify --manifests empty.yaml":                                    "empty.yaml",
		"certify --manifests host.yaml":                                     "--allow-privileged",
		"certify --manifests bao.yaml":                                      "docker pull quay.io/openbao/openbao:2.4.4",
		"certify --manifests vault.yaml -n Team":                            "lowercase",
		"certify --manifests vault.yaml --token-from-env":                   "--token-from-env cannot be used with --manifests",
		"certify --manifests vault.yaml --profile nope":                     "nope",
		"certify --keep-sandbox":                                            "--keep-sandbox requires --manifests",
		"gate --rollout --manifests vault.yaml":                             "requires --base",
		"gate --rollout --base vault.yaml --to 2.0.1":                       "--base requires --manifests",
		"gate --rollout --manifests - --base -":                             "only one of",
		"gate --rollout --manifests vault.yaml --to 2.0.1":                  "--to cannot be used with --manifests",
		"gate --rollout --manifests vault.yaml --base vault.yaml --certify": "run the gate once for each",
		"gate --rollout --to 2.0.1":                                         "--rollout requires --manifests",
	} {
		if out, _, err := execute(t, strings.Fields(args)...); ExitCode(err) != exitUsage || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v with exit code %d, want %q\n%s", args, err, ExitCode(err), want, out)
		}
	}
	requireNoState(t)
}

func TestManifestsDryRunListsTheSubstitutions(t *testing.T) {
	isolate(t)
	path := writeFile(t, t.TempDir(), "vault.yaml", teamVault)
	out, _, err := execute(t, "certify", "--manifests", path, "--dry-run", "--vault-version", "2.0.1")
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"namespace vault-sandbox", "awskms", "hashicorp/vault:2.0.1", "container restarts", "Not proven"} {
		if !strings.Contains(out, want) {
			t.Errorf("no %q in:\n%s", want, out)
		}
	}
	requireNoState(t)
}

func TestSealChangeFailsWithoutACluster(t *testing.T) {
	isolate(t)
	dir := t.TempDir()
	junit := filepath.Join(dir, "junit.xml")
	out, _, err := execute(t, "gate", "--rollout", "--artifacts", dir, "--junit", junit, "--base", writeFile(t, dir, "old.yaml", teamVault),
		"--manifests", writeFile(t, dir, "new.yaml", strings.Replace(teamVault, `seal "awskms"`, `seal "gcpckms"`, 1)))
	if ExitCode(err) != exitFailed || !strings.Contains(out, ": NO\n") || !strings.Contains(out, "gcpckms") {
		t.Errorf("got %v:\n%s", err, out)
	}
	if written, err := os.ReadFile(junit); err != nil || !strings.Contains(string(written), "<failure") {
		t.Errorf("JUnit: %v:\n%s", err, written)
	}
	requireNoState(t)
}

func TestARolloutRefusesPrivilegedManifestsBeforeAClusterIsCreated(t *testing.T) {
	isolate(t)
	dir := t.TempDir()
	host := writeFile(t, dir, "host.yaml", strings.Replace(teamVault, "hostNetwork: false", "hostNetwork: true", 1))
	out, _, err := execute(t, "gate", "--rollout", "--artifacts", dir, "--manifests", host, "--base", host)
	if ExitCode(err) != exitInconclusive || !strings.Contains(out, "--allow-privileged") {
		t.Errorf("got %v:\n%s", err, out)
	}
	requireNoState(t)
}

func requireNoState(t *testing.T) {
	t.Helper()
	err := filepath.WalkDir(os.Getenv("XDG_CACHE_HOME"), func(path string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			t.Errorf("the command wrote %s", path)
		}
		return err
	})
	if err != nil {
		t.Error(err)
	}
}
