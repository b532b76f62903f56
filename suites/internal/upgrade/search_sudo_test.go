package upgrade

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/util/version"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

// policyOf returns a policy with a rule for each "PATH CAPABILITY...".
func policyOf(rules ...string) (text string) {
	for _, rule := range rules {
		path, capabilities, _ := strings.Cut(rule, " ")
		text += fmt.Sprintf("path %q { capabilities = [\"%s\"] }\n", path, strings.ReplaceAll(capabilities, " ", `", "`))
	}
	return text
}

func TestPoliciesThatANewReleaseBreaks(t *testing.T) {
	const tune, merge, denial = "auth-tune-needs-sudo", "entity-merge-needs-sudo", "denied-letter-case"
	const found, manual, passed = report.Failed, report.Skipped, report.Passed
	for _, c := range []struct {
		id    string
		want  report.Status
		rules []string
	}{
		{tune, found, []string{"sys/mounts/auth/tenant-* read"}},
		{tune, found, []string{"/sys/mounts/auth/{{identity.entity.name}}/tune update"}},
		{tune, found, []string{"sys/mounts/* read update", "sys/auth/* update sudo"}},
		{tune, found, []string{"sys/mounts/auth/tenant-* read", "sys/mounts/auth/+/tune read sudo"}}, // the first takes precedence
		{tune, found, []string{"team/sys/mounts/auth/* read"}},
		{tune, manual, []string{"sys/* read"}},
		{tune, passed, []string{"sys/mounts/* read", "sys/auth/* update sudo", "sys/mounts/auth/+/tune read sudo"}},
		{tune, passed, []string{"sys/mounts/auth/* read", "sys/mounts/auth/+/tune read sudo"}},
		{tune, passed, []string{"sys/mounts/auth/ci/* read", "sys/mounts/auth/ci/tune read sudo"}},
		{tune, passed, []string{"sys/mounts/auth/* read", "sys/mounts/auth/* sudo"}},
		{tune, passed, []string{"sys/mounts/auth/+ read", "sys/mounts/auth/* deny", "sys/mounts/+/tune read"}},
		{merge, found, []string{"identity/entity/merge update"}},
		{merge, manual, []string{"identity/* update"}},
		{merge, passed, []string{"identity/* read list"}},
		{merge, passed, []string{"identity/* update", "identity/entity/merge update sudo"}},
		{denial, found, []string{"kv/data/Team/* read", "kv/data/team/* deny"}},
		{denial, manual, []string{"kv/* read", "kv/data/example deny"}},
		{denial, manual, []string{"kv/+/app read", "kv/Data/* deny"}},
		{denial, passed, []string{"kv/Data/* read", "sys/* deny"}},
	} {
		f := &facts{policies: map[string]string{"ci": policyOf(c.rules...)}, below: []*facts{{namespace: "team/"}}}
		r := judged(t, f, "2.0.1", "2.2.2")
		if got := statusOf(r, c.id); got != c.want {
			t.Errorf("%s with %q: got %q, want %q", c.id, c.rules, got, c.want)
		}
		if blocks := slices.Contains(blockers(r), c.id); blocks != (c.want == found) {
			t.Errorf("%s with %q: blocks the upgrade: %t", c.id, c.rules, blocks)
		}
	}
}

func TestEveryNewRequirementOfSudoIsAChange(t *testing.T) {
	// These endpoints have required sudo since they were added.
	added := []string{"sys/reporting/", "sys/config/oauth-resource-server/", "sys/activation-flags/oauth-resource-server/", "pki/keys/"}
	text, err := os.ReadFile("../../../fixtures/internal/policies/testdata/sudo-paths.txt")
	testutil.Must(t, err)
	tested := 0
	for line := range strings.Lines(string(text)) {
		fields := strings.Fields(line)
		isAdded := slices.ContainsFunc(added, func(prefix string) bool { return strings.HasPrefix(line, prefix) })
		if len(fields) < 2 || !strings.Contains(fields[0], "/") || isAdded || version.MustParse(fields[1]).EqualTo(oldestListed) {
			continue
		}
		tested++
		f := &facts{policies: map[string]string{"ci": policyOf(fields[0] + " read update")}}
		found := func(finding Finding) bool {
			return strings.HasSuffix(finding.ID, "-needs-sudo") && slices.Contains(finding.Introduced, fields[1])
		}
		if !slices.ContainsFunc(judged(t, f, "1.16.0", fields[1]).Findings, found) {
			t.Errorf("no change finds a rule for %s without the sudo that Vault %s requires", fields[0], fields[1])
		}
	}
	if tested == 0 {
		t.Error("no path was tested")
	}
}
