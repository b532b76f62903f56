// Package setup adapts the manifests and policies in deploy to a user's Vault, for `vaultproof setup`.
package setup

import (
	"crypto/sha256"
	"fmt"
	"regexp"
	"slices"
	"strings"

	batchv1 "k8s.io/api/batch/v1"
	rbacv1 "k8s.io/api/rbac/v1"

	"github.com/vaultproof/vaultproof/deploy/access"
	"github.com/vaultproof/vaultproof/deploy/audit"
	"github.com/vaultproof/vaultproof/suites/internal/cli/retrieve"
)

// Job is a task that the manual describes.
type Job string

// The jobs.
const (
	Audit    Job = "audit"
	Failover Job = "failover"
	Gate     Job = "gate"
	Drill    Job = "drill"
	Upgrade  Job = "upgrade"
	Rollback Job = "rollback"

	Nightly      Job = "nightly" // the failover test
	NightlyAudit Job = "nightly audit"
	NightlyDrill Job = "nightly drill"
)

var parts = map[Job]access.Parts{
	Failover: access.Failover, Nightly: access.Failover, NightlyDrill: access.UpgradeRehearse,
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
	// Backup is the gs:// or s3:// prefix of a nightly drill; empty for the stack's snapshots.
	Backup string
	// AllowSealAccess passes the flag of that name to a nightly drill.
	AllowSealAccess bool

	// Installed is the job's CronJob for this Vault, if it has one. CronJobs are those of all jobs and Vaults.
	Installed *batchv1.CronJob
	CronJobs  []batchv1.CronJob
	// Stack means that the Vault is the hardened stack, and OtherKeyStore that its key store is not Google's.
	Stack, OtherKeyStore bool
}

// Policy returns the job's Vault policy.
func (j Job) Policy() string {
	if j == Audit || j == NightlyAudit {
		return audit.Policy
	}
	return parts[j].Policy()
}

// Manifests returns what the job needs in Kubernetes, in the order in which it must be applied.
func (j Job) Manifests(opts Options) (text string, err error) {
	if j.Scheduled() {
		text, err = j.cronJobManifests(opts)
	}
	return j.roles(opts, j.suffix(opts)) + text, err
}

// suffix gives each job, Vault and user its own bindings, so that applying or deleting them affects no other. The
// audit shares no role with another job.
func (j Job) suffix(opts Options) string {
	if j == Audit {
		return userSuffix(opts.User)
	}
	return fmt.Sprintf("-for-%s-%.4x", strings.ReplaceAll(string(j), " ", "-"), sha256.Sum256([]byte(opts.Namespace+"/"+opts.User)))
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

// subject returns who gets the job's roles. A nightly audit or drill has its own service account, so that it has no
// other job's roles, Vault policy or cloud identity.
func (j Job) subject(opts Options) rbacv1.Subject {
	subject := rbacv1.Subject{Kind: rbacv1.ServiceAccountKind, Namespace: access.Namespace, Name: access.Account}
	switch {
	case opts.User != "":
		return rbacv1.Subject{APIGroup: rbacv1.GroupName, Kind: rbacv1.UserKind, Name: opts.User}
	case j == Audit:
		subject.Namespace, subject.Name = opts.Namespace, "vaultproof-audit"
	case j.hasOwnAccount():
		subject.Name = retrieve.NameFor(cronJobPrefixes[j], opts.Namespace)
	}
	return subject
}

func (j Job) hasOwnAccount() bool { return j == NightlyAudit || j == NightlyDrill }

// source returns the job's roles and bindings as deploy has them.
func (j Job) source(opts Options) []byte {
	needed := parts[j]
	if opts.ChaosMesh && (j == Failover || j == Nightly) {
		needed = needed.WithChaosMesh()
	}
	if opts.OtherKeyStore && (j == Nightly || j == NightlyDrill) {
		needed = needed.WithKeyStore()
	}
	if opts.Stack && j == NightlyAudit {
		needed = access.StackLogin
	}
	if j == Audit || j == NightlyAudit {
		return slices.Concat(audit.RBAC, audit.Bindings(opts.Namespace), needed.RBAC(opts.Namespace))
	}
	return needed.RBAC(opts.Namespace)
}

// ownAccount replaces the namespace and the service account of the source.
const ownAccount = `apiVersion: v1
kind: Namespace
metadata:
  name: vaultproof-system
  labels: {app.kubernetes.io/managed-by: vaultproof, pod-security.kubernetes.io/enforce: restricted}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: %s, namespace: vaultproof-system}
automountServiceAccountToken: false
---
`

// roles appends suffix to the names of the bindings. It edits the text, because decoding would drop the comments that
// state each role's risk.
func (j Job) roles(opts Options, suffix string) string {
	documents := slices.DeleteFunc(strings.Split(string(j.source(opts)), "\n---\n"), func(document string) bool {
		return (opts.User != "" || j.hasOwnAccount()) && strings.Contains(document, "\nkind: ServiceAccount\n") ||
			j.hasOwnAccount() && strings.Contains(document, "\nkind: Namespace\n") ||
			opts.NoSecrets && secretsDocument.MatchString(document)
	})
	text := bindingHead.ReplaceAllString(strings.TrimSpace(strings.Join(documents, "\n---\n"))+"\n", "${1}"+suffix+"${4}")
	switch subject := j.subject(opts); {
	case opts.User != "":
		return bindingSubjects.ReplaceAllLiteralString(text,
			fmt.Sprintf("subjects: [{apiGroup: rbac.authorization.k8s.io, kind: User, name: %q}]", subject.Name))
	case j.hasOwnAccount():
		return fmt.Sprintf(ownAccount, subject.Name) + bindingSubjects.ReplaceAllLiteralString(text,
			fmt.Sprintf("subjects: [{kind: ServiceAccount, name: %s, namespace: %s}]", subject.Name, subject.Namespace))
	}
	return text
}
