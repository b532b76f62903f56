package main

import (
	"debug/buildinfo"
	"debug/elf"
	"os"
	"runtime/debug"
	"slices"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/testkit/testprogram"
)

// maxProgram is the size limit in bytes of the sidecar's image, which contains little more than this binary.
const maxProgram = 25_000_000

// TestProgram builds the sidecar as its image does. An image from scratch has no loader
// and no libraries, so it has to be linked statically.
func TestProgram(t *testing.T) {
	binary := testprogram.Build(t, ".")
	build, err := buildinfo.ReadFile(binary)
	must(t, err)
	if slices.Contains(build.Settings, debug.BuildSetting{Key: "CGO_ENABLED", Value: "1"}) {
		t.Skip("the image is built without cgo: set CGO_ENABLED=0, as `make integration` does")
	}
	info, err := os.Stat(binary)
	must(t, err)
	t.Logf("%.1f MB", float64(info.Size())/1e6)
	if info.Size() > maxProgram {
		t.Errorf("the program has %d bytes, want %d at most", info.Size(), maxProgram)
	}
	program, err := elf.Open(binary)
	must(t, err)
	defer program.Close()
	for _, part := range program.Progs {
		if part.Type == elf.PT_INTERP {
			t.Error("the program is linked dynamically, want a static binary")
		}
	}
}
