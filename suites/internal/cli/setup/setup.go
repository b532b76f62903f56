// Package setup adapts the manifests and policies in deploy to a user's Vault, for `vaultproof setup`.
package setup

import (
	"crypto/sha256"
	"fmt"
	"regexp"
	"slices"
	"strings"

	batchv1 "k8s.io/api/batch/v1"

	"github.com/vaultproof/vaultproof/deploy/access"
	"github.com/vaultproof/vaultproof/deploy/audit"
)

// Job is a task that the manual describes.
type Job string

// The jobs.
const (
	Audit    Job = "audit"
	Failover Job = "failover"
	Nightly  Job = "nightly"
	Gate     Job = "gate"
	Drill    Job = "drill"
	Upgrade  Job = "upgrade"
	Rollback Job = "rollback"
)

var parts = map[Job]access.Parts{
	Failover: access.Failover, Nightly: access.Failover,
	Gate: access.UpgradeGate, Drill: access.UpgradeRehearse, Upgrade: access.UpgradeRun, Rollback: access.Rollback,
}

// Options describe the user's cluster.
type Options struct {
	// Namespace is Vault's.
	Namespace string
	// User gets the roles instead of a service account.
	User string
	// ChaosMesh adds the roles for the faults that require it.
	ChaosMesh bool
	// NoSecrets omits the audit's access to Secrets.
	NoSecrets bool

	// Registry, ClusterName and Trials configure the nightly CronJob.
	Registry, ClusterName string
	Trials                int
	// Installed is this Vault's CronJob, if it has one. CronJobs are those of all Vaults.
	Installed *batchv1.CronJob
	CronJobs  []batchv1.CronJob
}

// Policy returns the job's Vault policy.
func (j Job) Policy() string {
	if j == Audit {
		return audit.Policy
	}
	return parts[j].Policy()
}

// Manifests returns what the job needs in Kubernetes, in the order in which it must be applied.
func (j Job) Manifests(opts Options) (text string, err error) {
	if j == Nightly {
		text, err = nightlyManifests(opts)
	}
	return j.roles(opts, j.suffix(opts)) + text, err
}

// suffix gives each job, Vault and user its own bindings, so that applying or deleting them affects no other. The
// audit shares no role with another job.
func (j Job) suffix(opts Options) string {
	if j == Audit {
		return userSuffix(opts.User)
	}
	return fmt.Sprintf("-for-%s-%.4x", j, sha256.Sum256([]byte(opts.Namespace+"/"+opts.User)))
}

func userSuffix(user string) string {
	if user == "" {
		return ""
	}
	return fmt.Sprintf("-%.4x", sha256.Sum256([]byte(user)))
}

var (
	secretsDocument = regexp.MustCompile(`(?m)name: vaultproof-audit-secrets(}|\nrules:)$`)
	bindingHead     = regexp.MustCompile(`(kind: (\w*RoleBinding)\nmetadata:\n  name: (\S+))(\n  namespace: "?([\w-]+))?`)
	bindingSubjects = regexp.MustCompile(`(?m)^subjects: .*`)
)

// roles appends suffix to the names of the bindings. It edits the text, because decoding would drop the comments that
// state each role's risk.
func (j Job) roles(opts Options, suffix string) string {
	source := parts[j].RBAC(opts.Namespace)
	if j == Audit {
		source = slices.Concat(audit.RBAC, audit.Bindings(opts.Namespace))
	} else if opts.ChaosMesh && (j == Failover || j == Nightly) {
		source = parts[j].WithChaosMesh().RBAC(opts.Namespace)
	}
	documents := slices.DeleteFunc(strings.Split(string(source), "\n---\n"), func(document string) bool {
		return opts.User != "" && strings.Contains(document, "\nkind: ServiceAccount\n") ||
			opts.NoSecrets && secretsDocument.MatchString(document)
	})
	text := bindingHead.ReplaceAllString(strings.TrimSpace(strings.Join(documents, "\n---\n"))+"\n", "${1}"+suffix+"${4}")
	if opts.User == "" {
		return text
	}
	return bindingSubjects.ReplaceAllLiteralString(text,
		fmt.Sprintf("subjects: [{apiGroup: rbac.authorization.k8s.io, kind: User, name: %q}]", opts.User))
}
