package stack

import (
	"bytes"
	"cmp"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
)

// Lines of /proc/net/tcp.
const (
	listensOnAPI     = "   0: 00000000:2008 00000000:0000 0A 00000000:00000000 00:00000000 00000000   100\n"
	listensOnCluster = "   1: 00000000:2009 00000000:0000 0A 00000000:00000000 00:00000000 00000000   100\n"
	sidecarListens   = "   3: 0100007F:2013 00000000:0000 0A 00000000:00000000 00:00000000 00000000   100\n"
	servesAClient    = "   2: 0100007F:2008 0100007F:C001 01 00000000:00000000 00:00000000 00000000   100\n"
)

// The parts of the pod's hosts file.
const (
	kubeletHosts = "# Kubernetes-managed hosts file.\n127.0.0.1\tlocalhost\n"
	sidecarHosts = "# Vault peers, maintained by the bootstrap sidecar\n10.0.1.2\tvault-1.vault-internal\n"
)

// TestContainerSupervisesVault runs the container's script with a fake Vault that never exits. It counts the script's
// loop iterations through a fake sleep instead of timing them.
func TestContainerSupervisesVault(t *testing.T) {
	const (
		rounds      = "12"
		markHung    = "touch hung"
		closes      = "cp closed tcp"
		dropSidecar = "cp alone tcp"
	)
	command := vaultCommand(t, typed(t, rendered(t), "StatefulSet", statefulSetName, &appsv1.StatefulSet{}).Spec.Template.Spec)
	config := typed(t, rendered(t), "ConfigMap", configMap, &corev1.ConfigMap{}).Data["vault.hcl"]
	for name, c := range map[string]struct {
		before, inRound2 string // shell commands, run in the test's directory
		wantOutput       string
		inRound          string // the iteration in which Vault exits; the last if it should keep running
		wantHosts        string // empty if the file should not change
		wantSignal       syscall.Signal
	}{
		"the sidecar requests a restart":         {inRound2: markHung, wantOutput: "Vault hangs as it seals itself, and is ended", inRound: "2", wantSignal: syscall.SIGQUIT},
		"Vault has closed its port":              {inRound2: closes, wantOutput: "Vault hangs as it stops, and is ended", inRound: "7", wantSignal: syscall.SIGQUIT},
		"Vault serves":                           {inRound: rounds},
		"the request was for an earlier process": {before: markHung, inRound: rounds},
		"Vault has not listened yet":             {before: closes, inRound: rounds},
		"the sockets cannot be read":             {inRound2: "rm tcp", inRound: rounds},
		"an active Vault has its sidecar":        {inRound2: "touch active", inRound: rounds},
		"a standby has no sidecar":               {inRound2: dropSidecar, inRound: rounds},
		"an active Vault has no sidecar": {inRound2: "touch active; " + dropSidecar, inRound: "4", wantSignal: syscall.SIGTERM,
			wantOutput: "the sidecar is not running, so Vault stops and another pod takes over"},
		"stopping Vault could lose the quorum": {inRound2: "touch active vault-2.sealed; " + dropSidecar, inRound: rounds},
		"a write exceeds the file size limit":  {inRound2: "kill -XFSZ $PPID", inRound: rounds},
		"the sidecar is killed or frozen": {inRound2: "rm sidecar", inRound: rounds, wantHosts: kubeletHosts,
			wantOutput: "the sidecar is not running, so Vault resolves its peers through DNS"},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			for file, content := range map[string]string{
				"data/.keep": "", "tls/tls.crt": "pem", "tls/ca.crt": "pem", "round": "0", "sidecar": "", "hosts": kubeletHosts + sidecarHosts,
				"tcp":              listensOnAPI + listensOnCluster + servesAClient + sidecarListens,
				"alone":            listensOnAPI + listensOnCluster + servesAClient,
				"config/vault.hcl": config,
				"closed":           listensOnCluster + servesAClient,
				// The fake sleep kills everything after the last iteration.
				"bin/sleep": "#!/bin/sh\ncd " + dir + "\n" +
					// Only the script removes that file, when it stops Vault.
					"if [ -e active ]; then touch was-active; elif [ -e was-active ]; then exit 1; fi\n" +
					"n=$(($(cat round)+1)); echo $n > round\n" +
					"[ ! -e sidecar ] || touch -d @$n hosts\n" +
					"if [ $n = 2 ]; then :; " + c.inRound2 + "\nfi\nif [ $n = " + rounds + " ]; then kill -KILL 0; fi\n",
				"bin/vault": "#!/bin/sh\nif [ $1 = status ]; then pod=${2#*//}; [ ! -e " + dir + "/${pod%%.*}.sealed ]; exit; fi\n" +
					"exec /bin/sleep 600\n",
			} {
				write(t, filepath.Join(dir, file), content)
			}
			script := movedTo(dir, dir+"/bin/vault").Replace(command[2])
			cmd := exec.Command(command[0], command[1], c.before+"\n"+script)
			cmd.Dir, cmd.Env = dir, []string{"PATH=" + dir + "/bin:" + os.Getenv("PATH"), "KUBERNETES_SERVICE_PORT=8211"}
			cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Setpgid: true}
			var out bytes.Buffer
			cmd.Stdout, cmd.WaitDelay = &out, time.Minute
			_ = cmd.Run() // it always exits on a signal
			want := cmp.Or(c.wantSignal, syscall.SIGKILL)
			wantHosts := cmp.Or(c.wantHosts, kubeletHosts+sidecarHosts)
			if hosts, err := os.ReadFile(filepath.Join(dir, "hosts")); string(hosts) != wantHosts {
				t.Errorf("the hosts file contains %q (%v), want %q", hosts, err, wantHosts)
			}
			round, err := os.ReadFile(filepath.Join(dir, "round"))
			if err != nil {
				t.Fatal(err)
			}
			got, in := cmd.ProcessState.Sys().(syscall.WaitStatus).Signal(), strings.TrimSpace(string(round))
			if gotOutput := strings.TrimSpace(out.String()); got != want || gotOutput != c.wantOutput || in != c.inRound {
				t.Errorf("Vault exited on %q in iteration %s with output %q; want %q in iteration %s with %q", got, in, gotOutput, want, c.inRound, c.wantOutput)
			}
		})
	}
}
