package stack

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/deploy/deploytest/testprogram"
)

const handoverDir = "/run/handover"

// hookOf returns a container and its preStop command. The container must mount the hooks' shared directory writable.
func hookOf(t *testing.T, pod corev1.PodSpec, container string) (corev1.Container, []string) {
	t.Helper()
	i := slices.IndexFunc(pod.Containers, func(c corev1.Container) bool { return c.Name == container })
	if i < 0 {
		t.Fatalf("there is no container %s", container)
	}
	c := pod.Containers[i]
	if c.Lifecycle == nil || c.Lifecycle.PreStop == nil || c.Lifecycle.PreStop.Exec == nil {
		t.Fatalf("container %s has no preStop command", container)
	}
	mounted := slices.ContainsFunc(c.VolumeMounts, func(m corev1.VolumeMount) bool {
		return m.Name == "handover" && m.MountPath == handoverDir && !m.ReadOnly
	})
	if !mounted {
		t.Errorf("container %s does not mount volume handover at %s for writing: %+v", container, handoverDir, c.VolumeMounts)
	}
	return c, c.Lifecycle.PreStop.Exec.Command
}

func TestLeadershipIsHandedOverBeforeTheStop(t *testing.T) {
	pod := typed(t, rendered(t), "StatefulSet", "vault", &appsv1.StatefulSet{}).Spec.Template.Spec
	sidecar, command := hookOf(t, pod, "bootstrap")
	if !slices.Equal(command, []string{"/usr/local/bin/bootstrap", "handover"}) {
		t.Errorf("the sidecar's hook is %q", command)
	}
	// A hook does not see the arguments of its container.
	for _, name := range []string{"VAULT_ADDR", "VAULT_CA", "POD_NAME", "CUSTODY_ENDPOINT", "CUSTODY_PROJECT", "CUSTODY_AUDIENCE",
		"CUSTODY_PREFIX", "CUSTODY_REGION", "CUSTODY_CA", "CUSTODY_TOKEN_FILE", "HANDOVER_DONE"} {
		if !slices.ContainsFunc(sidecar.Env, func(e corev1.EnvVar) bool { return e.Name == name }) {
			t.Errorf("the sidecar's hook does not know %s", name)
		}
		flag := "-" + strings.ToLower(strings.ReplaceAll(name, "_", "-")) + "="
		if slices.ContainsFunc(sidecar.Args, func(a string) bool { return strings.HasPrefix(a, flag) }) {
			t.Errorf("%s is an argument of the sidecar, which its hook does not see", flag)
		}
	}
	if g := pod.TerminationGracePeriodSeconds; g == nil || *g < 120 {
		t.Errorf("the grace period is %v, want at least 120 s: 100 for the hooks, 20 for storing unsaved keys", g)
	}
	i := slices.IndexFunc(pod.Volumes, func(v corev1.Volume) bool { return v.Name == "handover" })
	if i < 0 || pod.Volumes[i].EmptyDir == nil || pod.Volumes[i].EmptyDir.Medium != corev1.StorageMediumMemory || pod.Volumes[i].EmptyDir.SizeLimit == nil {
		t.Error("volume handover is not a small emptyDir in memory")
	}
}

// TestVaultWaitsForTheHandover runs the hook of Vault's container.
func TestVaultWaitsForTheHandover(t *testing.T) {
	shell := testprogram.System(t, "sh")
	pod := typed(t, rendered(t), "StatefulSet", "vault", &appsv1.StatefulSet{}).Spec.Template.Spec
	_, command := hookOf(t, pod, "vault")
	if len(command) != 3 || command[0] != "/bin/sh" || command[1] != "-c" || !strings.Contains(command[2], handoverDir) {
		t.Fatalf("Vault's hook is %q", command)
	}
	// The fake sleep records its argument. The handover completes during the fourth call.
	const sleep = `sleep() { echo "$1" >> slept; if [ -n "$LATER" ] && [ "$(wc -l < slept)" -eq 4 ]; then echo > "$LATER"; fi; }
`
	for name, tt := range map[string]struct {
		files    []string // present from the start
		later    string
		tenths   int  // how many tenths of a second it waits
		stopping bool // whether the stopping file should exist afterward
	}{
		"handed over already":                     {[]string{"begun", "done"}, "", 0, true},
		"handed over meanwhile":                   {[]string{"begun"}, "done", 4, true},
		"the sidecar is not stopped":              {nil, "", 20, false},
		"the sidecar crashed during the handover": {[]string{"begun"}, "", 965, true},
		"left over from another start":            {[]string{"stopping"}, "", 20, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			for _, file := range tt.files {
				if err := os.WriteFile(filepath.Join(dir, file), nil, 0o600); err != nil {
					t.Fatal(err)
				}
			}
			hook := exec.CommandContext(t.Context(), shell, "-c", sleep+strings.ReplaceAll(command[2], handoverDir, dir))
			hook.Env = append(os.Environ(), "LATER="+tt.later)
			out, err := hook.CombinedOutput()
			slept, _ := os.ReadFile(filepath.Join(dir, "slept")) // absent if it never slept
			if want := strings.Repeat("0.1\n", tt.tenths); err != nil || len(out) > 0 || string(slept) != want {
				t.Errorf("it slept %d times (%v) and printed %q, want %d times for a tenth of a second", strings.Count(string(slept), "\n"), err, out, tt.tenths)
			}
			if _, err := os.Stat(filepath.Join(dir, "stopping")); (err == nil) != tt.stopping {
				t.Errorf("file stopping is there: %t, want %t", err == nil, tt.stopping)
			}
		})
	}
	out, err := exec.CommandContext(t.Context(), shell, "-c", strings.ReplaceAll(command[2], handoverDir, filepath.Join(t.TempDir(), "none"))).CombinedOutput()
	if err != nil {
		t.Errorf("without the folder the hook fails: %v, %s", err, out)
	}
}

func TestStoppingLeaderLengthensItsRaftTimeoutsAndClosesConnections(t *testing.T) {
	objects := rendered(t)
	_, command := hookOf(t, typed(t, objects, "StatefulSet", "vault", &appsv1.StatefulSet{}).Spec.Template.Spec, "vault")
	dir := t.TempDir()
	config := typed(t, objects, "ConfigMap", configMap, &corev1.ConfigMap{}).Data["vault.hcl"]
	for name, content := range map[string]string{"copy.hcl": config, "active": "", "begun": "", "done": ""} {
		write(t, filepath.Join(dir, name), content)
	}
	const fakeKill = `kill() { echo "$@"; }; `
	out, err := exec.CommandContext(t.Context(), command[0], "-c", fakeKill+movedTo(dir, "").Replace(command[2])).CombinedOutput()
	if err != nil || string(out) != "-HUP 1\n" {
		t.Fatalf("the hook sent %q (%v), want SIGHUP to Vault", out, err)
	}
	loaded, err := os.ReadFile(filepath.Join(dir, "copy.hcl"))
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{`performance_multiplier = "3"`, ` "Connection" = ["close"] # draining`} {
		if !strings.Contains(string(loaded), want) {
			t.Errorf("the configuration lacks %s:\n%s", want, loaded)
		}
	}
}
