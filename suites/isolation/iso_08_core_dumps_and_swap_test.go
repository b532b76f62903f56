package isolation

import (
	"os/exec"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/target"
)

const kernelOutput = `== limits
Limit                     Soft Limit           Hard Limit           Units
Max cpu time              unlimited            unlimited            seconds
Max core file size        0                    0                    bytes
Max open files            1048576              1048576              files
== status
Name:	vault
VmLck:	       0 kB
VmSwap:	       0 kB
== meminfo
MemTotal:        8000000 kB
SwapTotal:             0 kB
== swap.max
max
== core_pattern
core
`

func memoryWith(t *testing.T, replace ...string) memory {
	t.Helper()
	text := kernelOutput
	for i := 0; i+1 < len(replace); i += 2 {
		if !strings.Contains(text, replace[i]) {
			t.Fatalf("there is no %q to replace", replace[i])
		}
		text = strings.Replace(text, replace[i], replace[i+1], 1)
	}
	m, err := parseMemory(text)
	if err != nil {
		t.Fatal(err)
	}
	return m
}

func TestMemoryStaysOffDisk(t *testing.T) {
	yes, no := true, false
	disabled, locking := mlock{disabled: &yes}, mlock{disabled: &no}
	const coreLine, swapLine = "Max core file size        0                    0 ", "SwapTotal:             0 kB"
	for name, c := range map[string]struct {
		memory memory
		choice mlock
		want   []string
	}{
		"right":              {memoryWith(t), disabled, nil},
		"mlock unknown":      {memoryWith(t), mlock{}, nil},
		"locked":             {memoryWith(t, "VmLck:	       0 kB", "VmLck:	  300000 kB"), locking, nil},
		"closed to swap":     {memoryWith(t, swapLine, "SwapTotal: 2000000 kB", "== swap.max\nmax", "== swap.max\n0"), disabled, nil},
		"core dumps":         {memoryWith(t, coreLine, "Max core file size  unlimited unlimited "), disabled, []string{"Vault in pod vault-0", "core dumps is unlimited (hard limit unlimited)", "want 0", "ulimit -c 0"}},
		"dumps thrown away":  {memoryWith(t, coreLine, "Max core file size  unlimited unlimited ", "core_pattern\ncore", "core_pattern\n|/bin/false"), disabled, nil},
		"dumps collected":    {memoryWith(t, coreLine, "Max core file size  unlimited unlimited ", "core_pattern\ncore", "core_pattern\n|/usr/lib/systemd/systemd-coredump %P"), disabled, []string{"core dumps is unlimited"}},
		"core dumps later":   {memoryWith(t, coreLine, "Max core file size  0 unlimited "), disabled, []string{"core dumps is 0 (hard limit unlimited)"}},
		"swap":               {memoryWith(t, swapLine, "SwapTotal: 2000000 kB"), disabled, []string{"2000000 kB of swap", "memory.swap.max is max"}},
		"swap, no cgroup v2": {memoryWith(t, swapLine, "SwapTotal: 2000000 kB", "== swap.max\nmax\n", "== swap.max\n"), disabled, []string{"memory.swap.max is unknown"}},
		"swapped out":        {memoryWith(t, "VmSwap:	       0 kB", "VmSwap:	    1200 kB"), disabled, []string{"1200 kB of Vault's memory is swapped out"}},
		"not locked":         {memoryWith(t), locking, []string{"disable_mlock is false, but no memory is locked"}},
		"all at once":        {memoryWith(t, coreLine, "Max core file size  1 1 ", swapLine, "SwapTotal: 1 kB"), locking, []string{"core dumps", "swap", "locked"}},
	} {
		expectError(t, name, resultOf(c.memory, stayOffDisk("vault-0", c.choice)), c.want...)
	}
}

func TestParseMemory(t *testing.T) {
	if m := memoryWith(t, "== core_pattern\ncore", "== core_pattern\n|/usr/lib/systemd/systemd-coredump %P"); m.corePattern != "|/usr/lib/systemd/systemd-coredump %P" || m.swapMax != "max" {
		t.Errorf("read %+v", m)
	}
	for _, missing := range []string{"Max core file size", "VmSwap", "VmLck", "SwapTotal"} {
		_, err := parseMemory(strings.Replace(kernelOutput, missing, "Something else", 1))
		expectError(t, "no "+missing, err, missing)
	}
	_, err := parseMemory("")
	expectError(t, "nothing", err, "is missing")
}

// The script must work in any POSIX shell. That shell stands in for Vault, with the arguments of a server or a probe.
func TestMemoryScript(t *testing.T) {
	runAs := func(command string) ([]byte, error) {
		shell := exec.CommandContext(t.Context(), "/bin/sh", "-s", command)
		shell.Stdin = strings.NewReader(strings.ReplaceAll(memoryScript, `"$name" = vault`, `"$dir" = /proc/$$`))
		return shell.CombinedOutput()
	}
	out, err := runAs("server")
	if err != nil {
		t.Fatal(err)
	}
	m, err := parseMemory(string(out))
	if err != nil || m.coreSoft == "" {
		t.Errorf("read %+v (%v) of\n%s", m, err, out)
	}
	out, err = runAs("status")
	if err == nil || !strings.Contains(string(out), "no process runs vault server") {
		t.Errorf("without a Vault it prints %q (%v)", out, err)
	}
}

func TestChosen(t *testing.T) {
	yes := true
	spec := corev1.PodSpec{Containers: []corev1.Container{{Name: "vault"}}}
	for name, c := range map[string]struct {
		file, text string
		want       []string
	}{
		"HCL":          {"vault-config/vault.hcl", "ui = false\ndisable_mlock = true\n", nil},
		"HCL, chosen":  {"vault-config/vault.hcl", "  disable_mlock=false", nil},
		"JSON":         {"vault-config/vault.json", `{"disable_mlock": true}`, nil},
		"a comment":    {"vault-config/vault.hcl", "# disable_mlock = true\n", []string{"disable_mlock is not set in any", "it defaults to true"}},
		"in slashes":   {"vault-config/vault.hcl", "ui = false // later:\n// disable_mlock = true\n", []string{"disable_mlock is not set in any"}},
		"JSON, late":   {"vault-config/vault.json", `{"api_addr": "https://vault:8200", "disable_mlock": true}`, nil},
		"another word": {"vault-config/vault.hcl", "disable_mlocking = true", []string{"disable_mlock is not set in any"}},
		"absent":       {"vault-config/vault.hcl", "ui = false", []string{"disable_mlock is not set in any"}},
	} {
		m := writtenChoice(map[string]string{c.file: c.text, "vault-config/README": "disable_mlock = true"}, spec, "vault")
		m.disabled = &yes
		if !m.known {
			t.Errorf("%s: the configuration was not seen", name)
		}
		expectError(t, name, setExplicitly(m), c.want...)
	}
	if m := writtenChoice(map[string]string{"tls/ca.crt": "PEM"}, spec, "vault"); m.known {
		t.Error("a certificate passes for Vault's configuration")
	}
	spec.Containers[0].Env = []corev1.EnvVar{{Name: mlockVariable, Value: "true"}}
	expectError(t, "by variable", setExplicitly(writtenChoice(nil, spec, "vault")))
	expectError(t, "not asked", setExplicitly(mlock{known: true}), "could not be read")
}

// Only Raft requires an explicit setting. The default is best for other storage, and OpenBao has no such setting.
func TestExplicitMlockIsRequiredWithRaft(t *testing.T) {
	silent := mlock{known: true}
	for name, c := range map[string]struct {
		traits target.Traits
		want   []string
	}{
		"raft":              {target.Traits{Storage: "raft"}, []string{"disable_mlock is not set in any"}},
		"a storage unknown": {target.Traits{}, []string{"disable_mlock is not set in any"}},
		"Consul":            {target.Traits{Storage: "consul"}, nil},
		"OpenBao":           {target.Traits{Product: target.ProductOpenBao, Storage: "raft"}, nil},
	} {
		expectError(t, name, setExplicitly(silent.of(c.traits)), c.want...)
	}
	no := false
	locking := mlock{known: true, disabled: &no}.of(target.Traits{Storage: "consul"})
	expectError(t, "Consul, and nothing is locked", resultOf(memoryWith(t), stayOffDisk("vault-0", locking)), "no memory is locked")
}
