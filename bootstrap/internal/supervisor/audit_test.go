package supervisor

import (
	"os"
	"strings"
	"testing"

	. "github.com/onsi/gomega"
)

func TestAuditFilesLeaveRoomForTheData(t *testing.T) {
	type mebibytes = [auditFiles]int64 // 0 is a missing file
	for name, c := range map[string]struct {
		free          int64
		before, after mebibytes
	}{
		"no file":                    {free: 0},
		"a large volume":             {20 << 10, mebibytes{63, 64, 64, 64, 64}, mebibytes{63, 64, 64, 64, 64}},
		"a full file":                {20 << 10, mebibytes{64, 61, 62, 63, 60}, mebibytes{0, 64, 61, 62, 63}},
		"a small volume":             {1000, mebibytes{21}, mebibytes{0, 21}},
		"a burst":                    {1000, mebibytes{90, 80, 20, 20}, mebibytes{0, 90}},
		"the data has grown":         {1200, mebibytes{1, 64, 64, 64, 64}, mebibytes{1, 64, 64}},
		"a full volume":              {0, mebibytes{0, 2, 2, 64, 64}, mebibytes{0, 2, 2}},
		"the last records are kept":  {0, mebibytes{0, 1, 1, 1, 1}, mebibytes{0, 1, 1, 1, 1}},
		"the current file is larger": {0, mebibytes{60}, mebibytes{0, 60}},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFake(t)
			for n, size := range c.before {
				if size > 0 {
					f.write(strings.TrimPrefix(f.auditFile(n), f.root), "")
					f.Expect(os.Truncate(f.auditFile(n), size<<20)).To(Succeed())
				}
			}
			f.Expect(f.fitAuditFiles(c.free << 20)).To(Succeed())
			var got mebibytes
			for n := range got {
				info, err := os.Stat(f.auditFile(n))
				if err == nil {
					got[n] = info.Size() >> 20
				}
			}
			f.Expect(got).To(Equal(c.after))
			f.Expect(len(f.signals) == 1).To(Equal(c.before[0] != c.after[0]), "whether Vault reopens the file")
		})
	}
}

func TestAStartRestoresOnlyTheAuditFileThatACheckReplaced(t *testing.T) {
	for target, want := range map[string]string{"vaultproof-missing-directory/audit.log": "records", "of-an-operator": ""} {
		f := newFake(t)
		f.write(auditFile+".vaultproof", "records")
		f.Expect(os.Symlink(target, f.path(auditFile))).To(Succeed())
		f.Expect(f.prepare(t.Context())).To(Succeed())
		f.Expect(f.read(auditFile)).To(Equal(want), target)
	}
}
