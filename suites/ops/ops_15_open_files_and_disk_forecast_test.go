package ops

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/vaultproof/vaultproof/suites/internal/inspect/assess/assesstest"
)

func TestCapacityForecast(t *testing.T) {
	now := time.Date(2026, 6, 1, 12, 0, 0, 0, time.UTC)
	pod := &corev1.Pod{Name: "vault-0", Spec: corev1.PodSpec{
		Containers: []corev1.Container{{
			Name: "vault", VolumeMounts: []corev1.VolumeMount{{Name: "audit", MountPath: "/audit"}, {Name: "logs", MountPath: "/logs"}},
			Resources: corev1.ResourceRequirements{Limits: corev1.ResourceList{"memory": resource.MustParse("100Mi"), "ephemeral-storage": resource.MustParse("2Mi")}},
		}},
		Volumes: []corev1.Volume{{Name: "audit"}, {Name: "logs", EmptyDir: &corev1.EmptyDirVolumeSource{SizeLimit: new(resource.MustParse("1Mi"))}}},
	}}
	const half = "== /audit\n/dev/sdb 1000000 500000 500000 50% /audit\n"
	for name, c := range map[string]struct{ text, defect, warning string }{
		"enough":              {half + "inodes /dev/sdb 1000 10 990 1% /audit\nopen 50\nRssAnon:\t 51200 kB", "", ""},
		"90% full":            {"== /dev/shm\nshm 65536 58984 6552 90% /dev/shm", "", "/dev/shm in pod vault-0 is 90% full"},
		"reported as failure": {"== /dev/shm\nshm 65536 64000 1536 98% /dev/shm", "", ""},
		"the node's disk":     {"== /audit\n/dev/sda 100000000 85000000 15000000 85% /audit", "", ""},
		"a full node":         {"== /audit\n/dev/sda 100000000 92000000 8000000 92% /audit", "", "shared with the node"},
		"growing":             {half + "audit 400000 400000 2026-05-22T12:00:00.5Z /audit/a.log", "", "will be full around 2026-06-13"},
		"growing slowly":      {half + "audit 400000 400000 2025-05-22T12:00:00Z /audit/a.log", "", ""},
		"rotated":             {half + "audit 400000 450000 2026-05-22T12:00:00Z /audit/a.log", "", ""},
		"a burst":             {half + "audit 9000 9000 2026-06-01T11:55:00Z /audit/a.log", "", ""},
		"emptyDir limit":      {"== /logs\n/dev/sda 100000000 1000 99999000 1% /logs\naudit 840 840 - /logs/a.log", "", "sizeLimit"},
		"near eviction":       {"== /logs\n/dev/sda 100000000 1000 99999000 1% /logs\naudit 921 921 - /logs/a.log", "sizeLimit of 1Mi", ""},
		"other files":         {"== /logs\n/dev/sda 100000000 1000 99999000 1% /logs\naudit 9 9 - /logs/a.log\ndirectory 921", "sizeLimit of 1Mi", ""},
		"container limit":     {"== /tmp\noverlay 100000000 1000 99999000 1% /\naudit 1900 1900 - /tmp/a.log", "ephemeral-storage limit of 2Mi", ""},
		"few inodes":          {half + "inodes /dev/sdb 1000 900 100 90% /audit", "", "90% of its inodes"},
		"no inodes":           {half + "inodes /dev/sdb 1000 1000 0 100% /audit", "100% of its inodes", ""},
		"btrfs":               {half + "inodes /dev/sdb 0 0 0 - /audit", "", ""},
		"open files":          {"open 60000", "", "60000 of 65536 files open"},
		"memory":              {"RssAnon:\t 98304 kB", "", "96 MiB of a limit of 100Mi"},
	} {
		t.Run(name, func(t *testing.T) {
			seen, err := parseUsage("Max open files 65536 65536 files\n" + c.text)
			if err != nil {
				t.Fatal(err)
			}
			assesstest.Want(t, seen.forecast(pod, "vault", map[string]int64{"audit": 1 << 30}, now), c.defect, c.warning)
		})
	}
}

func TestUsageScriptReadsAnAuditFile(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("the script runs in a Linux container")
	}
	dir := t.TempDir()
	file := filepath.Join(dir, "audit file.log")
	if err := os.WriteFile(file, []byte(`{"auth":{"token_issue_time":"2020-01-01T00:00:00Z"},"time":"2026-05-22T12:00:00.5Z","type":"request"}`+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	out, err := exec.CommandContext(t.Context(), "sh", "-c", usageScript, "sh", dir, "--", file, file+".missing").Output()
	if err != nil {
		t.Fatal(err)
	}
	seen, err := parseUsage("Max open files 65536 65536 files\n" + string(out))
	if err != nil || len(seen.disks) != 1 || len(seen.logs) != 1 || seen.logs[0].path != file || seen.logs[0].since.Day() != 22 {
		t.Errorf("got %+v (%v) from:\n%s", seen, err, out)
	}
}

// The shell stands in for Vault, with the arguments of a server or a probe.
func TestUsageScriptMeasuresOnlyTheServer(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("the script runs in a Linux container")
	}
	for command, measured := range map[string]bool{"server": true, "status": false} {
		shell := exec.CommandContext(t.Context(), "sh", "-s", "/", "--", command)
		shell.Stdin = strings.NewReader(strings.ReplaceAll(usageScript, `"$name" = vault`, `"$dir" = /proc/$$`))
		shell.Env = append(os.Environ(), "GOMEMLIMIT=3GiB")
		out, err := shell.Output()
		if err != nil {
			t.Fatal(err)
		}
		if strings.Contains(string(out), "Max open files") != measured {
			t.Errorf("vault %s: want a measurement: %t, got:\n%s", command, measured, out)
		}
		if strings.Contains(string(out), "GOMEMLIMIT=3GiB") != measured {
			t.Errorf("vault %s: want its GOMEMLIMIT: %t, got:\n%s", command, measured, out)
		}
	}
}
