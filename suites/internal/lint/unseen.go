package lint

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube/manifest"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/nextstart"
)

// The causes of a configuration that was not seen.
const (
	configAbsent    = "configuration-not-in-input"
	configAtRunTime = "configuration-written-at-run-time"
)

func (f Finding) unseen() bool { return f.Check == inputID && f.Cause != "" }

// addUnseen fails the run if a part of Vault's configuration is unknown, because any defect may be in that part.
func (b *builder) addUnseen(start *nextstart.Start) {
	c := report.Check{ID: inputID, Level: report.Must, Status: report.Passed}
	if reason := hiddenConfig(start); reason != nil {
		f := report.Finding{Cause: configAtRunTime, Object: b.target.Workload(), Observed: []string{reason.Error()}, Advice: &report.Advice{
			Rank: int(conformance.RiskData), Problem: "Vault's configuration is written at run time, so it was not seen",
			Fix: "Mount the configuration from a ConfigMap or a Secret. Or check the running Vault with vaultproof audit, and accept this finding.",
		}}
		f.Detail = strings.Join(start.Config().Paths, ",") // the reason names only one unseen source
		unread, ok := errors.AsType[nextstart.AbsentError](reason)
		if ok && slices.Contains(start.Absent(), unread.Object) {
			f.Object = string(unread.Object.Kind) + " " + unread.Object.Name
		}
		if errors.Is(reason, podspec.ErrNotInManifests) {
			f.Cause, f.Advice.Problem = configAbsent, "Vault's configuration is in an object that the input lacks, so it was not seen"
			f.Advice.Fix = "Pass the manifest of that object as another argument, decrypted if it is encrypted. Or accept this finding."
			if b.subject.store.withheld[unread.Object] {
				f.Advice.Problem = "Vault's configuration is in a Secret whose values are encrypted or substituted later, so it was not seen"
				f.Observed = []string{unread.Object.String() + " does not have its final values in the manifests"}
			}
		} else if i := slices.IndexFunc(start.Spec.InitContainers, func(c corev1.Container) bool { return strings.Contains(reason.Error(), "container "+c.Name+" ") }); i >= 0 {
			f.Advice.Problem = fmt.Sprintf("Vault's configuration is written at run time by init container %s, so it was not seen", start.Spec.InitContainers[i].Name)
		}
		c.Status, c.Reason, c.Findings = report.Failed, reason.Error(), []report.Finding{f}
	}
	b.judged.Checks = append(b.judged.Checks, c)
	b.addFindings(c, []string{"args", "command"})
}

// hiddenConfig returns why a part of Vault's configuration is unknown, or nil. An absent object in envFrom, which
// usually holds the credentials of a seal, counts only if there is no other configuration.
func hiddenConfig(start *nextstart.Start) error {
	config := start.Config()
	if config.Incomplete == nil || start.DevMode() {
		return nil
	}
	if len(config.Files) == 0 {
		return config.Incomplete
	}
	return start.WithoutUnreadEnvFrom(start).Config().Incomplete
}

// notesOf describes what the input lacks, and how to supply it.
func notesOf(set *manifest.Set, s subject) (notes []string) {
	const most = 10
	if namespace := s.store.namespace; s.store.get("", "namespaces", "", namespace).source.Unstructured == nil && !s.vault.Derived() {
		notes = append(notes, plain(fmt.Sprintf("Not checked: the Pod Security label of Namespace %[1]s, which is not in the manifests. "+
			"To check it, also pass its manifest or the output of kubectl --context CONTEXT get namespace %[1]s -o yaml.", namespace)))
	}
	var absent, withheld []string
	for _, o := range s.start.Absent() {
		if s.store.withheld[o] {
			withheld = append(withheld, o.String())
		} else {
			absent = append(absent, o.String())
		}
	}
	if len(withheld) > 0 {
		notes = append(notes, plain("Not checked: the contents of "+strings.Join(withheld, ", ")+", whose values in the manifests are "+
			"encrypted, empty or substituted later. To check them, pass the final values, such as the output of sops --decrypt."))
	}
	if len(absent) > 0 {
		notes = append(notes, plain("Not checked: the contents of "+strings.Join(absent, ", ")+", which Vault's pods require and the manifests lack. "+
			"To check them, also pass their manifests."))
	}
	// Those that are named after Vault come first, because they may explain a finding.
	skipped := slices.Clone(set.Skipped)
	rank := func(text string) int { return slices.Index([]bool{vaultPath.MatchString(text), true}, true) }
	slices.SortStableFunc(skipped, func(a, b string) int { return rank(a) - rank(b) })
	for _, skipped := range skipped[:min(most, len(skipped))] {
		notes = append(notes, plain("Skipped: "+skipped))
	}
	if len(set.Skipped) > most {
		notes = append(notes, fmt.Sprintf("Skipped %d more files and directories that are not rendered manifests", len(set.Skipped)-most))
	}
	return notes
}

// noteExemptions prints what the run takes on trust, because it would otherwise look like a pass.
func (b *builder) noteExemptions(traits target.Traits) {
	exemptible := []string{"ISO-01", "ISO-04", "ISO-05", "ISO-06", "TLS-05"} // something outside the manifests may do their job
	exempt := slices.DeleteFunc(b.checksWith(NotChecked), func(c Check) bool {
		return c.Reason == "" || c.Reason == definedElsewhere || !slices.Contains(exemptible, c.ID) // the second has its own note
	})
	for _, line := range byReason(exempt, "") {
		b.Notes = append(b.Notes, "Not checked: "+line)
	}
	if traits.Unsealer != "" && !traits.AutoUnseal() {
		b.Notes = append(b.Notes, plain("Not checked: OPS-19: only a cluster shows whether "+traits.Unsealer+" unseals a restarted pod"))
	}
}

// warnAboutOtherNamespaces reports the objects that select Vault's pods by name from a namespace without any workload.
// They were most likely meant for Vault's namespace.
func (s *store) warnAboutOtherNamespaces(set *manifest.Set) {
	used := map[string]bool{"": true, s.namespace: true}
	for _, o := range set.Objects {
		used[o.GetNamespace()] = used[o.GetNamespace()] || o.GroupVersionKind().Group == "apps"
	}
	for _, o := range set.Objects {
		spec, _ := o.Object["spec"].(map[string]any)
		if !used[o.GetNamespace()] && !placeholderPattern.MatchString(o.GetNamespace()+s.namespace) &&
			slices.Contains([]string{"PodDisruptionBudget", "NetworkPolicy", "Service"}, o.GetKind()) &&
			selectsVault.MatchString(fmt.Sprint(spec["selector"], spec["podSelector"])) {
			s.warn(o, []string{"metadata", "namespace"}, "%s is ignored, because Vault is in namespace %s: "+
				"correct its namespace or, if Vault is deployed there, pass --namespace %s", o, s.namespace, o.GetNamespace())
		}
	}
}

// vaultPath matches a sentence that starts with a path that has the product's name.
var vaultPath = regexp.MustCompile(`^\S*(vault|openbao)`)

// selectsVault matches a printed selector with the product's name as a value.
var selectsVault = regexp.MustCompile(`[:\[](vault|openbao)[ \]]`)
