package setup

import (
	"cmp"
	"regexp"
	"strconv"
	"strings"

	"github.com/vaultproof/vaultproof/deploy/nightly"
	"github.com/vaultproof/vaultproof/pkg/kustomize"
	"github.com/vaultproof/vaultproof/suites/internal/command/retrieve"
)

const unsetRegistry = "set-your-registry.invalid" // the placeholder in deploy/nightly

var (
	// ownNames matches the names of the objects that each Vault needs for itself. All Vaults share the webhook's Secret.
	ownNames         = regexp.MustCompile(`(?m)(^  name|claimName|configMap(Ref)?:\s+name): vaultproof-\w+$`)
	avoidedNamespace = regexp.MustCompile(`(namespaces:\s+- )vault`) // in the anti-affinity of the CronJob's pods
)

// nightlyManifests returns the overlay own-vault with the user's values.
func nightlyManifests(opts Options) (string, error) {
	objects, err := kustomize.Build(nightly.FS, "overlays/own-vault", nil)
	if err != nil {
		return "", err
	}
	registry, suffix := strings.TrimSuffix(opts.Registry, "/"), strings.TrimPrefix(opts.CronJob, retrieve.CronJob)
	values := []string{
		unsetRegistry + "\n", strconv.Quote(registry) + "\n", unsetRegistry, registry,
		`CLUSTER_NAME: ""`, "CLUSTER_NAME: " + strconv.Quote(opts.ClusterName),
		"-namespace=vault", "-namespace=" + opts.Namespace, "-trials=5", "-trials=" + strconv.Itoa(cmp.Or(opts.Trials, 5)),
	}
	if suffix != "" { // a later hour, because the first Vault's run can drain this Vault's nodes
		values = append(values, "schedule: 30 1 ", "schedule: 30 3 ")
	}
	overlay, err := objects.YAML()
	text := avoidedNamespace.ReplaceAllString(string(overlay), "${1}"+strconv.Quote(opts.Namespace))
	text = strings.NewReplacer(values...).Replace(ownNames.ReplaceAllString(text, "${0}"+suffix))
	return "# The CronJob injects faults every night, so all clients of the Vault see outages.\n" + text, err
}
