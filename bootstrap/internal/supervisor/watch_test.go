package supervisor

import (
	"os"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
	"golang.org/x/sys/unix"

	"github.com/vaultproof/vaultproof/bootstrap/internal/control"
)

// Lines of /proc/net/tcp.
const (
	sockets        = "/proc/net/tcp"
	vaultListens   = "   0: 00000000:2008 00000000:0000 0A 00000000:00000000 00:00000000 00000000   100\n"
	sidecarListens = "   3: 0100007F:2013 00000000:0000 0A 00000000:00000000 00:00000000 00000000   100\n"
	servesAClient  = "   2: 0100007F:2008 0100007F:C001 01 00000000:00000000 00:00000000 00000000   100\n"
)

// fakeStatus is a Vault client that prints the file named after the host, or the response of a healthy pod.
const fakeStatus = `#!/bin/sh
cd "${0%/*}"; host="$*"; host=${host#*//}
cat "${host%%[: ]*}" 2>/dev/null || echo '{"initialized": true, "available": true, "fastDisk": true, "reachesRaft": true}'
`

func TestWhenTheWatcherSignalsVault(t *testing.T) {
	const never = 0
	dropSidecar := func(f *fake) { f.write(sockets, vaultListens+servesAClient) }
	closePort := func(f *fake) { f.write(sockets, servesAClient+sidecarListens) }
	lead := func(followers ...socket) func(*fake) { return func(f *fake) { f.connections = followers } }
	first, second := socket{remotePort: 8201, remoteIP: "10.0.0.1"}, socket{remotePort: 8201, remoteIP: "10.0.0.2"}
	silent := socket{remotePort: 8201, remoteIP: "10.0.0.2", idle: time.Second}
	activate := lead(first, second)
	// The sidecar's heartbeat is the time of the hosts file.
	touch := func(f *fake) {
		f.write("/etc/hosts", "")
		f.Expect(os.Chtimes(f.path("/etc/hosts"), time.Time{}, time.Now())).To(Succeed())
		time.Sleep(time.Second)
	}
	writes := func(file, content string) func(*fake) { return func(f *fake) { f.write(file, content) } }
	for name, c := range map[string]struct {
		before, inRound2 []func(*fake)
		want             []unix.Signal
		inRound          int
	}{
		"Vault serves":                    {inRound: never},
		"Vault has closed its port":       {inRound2: steps(closePort), want: signals(unix.SIGQUIT), inRound: 7},
		"Vault has not listened yet":      {before: steps(closePort), inRound: never},
		"an active Vault has its sidecar": {inRound2: steps(activate), inRound: never},
		"a standby has no sidecar":        {inRound2: steps(dropSidecar, lead(first)), inRound: never},
		"the sockets cannot be read": {
			inRound2: steps(activate, func(f *fake) { f.Expect(os.Remove(f.path(sockets))).To(Succeed()) }), inRound: never,
		},
		"an active Vault has no sidecar": {
			inRound2: steps(activate, dropSidecar), want: signals(unix.SIGTERM, unix.SIGQUIT), inRound: 4,
		},
		"a follower does not respond": {inRound2: steps(dropSidecar, lead(first, silent)), inRound: never},
		"the followers cannot reach each other": {
			inRound2: steps(activate, dropSidecar, writes("/bin/10.0.0.2", `{"available": true, "fastDisk": true}`)), inRound: never,
		},
		"a follower has no sidecar either": {inRound2: steps(activate, dropSidecar, writes("/bin/10.0.0.1", "")), inRound: never},
		"two connections to one follower":  {inRound2: steps(dropSidecar, lead(first, first)), inRound: never},
		"the sidecar of an active Vault hangs": {
			before: steps(activate, touch), inRound2: steps(touch), want: signals(unix.SIGTERM, unix.SIGQUIT), inRound: 8,
		},
		"a sidecar without a heartbeat": {before: steps(activate, touch), inRound: never},
		"a new certificate":             {inRound2: steps(writes(certificateFile, "next")), want: signals(unix.SIGHUP), inRound: 2},
		"a certificate that changed while Vault started": {
			before: steps(writes(certificateFile, "next")), want: signals(unix.SIGHUP), inRound: 1,
		},
		"a new CA": {inRound2: steps(writes(caFile, "next")), inRound: never},
		"a new CA for an empty Vault": {
			inRound2: steps(writes(caFile, "next"), writes("/bin/local", `{"initialized": false}`)),
			want:     signals(unix.SIGTERM), inRound: 2,
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFake(t)
				f.env["VAULT_ADDR"] = "https://local"
				f.write(vaultProgram, fakeStatus)
				f.write(sockets, vaultListens+servesAClient+sidecarListens)
				changes, signaled := map[int][]func(*fake){1: c.before, 2: c.inRound2}, never
				w := f.newWatcher()
				for round := 1; round <= 12 && signaled == never; round++ {
					for _, change := range changes[round] {
						change(f)
					}
					f.Expect(w.round(t.Context())).To(Succeed())
					if len(f.signals) > 0 {
						signaled = round
					}
				}
				f.Expect(f.signals).To(Equal(c.want))
				f.Expect(signaled).To(Equal(c.inRound))
			})
		})
	}
}

func steps(all ...func(*fake)) []func(*fake)   { return all }
func signals(all ...unix.Signal) []unix.Signal { return all }

func TestAFormerLeaderClosesConnectionsForAWhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake(t)
		original, w := f.read(configFile), f.newWatcher()
		f.setRole(true)
		f.setRole(false)
		f.Expect(w.round(t.Context())).To(Succeed())
		f.Expect(f.read(configFile)).To(ContainSubstring(` "Connection" = ["close"] # draining`))

		time.Sleep(drainFor)
		f.Expect(w.round(t.Context())).To(Succeed())
		f.Expect(f.read(configFile)).To(Equal(original))
		f.Expect(f.signals).To(HaveExactElements(unix.SIGHUP, unix.SIGHUP))
	})
}

func TestHostsEntriesEndWithTheSidecar(t *testing.T) {
	const (
		kubelet = "# Kubernetes-managed hosts file.\n127.0.0.1\tlocalhost\n"
		sidecar = "# Vault peers, maintained by the bootstrap sidecar\n10.0.1.2\tvault-1.vault-internal\n"
	)
	f := newFake(t)
	f.write("/etc/hosts", kubelet+sidecar)
	w := f.newWatcher()
	for second := range int64(3) {
		f.Expect(os.Chtimes(f.path("/etc/hosts"), time.Time{}, time.Unix(second+1, 0))).To(Succeed())
		f.Expect(w.round(t.Context())).To(Succeed())
	}
	f.Expect(f.read("/etc/hosts")).To(Equal(kubelet + sidecar))
	f.Expect(w.round(t.Context())).To(Succeed())
	f.Expect(f.read("/etc/hosts")).To(Equal(kubelet))
}

func TestRequestsOfTheSidecar(t *testing.T) {
	f := newFake(t)
	w := f.newWatcher()
	for _, action := range []control.Action{control.Reload, control.Restart, control.Quit, control.QuitHung} {
		f.Expect(w.handle(control.Request{Action: action, Deadline: time.Now().Add(time.Minute)})).To(BeZero())
	}
	f.Expect(w.handle(control.Request{Action: control.Quit, Deadline: time.Now()})).To(BeZero(), "an outdated request")
	f.Expect(f.signals).To(HaveExactElements(unix.SIGHUP, unix.SIGTERM, unix.SIGQUIT, unix.SIGQUIT))
	f.Expect(w.handle(control.Request{Action: "newer"}).Error).To(ContainSubstring("no action"))

	f.env["MEMORY_LIMIT"] = "4096"
	f.update(func(s *control.State) { s.Process.PID = 1 })
	f.write("/proc/1/status", "VmRSS:\t9 kB\nRssAnon:\t  2 kB\n")
	f.Expect(w.handle(control.Request{Action: control.ReadMemory})).To(Equal(control.Response{MemoryUsed: 2048, MemoryLimit: 4096}))
}

func TestTheDiskIsTestedExceptDuringAnUpload(t *testing.T) {
	f := newFake(t)
	w, request := f.newWatcher(), control.Request{Blocks: 4, Deadline: time.Now().Add(time.Minute)}
	f.Expect(w.testDisk(request)).To(Succeed())
	f.Expect(f.read(tmpDir + "/disk-test")).To(HaveLen(4 * blockSize))

	const upload = tmpDir + "/snapshot123"
	f.write(upload, "")
	f.Expect(w.testDisk(request)).To(MatchError(errUpload))
	f.Expect(os.Chtimes(f.path(upload), time.Time{}, time.Now().Add(-time.Hour))).To(Succeed())
	f.Expect(w.testDisk(request)).To(Succeed())

	w.diskTurn <- struct{}{} // a write that does not return
	f.Expect(w.testDisk(control.Request{Deadline: time.Now()})).To(MatchError(os.ErrDeadlineExceeded))
}

func TestDefectsOfTheContainer(t *testing.T) {
	f := newFake(t)
	reader, writer, err := os.Pipe()
	f.Expect(err).NotTo(HaveOccurred())
	defer reader.Close()
	defer writer.Close()
	f.out = writer
	w := f.newWatcher()
	examine := func() (control.Defect, error) {
		return w.examine(control.Request{Blocks: 1, Deadline: time.Now().Add(time.Second)})
	}
	f.Expect(examine()).To(BeEmpty())

	f.Expect(os.RemoveAll(f.path(tmpDir))).To(Succeed())
	f.Expect(examine()).To(Equal(control.BadDisk))

	go func() { _, _ = writer.Write(make([]byte, 2<<20)) }() // ends with the pipe
	f.Eventually(examine, "1m").Should(Equal(control.BlockedLog))
}
