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
	heading        = "  sl  local_address rem_address   st\n"
	vaultListens   = "   0: 00000000:2008 00000000:0000 0A 00000000:00000000 00:00000000 00000000   100\n"
	sidecarListens = "   3: 0100007F:2013 00000000:0000 0A 00000000:00000000 00:00000000 00000000   100\n"
	servesAClient  = "   2: 0100007F:2008 0100007F:C001 01 00000000:00000000 00:00000000 00000000   100\n"
)

// fakeStatus is a Vault client that prints the file named after the host, or the response of a healthy pod.
const fakeStatus = `#!/bin/sh
cd "${0%/*}"; host="$*"; host=${host#*//}
cat "${host%%[: ]*}" 2>/dev/null || echo '{"initialized": true}'
`

func TestWhenTheWatcherSignalsVault(t *testing.T) {
	const never = 0
	closePort := func(f *fake) { f.write(sockets, heading+sidecarListens+servesAClient) }
	renew := func(files ...string) func(*fake) { return func(f *fake) { f.renew(f.ca, files...) } }
	replaceCA := func(files ...string) func(*fake) { return func(f *fake) { f.renew(f.newCA(), files...) } }
	var nextKey string
	halfRenew := func(f *fake) { nextKey = f.renew(f.ca, certificateFile) }
	completePair := func(f *fake) { f.write(keyFile, nextKey) }
	addCA := func(f *fake) { f.write(caFile, f.read(caFile)+string(f.newCA().PEM())) }
	writes := func(file, content string) func(*fake) { return func(f *fake) { f.write(file, content) } }
	empty := writes("/bin/local", `{"initialized": false}`)
	for name, c := range map[string]struct {
		before, inRound2 []func(*fake)
		want             []unix.Signal
		inRound          int
	}{
		"Vault serves":               {inRound: never},
		"Vault has closed its port":  {inRound2: steps(closePort), want: signals(unix.SIGQUIT), inRound: 7},
		"Vault has not listened yet": {before: steps(closePort), inRound: never},
		"a new certificate":          {inRound2: steps(renew(certificateFile, keyFile)), want: signals(unix.SIGHUP), inRound: 2},
		"a certificate that changed while Vault started": {
			before: steps(renew(certificateFile, keyFile)), want: signals(unix.SIGHUP), inRound: 1,
		},
		"the key completes the pair":  {before: steps(halfRenew), inRound2: steps(completePair), want: signals(unix.SIGHUP), inRound: 2},
		"a pair without its CA":       {inRound2: steps(replaceCA(certificateFile, keyFile)), inRound: never},
		"a pair with its CA":          {inRound2: steps(replaceCA(certificateFile, keyFile, caFile)), want: signals(unix.SIGHUP), inRound: 2},
		"a new CA":                    {inRound2: steps(addCA), inRound: never},
		"a new CA for an empty Vault": {inRound2: steps(addCA, empty), want: signals(unix.SIGTERM), inRound: 2},
		"a new CA for an empty Vault that could not start": {
			inRound2: steps(addCA, empty, writes(extraConfig, "telemetry {")), inRound: never,
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFake(t)
				f.env["VAULT_ADDR"] = "https://local"
				f.write(vaultProgram, fakeStatus)
				f.write(sockets, heading+vaultListens+sidecarListens+servesAClient)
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

func TestAVaultThatCouldNotStartIsNotStopped(t *testing.T) {
	for _, file := range []string{certificateFile, keyFile, caFile, mountedConfig, extraConfig} {
		for name, spoil := range map[string]func(*fake){
			"removed": func(f *fake) { f.Expect(os.Remove(f.path(file))).To(Succeed()) },
			"emptied": func(f *fake) { f.write(file, "") },
			"damaged": func(f *fake) { f.write(file, "not { valid") },
		} {
			if file == extraConfig && name == "emptied" {
				continue // its default
			}
			t.Run(file+" "+name, func(t *testing.T) {
				f := newFake(t)
				w, original := f.newWatcher(), f.read(file)
				spoil(f)
				f.Expect(w.round(t.Context())).To(Succeed())
				f.Expect(f.control.State().Process.StartError).To(ContainSubstring(file))
				response := w.handle(control.Request{Action: control.Quit, Deadline: time.Now().Add(time.Minute)})
				f.Expect(response.Error).To(ContainSubstring(file))
				f.Expect(f.signals).To(BeEmpty())

				f.write(file, original)
				f.Expect(w.round(t.Context())).To(Succeed())
				f.Expect(f.control.State().Process.StartError).To(BeEmpty())
			})
		}
	}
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
