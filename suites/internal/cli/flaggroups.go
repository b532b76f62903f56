package cli

import (
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

const (
	helpWidth = 120
	// maxUngroupedFlags is the longest list of flags that is easier to read without headings.
	maxUngroupedFlags = 15
)

// flagGroups lists the headings and their flags in the order of the help. Any other flag is shown last.
var flagGroups = []struct{ title, names string }{
	{"Common flags", "profile to config example context kubeconfig namespace token-from-env dry-run yes output help"},
	{"Target flags", "target token-file break-glass cluster-name custody-endpoint"},
	{"Upgrade flags", "changes test-pod check-only certify rollout test-command snapshot from-snapshot force pod-timeout timeout allow-seal-access seal-address seal-secret"},
	{"Check and fault flags", "list run-checks faults hold profiles fault trials seed load walk unseal replace-volume renew-certificate restart-only-pod test-logins via-ingress"},
	{"Alert flags", "prometheus prometheus-token-file expect-alerts stop-if"},
	{"Verdict flags", "accepted write-accepted budgets outage baseline require-promises fail-on-slowdown trend-since"},
	{"Report flags", "artifacts keep json junit evidence key metrics-file pushgateway webhook"},
	{"Manifest flags", "manifests base chart release allow-privileged keep-sandbox"},
	{"Image flags", "vault-version registry digests images prober-image"},
	{"Local kind cluster flags", "cluster kubernetes-version seal fill patches kind-cluster custody-admin"},
	{"Tenancy flags", "tenant-kubeconfig engine terraform terraform-mirror"},
}

func init() {
	cobra.AddTemplateFunc("groupedFlags", groupedFlags)
	cobra.AddTemplateFunc("flagUsages", flagUsages)
}

// flagUsages lists flags without the suffix [=true|false], which pflag adds to every Boolean flag. It hides the
// IsBoolFlag method of their values for that.
func flagUsages(flags *pflag.FlagSet) string {
	plain := pflag.NewFlagSet("", pflag.ContinueOnError)
	plain.SortFlags = false
	flags.VisitAll(func(f *pflag.Flag) {
		listed := *f
		if f.Value.Type() == "bool" {
			listed.Value = struct{ pflag.Value }{f.Value}
		}
		plain.AddFlag(&listed)
	})
	return plain.FlagUsagesWrapped(helpWidth)
}

// groupedFlags returns the help for a command's own flags, with headings.
func groupedFlags(flags *pflag.FlagSet) string {
	remaining := map[string]*pflag.Flag{}
	flags.VisitAll(func(f *pflag.Flag) {
		if !f.Hidden {
			remaining[f.Name] = f
		}
	})
	if len(remaining) <= maxUngroupedFlags {
		return "Flags:\n" + flagUsages(flags)
	}
	var sections []string
	addSection := func(title string, names []string) {
		section := pflag.NewFlagSet(title, pflag.ContinueOnError)
		section.SortFlags = false
		for _, name := range names {
			if f := remaining[name]; f != nil {
				section.AddFlag(f)
				delete(remaining, name)
			}
		}
		if section.HasFlags() {
			sections = append(sections, title+":\n"+flagUsages(section))
		}
	}
	for _, group := range flagGroups {
		addSection(group.title, strings.Fields(group.names))
	}
	addSection("Other flags", slices.Sorted(maps.Keys(remaining)))
	return strings.Join(sections, "\n")
}
