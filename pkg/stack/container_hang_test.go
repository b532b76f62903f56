package stack

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
)

// Lines of /proc/net/tcp.
const (
	listensOnAPI     = "   0: 00000000:2008 00000000:0000 0A 00000000:00000000 00:00000000 00000000   100\n"
	listensOnCluster = "   1: 00000000:2009 00000000:0000 0A 00000000:00000000 00:00000000 00000000   100\n"
	servesAClient    = "   2: 0100007F:2008 0100007F:C001 01 00000000:00000000 00:00000000 00000000   100\n"
)

// TestTheContainerEndsAVaultThatHangs runs the container's script with a process in place of Vault that
// never ends by itself. The rounds of the script's loop are counted, not timed: its sleep is the test's.
func TestTheContainerEndsAVaultThatHangs(t *testing.T) {
	const (
		rounds = "12"
		asked  = "touch hung"
		closes = "cp closed tcp"
	)
	command := vaultCommand(t, typed(t, rendered(t), "StatefulSet", statefulSetName, &appsv1.StatefulSet{}).Spec.Template.Spec)
	for name, c := range map[string]struct {
		before, inRound2 string // commands, in the folder of the test
		says             string // empty if Vault is to live on
		inRound          string
	}{
		"the sidecar asks for it":            {inRound2: asked, says: "Vault hangs as it seals itself, and is ended", inRound: "2"},
		"Vault has closed its port":          {inRound2: closes, says: "Vault hangs as it stops, and is ended", inRound: "7"},
		"Vault serves":                       {inRound: rounds},
		"the sidecar meant an earlier Vault": {before: asked, inRound: rounds},
		"Vault has not listened yet":         {before: closes, inRound: rounds},
		"the sockets cannot be read":         {inRound2: "rm tcp", inRound: rounds},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			for file, content := range map[string]string{
				"data/.keep": "", "tls/tls.crt": "pem", "round": "0",
				"tcp":    listensOnAPI + listensOnCluster + servesAClient,
				"closed": listensOnCluster + servesAClient,
				// The test ends what the script has not ended after so many rounds.
				"bin/sleep": "#!/bin/sh\ncd " + dir + "\nn=$(($(cat round)+1)); echo $n > round\n" +
					"if [ $n = 2 ]; then :; " + c.inRound2 + "\nfi\nif [ $n = " + rounds + " ]; then kill -KILL 0; fi\n",
				"bin/vault": "#!/bin/sh\nexec /bin/sleep 600\n",
			} {
				write(t, filepath.Join(dir, file), content)
			}
			script := movedTo(dir, dir+"/bin/vault").Replace(command[2])
			cmd := exec.Command(command[0], command[1], c.before+"\n"+script)
			cmd.Dir, cmd.Env = dir, []string{"PATH=" + dir + "/bin:" + os.Getenv("PATH")}
			cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Setpgid: true}
			var out bytes.Buffer
			cmd.Stdout, cmd.WaitDelay = &out, time.Minute
			_ = cmd.Run() // it ends by a signal in any case
			want := syscall.SIGKILL
			if c.says != "" {
				want = syscall.SIGQUIT
			}
			round, err := os.ReadFile(filepath.Join(dir, "round"))
			if err != nil {
				t.Fatal(err)
			}
			got, in := cmd.ProcessState.Sys().(syscall.WaitStatus).Signal(), strings.TrimSpace(string(round))
			if said := strings.TrimSpace(out.String()); got != want || said != c.says || in != c.inRound {
				t.Errorf("Vault ended by %q in round %s, and the container says %q; want %q in round %s, and %q", got, in, said, want, c.inRound, c.says)
			}
		})
	}
}
