package supervisor

import (
	"path/filepath"
	"testing"
	"time"

	. "github.com/onsi/gomega"
)

func TestOnlyFreshStorageIsEmptiedOnRequest(t *testing.T) {
	const initialized, restored = `{"purpose":"init"}`, `{"purpose":"restore"}`
	for name, c := range map[string]struct {
		fresh                 string
		requested, autoUnseal bool
		kept, movedAside      bool
	}{
		"no request":                   {fresh: initialized, kept: true},
		"no marker":                    {requested: true, kept: true},
		"keys that were lost":          {fresh: initialized, requested: true},
		"the same with auto-unseal":    {fresh: initialized, requested: true, autoUnseal: true, movedAside: true},
		"a restore with auto-unseal":   {fresh: restored, requested: true, autoUnseal: true},
		"a marker that cannot be read": {fresh: "{", requested: true, autoUnseal: true, movedAside: true},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFake(t)
			if c.fresh != "" {
				f.write(dataDir+"/bootstrap/fresh", c.fresh)
			}
			if c.requested {
				f.write(dataDir+"/bootstrap/rebuild", "")
			}
			if c.autoUnseal {
				f.env["VAULTPROOF_AUTO_UNSEAL"] = "true"
			}
			f.Expect(f.rebuild()).To(Succeed())
			f.Expect(f.read(dataDir+"/vault.db") == "data").To(Equal(c.kept))
			aside, _ := filepath.Glob(f.path(dataDir, "abandoned-*", "vault.db"))
			f.Expect(len(aside) == 1).To(Equal(c.movedAside))
			f.Expect(f.path(dataDir, "bootstrap", "rebuild")).NotTo(BeAnExistingFile())
		})
	}
}

func TestAVaultWithAutoUnsealWaitsForItsSidecar(t *testing.T) {
	f := newFake(t)
	f.setRole(true)
	f.env["VAULTPROOF_AUTO_UNSEAL"] = "true"
	prepared := make(chan error, 1)
	go func() { prepared <- f.prepare(t.Context()) }()
	f.Eventually(f.control.SupervisorRuns, time.Minute).Should(BeTrue())
	f.Consistently(prepared).ShouldNot(Receive())
	f.Expect(f.control.AwaitsStart()).To(BeTrue())
	f.Expect(f.control.ActiveSince()).To(BeZero(), "the role of the previous process")
	f.Expect(f.control.KeyEntries(t.Context())).Error().To(MatchError(ContainSubstring("vault.db")), "it reads the file")

	f.Expect(f.control.Start()).To(Succeed())
	f.Expect(<-prepared).To(Succeed())
	f.Expect(f.control.SupervisorRuns()).To(BeFalse())
}
