package lint

import (
	"net/netip"
	"slices"
	"testing"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/deploy/stack"
	"github.com/vaultproof/vaultproof/pkg/testkit/testprogram"
)

func TestChangesOfTheStackThatDeployRefuses(t *testing.T) {
	testprogram.Integration(t)
	type edit = func(*stack.Options)
	render := func(t *testing.T, change edit) string {
		opts := stack.Options{
			Overlay: "gke", VaultVersion: "2.0.4", Seal: stack.Shamir, Snapshots: "gs://backups/vault",
			Custody: stack.Custody{Project: "p", Audience: "a", Prefix: "prod", CIDRs: []string{"192.0.2.0/24"}},
		}
		if change != nil {
			change(&opts)
		}
		objects, err := stack.Manifests(opts, []netip.AddrPort{netip.MustParseAddrPort("10.96.0.1:443")})
		NewWithT(t).Expect(err).NotTo(HaveOccurred())
		text, err := objects.YAML()
		NewWithT(t).Expect(err).NotTo(HaveOccurred())
		return string(text)
	}
	noSnapshots := func(o *stack.Options) { o.Snapshots = stack.NoSnapshots }
	asCopy := func(o *stack.Options) { o.Copy = true }
	patchPrefix := func(o *stack.Options) {
		o.Patches = []stack.Patch{{Text: `{kind: StatefulSet, metadata: {name: vault}, spec: {template: {spec: {containers: [
			{name: bootstrap, env: [{name: CUSTODY_PREFIX, value: new, valueFrom: null}]}]}}}}`}}
	}
	for name, c := range map[string]struct {
		base, next edit
		cause      string
	}{
		"another bucket":    {next: func(o *stack.Options) { o.Snapshots = "gs://other/vault" }},
		"the first backups": {base: noSnapshots},
		"an omitted prefix": {next: func(o *stack.Options) { o.Custody.Prefix = "" }, cause: "key-location-changed/p/vault"},
		"another project":   {next: func(o *stack.Options) { o.Custody.Project = "q" }, cause: "key-location-changed/q/prod"},
		"a patched prefix":  {next: patchPrefix, cause: "key-location-changed/p/new"},
		"no snapshots":      {next: noSnapshots, cause: "snapshots-removed"},
		"now a copy":        {next: asCopy, cause: "becomes-copy"},
		"no longer a copy":  {base: asCopy, cause: "copy-no-longer-isolated"},
	} {
		t.Run(name, func(t *testing.T) {
			g, next, opts := NewWithT(t), render(t, c.next), Options{Base: parse(t, render(t, c.base))}
			if c.cause == "snapshots-removed" {
				accepting := opts
				accepting.Accepted = acceptedFile(t, "next-start, cause: "+c.cause, "2999-01-01")
				accepted := run(t, next, accepting)
				g.Expect(accepted.Verdict).To(Equal(Passed), describe(accepted.Findings))
			}
			result := run(t, next, opts)
			found := slices.DeleteFunc(slices.Clone(result.Findings), func(f Finding) bool { return f.Check != "next-start" })
			if c.cause == "" {
				g.Expect(found).To(BeEmpty())
				g.Expect(result.Verdict).To(Equal(Passed), describe(result.Findings))
				return
			}
			g.Expect(found).To(ConsistOf(And(HaveField("Cause", c.cause), HaveField("Severity", Error))))
			g.Expect(result.Verdict).To(Equal(Failed))
		})
	}
}
