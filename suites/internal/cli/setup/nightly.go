package setup

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	batchv1 "k8s.io/api/batch/v1"

	"github.com/vaultproof/vaultproof/deploy/nightly"
	"github.com/vaultproof/vaultproof/pkg/kube/kustomize"
	"github.com/vaultproof/vaultproof/suites/internal/cli/retrieve"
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
	name, schedule := retrieve.NameFor(opts.Namespace), freeSchedule(opts.CronJobs)
	if opts.Installed != nil {
		name, schedule = opts.Installed.Name, opts.Installed.Spec.Schedule
	}
	registry, suffix := strings.TrimSuffix(opts.Registry, "/"), strings.TrimPrefix(name, retrieve.CronJob)
	values := []string{
		unsetRegistry + "\n", strconv.Quote(registry) + "\n", unsetRegistry, registry,
		`CLUSTER_NAME: ""`, "CLUSTER_NAME: " + strconv.Quote(opts.ClusterName),
		"-namespace=vault", "-namespace=" + opts.Namespace, "-trials=5", "-trials=" + strconv.Itoa(cmp.Or(opts.Trials, 5)),
		"schedule: " + dailyAt(1), "schedule: " + strconv.Quote(schedule),
	}
	overlay, err := objects.YAML()
	text := avoidedNamespace.ReplaceAllString(string(overlay), "${1}"+strconv.Quote(opts.Namespace))
	text = strings.NewReplacer(values...).Replace(ownNames.ReplaceAllString(text, "${0}"+suffix))
	return "# The CronJob injects faults every night, so all clients of the Vault see outages.\n" + text, err
}

func dailyAt(hour int) string { return fmt.Sprintf("30 %d * * *", hour) }

// freeSchedule returns the first of every second hour without a run, because a run can drain another Vault's nodes.
func freeSchedule(others []batchv1.CronJob) string {
	hour := 1
	taken := func(c batchv1.CronJob) bool { return c.Spec.Schedule == dailyAt(hour) }
	for hour < 23 && slices.ContainsFunc(others, taken) {
		hour += 2
	}
	return dailyAt(hour)
}
