package vaultcopy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"time"

	"github.com/hashicorp/vault/api"
	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/vaultcopy/behavior"
	"github.com/vaultproof/vaultproof/suites/internal/vaultversion"
)

// Options configure Run.
type Options struct {
	// To is the new version, such as 2.0.4, or an image. If it is empty, the rehearsal is a restore drill, which
	// requires Snapshot or Archive.
	To string
	// Snapshot is a file, a pipe or - to restore instead of a new snapshot; empty for a new one.
	Snapshot string
	// Archive replaces Snapshot. The caller closes it.
	Archive *Archive
	// MaxAge is the age above which a backup fails a drill; zero for any age.
	MaxAge time.Duration
	// Keys replace the target's unseal or recovery keys. Run overwrites them.
	Keys [][]byte
	// InSandbox means that the target is an empty Vault in a sandbox, which only supplies the configuration of a drill.
	InSandbox bool
	// AllowSealAccess gives the copies of an auto-unsealed Vault the seal's credentials and egress to its key service.
	AllowSealAccess bool
	// SealSecret names a Secret in Vault's namespace whose keys override the seal's environment variables.
	SealSecret string
	// SealAddresses are the IP addresses of a key service outside the cluster. They must serve nothing else.
	SealAddresses []netip.Addr
	// ProberImage runs the TokenReview stand-in, and the proxy for a gcpckms or azurekeyvault seal.
	// Without it, the prober is streamed into Vault's image.
	ProberImage string
	// Registry is a mirror of the new image, with an optional path. It defaults to the current image's registry.
	// The PostgreSQL stand-in comes from there too, or else from Docker Hub.
	Registry string
	// Accepted are the user's accepted findings. Only that of report.RehearseKeysID changes the answer.
	Accepted []report.Acceptance
	// Timeout ends the rehearsal. Its resources are then deleted, even if this process was killed.
	Timeout time.Duration
	// Test, if set, is the user's own test of the copy on the new version. An error is a finding. See Command.
	Test func(ctx context.Context, copied Copy) error
	// Tamper, if set, is called with an admin client of each copy before the comparison. Tests use it to damage the copy.
	Tamper func(ctx context.Context, copied *api.Client) error
}

// session is a drill or a rehearsal in progress.
type session struct {
	*copyNamespace
	original *original
	past     *past // nil until the isolation of a copy is confirmed
	backup   *past // nil unless a backup is restored
	result   *Result
	tamper   func(context.Context, *api.Client) error
	test     func(context.Context, Copy) error
	// baseline has the responses of the copy on the current version. If it is nil, notRecorded may have the reason.
	baseline    *behavior.Baseline
	notRecorded string
}

// purpose identifies the role of a copy in the rehearsal, and is also the name of its Job.
type purpose string

const (
	forRollback purpose = "back"
	forUpgrade  purpose = "new"
	// forUserTest is a separate copy, because the requests to the others point roles and auth methods at stand-ins.
	forUserTest purpose = "test"
)

// Run tests a rollback to the current version on one copy of a Vault, and an upgrade on another. Without a version, it
// only restores a backup. It does not change the Vault, and returns ErrCluster if the cluster fails. Unless there is a
// backup, call [VerifyPermissions] first.
func Run(ctx context.Context, t *target.Target, opts Options) (result *Result, err error) {
	if opts.Snapshot != "" {
		opts.Archive, err = OpenArchive(ctx, opts.Snapshot)
		if err != nil {
			return nil, err
		}
		defer opts.Archive.Close()
	}
	if opts.To == "" && opts.Archive == nil {
		return nil, errors.New("a rehearsal requires a version to upgrade to, or a snapshot file for a restore drill")
	}
	template, err := t.Template(ctx)
	if err != nil {
		return nil, err
	}
	active, err := t.Active(ctx)
	if err != nil {
		return nil, fmt.Errorf("a copy requires a Vault that is serving requests: %w", err)
	}
	present, image, err := images(template.Spec, active.Pod.Spec, t.Container, opts)
	if err != nil {
		return nil, err
	}
	o, err := examine(ctx, t, active.Pod, opts)
	if err != nil {
		return nil, err
	}
	defer o.wipe()
	if !vaultversion.NamesImage(opts.To) { // the version of an image is checked when the copy runs
		if err := vaultversion.NotOlder(o.version, opts.To); err != nil {
			return nil, err
		}
	}
	r := &session{original: o, tamper: opts.Tamper, test: opts.Test}
	r.result = newResult(o.version, opts)
	defer r.closeSnapshot()
	if a := opts.Archive; a != nil {
		if r.result.rejects(a.openWith(ctx, o)) {
			r.result.Back.Image = present
			if !r.result.Drill {
				r.result.New = Trial{Image: image, Untried: snapshotUnverified}
			}
			return r.result, nil
		}
		r.backup = a.past()
		if opts.InSandbox {
			o.clusterID = ""
		} else {
			o.token, _ = t.ProvisionerToken(ctx) // optional if the keys are available
		}
	}
	until := time.Now().Add(opts.Timeout)
	ctx, cancel := context.WithDeadline(ctx, until)
	defer cancel()
	slog.Info("creating a namespace for copies of this Vault", "until", until.Format(time.TimeOnly))
	p, err := newNamespace(ctx, t, template.Spec, o, until, opts.InSandbox)
	if err != nil {
		return nil, err
	}
	defer func() {
		switch left := p.remove(ctx); {
		case left == nil:
		case result != nil:
			result.Unread = append(result.Unread, Unread{Part: "cleanup of the copies", Why: left.Error()})
		default:
			err = errors.Join(err, left)
		}
	}()
	r.copyNamespace = p
	p.standIns = standIns{registry: opts.Registry, proberImage: opts.ProberImage}
	if o.seal != nil {
		slog.Info("verifying the key service", "host", o.seal.service.host)
		if err := p.grantSeal(ctx); err != nil {
			return nil, err
		}
		r.result.noteAutoUnseal(o.seal.service)
		if o.seal.login != nil {
			r.result.Unread = append(r.result.Unread, Unread{
				Part: "the seal's own login to the cloud", Why: "the copies use short-lived credentials of the active pod",
			})
		}
	}
	o.dataSize = r.dataSize(ctx, t)
	if err := r.tryVersions(ctx, present, image); err != nil {
		return nil, err
	}
	r.result.To = r.result.New.Version
	r.result.noteUnprobed(p.unprobed)
	if !r.result.Drill {
		r.tryUserTest(ctx, image) // last, because it may use up the timeout
	}
	return r.result, nil
}

// images returns the running image and the target image. The template may already have the target, after an
// interrupted upgrade or because `helm upgrade` replaces no pods with HashiCorp's chart.
func images(template, running corev1.PodSpec, container string, opts Options) (present, next string, err error) {
	present = kube.Container(running, container).Image
	if opts.To == "" {
		return present, "", nil
	}
	next, err = vaultversion.ImageFor(kube.Container(template, container).Image, opts.To)
	return present, kube.InRegistry(opts.Registry, next), err
}

const snapshotUnverified = "skipped because the snapshot was not verified on the current version"

// tryVersions tests a copy on each version. The current version comes first, because the new one has to decrypt and
// verify its output. With a backup, that copy is the drill, and the reference for the new version.
func (r *session) tryVersions(ctx context.Context, present, next string) (err error) {
	r.result.Back, err = r.tryCurrentVersion(ctx, present)
	if err != nil || r.result.Drill {
		return err
	}
	switch why := r.result.Back.Untried; {
	case r.backup != nil && (r.backup.has == nil || why != ""):
		r.result.New = Trial{Image: next, Untried: snapshotUnverified}
	case why != "":
		r.result.New = Trial{Image: next, Untried: "skipped because the copy on the current version was not tested: " + why}
	default:
		r.result.New, err = r.try(ctx, forUpgrade, next)
		if err == nil && r.backup == nil {
			r.result.applyControl()
		}
	}
	return err
}

// closeSnapshot discards a snapshot that the rehearsal has created.
func (r *session) closeSnapshot() {
	if r.past != nil && (r.backup == nil || r.past.withoutAudit) {
		_ = r.past.snapshot.Close()
	}
}

// try restores the snapshot into a copy on an image and compares it with the original. Failures of Vault are recorded
// in the trial, while an error aborts the rehearsal.
func (r *session) try(ctx context.Context, p purpose, image string) (Trial, error) {
	if r.seal == nil {
		return r.tryCopy(ctx, p, image)
	}
	return r.seal.withCredential(ctx, image, func() (Trial, error) { return r.tryCopy(ctx, p, image) })
}

func (r *session) tryCopy(ctx context.Context, p purpose, image string) (Trial, error) {
	trial, job := Trial{Image: image}, string(p)
	if r.past != nil && r.past.withoutAudit {
		job += "-unaudited" // the objects of the first copy keep their names
	}
	slog.Info("starting a copy", "image", image)
	begin := time.Now()
	c, err := r.newCopies(ctx, r.original, job, image)
	if err != nil {
		return trial, err
	}
	for _, container := range c.pods[0].Status.ContainerStatuses {
		trial.ImageID = container.ImageID
	}
	trial.Pods = len(c.pods)
	vault := c.raft()
	err = r.fill(ctx, c, vault, &trial, begin, p)
	if errors.Is(err, errForeignPolicy) { // delete the copy without delay
		trial.Untried = err.Error()
		return trial, r.deleteJob(ctx, job)
	}
	if errors.Is(err, errAuditUnknown) {
		return trial, cmp.Or(r.deleteJob(ctx, job), err)
	}
	if err != nil || len(trial.Refused) > 0 {
		if taken := c.taken(ctx); taken != nil {
			return trial, taken
		}
	}
	var refused *refusal
	switch {
	case errors.As(err, &refused) && p == forRollback && r.backup != nil && !vault.received:
		trial.Untried = "an empty copy on the current version failed, which is not caused by the snapshot: " + err.Error()
	case errors.As(err, &refused):
		trial.Stopped = true
		trial.Refused = append(trial.Refused, Hit{Where: refused.Where, What: refused.What})
	case errors.Is(err, ErrOpen), errors.Is(err, errNoAccess), errors.Is(err, errUnusable), errors.Is(err, errDeadlock):
		trial.Untried = err.Error()
	case err != nil:
		return trial, err
	}
	return trial, r.deleteJob(ctx, job) // makes room for the next copy
}

func (r *session) fill(ctx context.Context, c *copies, vault *raftCopy, trial *Trial, begin time.Time, p purpose) error {
	for _, name := range vault.names {
		if err := vault.awaitAnswer(ctx, name); err != nil {
			return err
		}
	}
	if err := vault.withClient(vault.names[0], "", func(client *api.Client) error {
		status, err := client.Sys().SealStatusWithContext(ctx)
		if err != nil {
			return err
		}
		trial.Version = status.Version
		if p == forRollback {
			return requireSameVersion(r.original.version, trial)
		}
		return vaultversion.NotOlder(r.original.version, trial.Version)
	}); err != nil {
		return err
	}
	ready := time.Now()
	slog.Info("verifying that the copy is isolated from the network")
	if err := r.witness(ctx, c); err != nil {
		return err
	}
	if err := r.takeSnapshot(ctx); err != nil {
		return err
	}
	for _, resource := range []nodeResource{nodeMemory, nodeDisk} {
		if err := resource.check(ctx, c.pods, r.past.snapshot.Size(), c.output); err != nil {
			return err
		}
	}
	return c.whileIsolated(ctx, func(ctx context.Context) error { return r.exercise(ctx, vault, trial, ready.Sub(begin), p) })
}

// requireSameVersion rejects a rollback to a version other than the current one. The image tag may have moved since
// Vault's pods started.
func requireSameVersion(present string, t *Trial) error {
	if t.Version == present {
		return nil
	}
	return &refusal{"image " + t.Image, fmt.Sprintf("the image now contains Vault %s, but the pods run %s, so a rollback would change their version. First pin the pods to an image tag that stays at %s", t.Version, present, present)}
}

// exercise restores the snapshot into an isolated copy and tests it. started is how long its pods took to start.
func (r *session) exercise(ctx context.Context, vault *raftCopy, trial *Trial, started time.Duration, p purpose) error {
	slog.Info("restoring the snapshot", "version", trial.Version, "bytes", r.past.snapshot.Size())
	begin := time.Now()
	open, err := vault.restore(ctx, r.original, r.past)
	if open > 0 {
		trial.Open = (started + open).Seconds()
	}
	if err != nil {
		return err
	}
	trial.Whole = (started + time.Since(begin)).Seconds()
	if r.tamper != nil {
		if err := vault.withClient(vault.names[0], r.past.token, func(client *api.Client) error { return r.tamper(ctx, client) }); err != nil {
			return err
		}
	}
	if p == forUserTest {
		admin, err := r.adminAccess(ctx, vault)
		if err != nil {
			return err
		}
		return r.runUserTest(ctx, vault, admin, trial)
	}
	if p == forUpgrade && len(vault.names) > 1 {
		if err := r.measureOutage(ctx, vault); err != nil {
			return err
		}
	}
	if r.result.Drill {
		return r.useBackup(ctx, vault, trial)
	}
	if err := r.compareData(ctx, vault, trial); err != nil {
		return err
	}
	// The remaining steps write to the copy, so they come after the comparison of its data.
	if p == forRollback {
		return r.recordBehavior(ctx, vault)
	}
	return r.testNewVersion(ctx, vault, trial)
}

// compareData compares a copy with the original. The first copy of a backup becomes the reference instead.
func (r *session) compareData(ctx context.Context, vault *raftCopy, trial *Trial) (err error) {
	if r.past.has == nil {
		slog.Info("reading the contents of the snapshot")
		if r.past.has, err = vault.survey(ctx, r.past.token); err == nil {
			r.result.count(r.past.has)
		}
		return err
	}
	slog.Info("comparing the copy with the original")
	return r.compare(ctx, vault, trial)
}

// measureOutage records the outage of a leader change in the copy.
func (r *session) measureOutage(ctx context.Context, vault *raftCopy) error {
	slog.Info("stepping down the active pod of the copy")
	outage, err := vault.stepDown(ctx, r.past.token)
	if errors.Is(err, errNoFailover) {
		r.result.Unread = append(r.result.Unread, Unread{Part: "failover", Why: err.Error(), Blocks: true})
		return nil
	}
	if err != nil {
		return err
	}
	r.result.Outage = outage.Seconds()
	if has := r.past.has; len(has.has[partLeases]) > 0 || has.unread[partLeases] != nil {
		r.result.Unread = append(r.result.Unread, Unread{
			Part: "the exact outage",
			Why: "it can be shorter in your Vault, because a step-down in the copy waits " +
				"for the revocation of expired leases, which cannot reach their services",
		})
	}
	return nil
}

// takeSnapshot takes the snapshot, once.
func (r *session) takeSnapshot(ctx context.Context) (err error) {
	if r.past != nil {
		return nil
	}
	if r.backup != nil {
		r.past, r.result.SnapshotBytes = r.backup, r.backup.snapshot.Size()
		return nil
	}
	slog.Info("taking a snapshot of the running Vault")
	if r.past, err = r.original.takeSnapshot(ctx, time.Until(r.until)); err != nil {
		return err
	}
	r.result.SnapshotBytes = r.past.snapshot.Size()
	r.result.count(r.past.has)
	return nil
}

// compare reads all of the copy through its first pod, and the mounts through each of the others. Standbys forward
// every request to the active pod, so a second full reading would return the same data.
func (r *session) compare(ctx context.Context, c *raftCopy, trial *Trial) error {
	want := r.past.has
	for _, pod := range c.names {
		var found []difference
		readAt := time.Now()
		err := c.withClient(pod, r.past.token, func(client *api.Client) error {
			copied, err := takeWithRetry(ctx, client, want)
			if err == nil {
				readAt, found = time.Now(), compare(want, copied)
			}
			return err
		})
		if err != nil {
			return err
		}
		if found, err = r.original.dropExpired(ctx, found, r.past.at, readAt); err != nil {
			return err
		}
		if hits := describeDifferences(found); len(hits) > 0 {
			trial.Refused = append(trial.Refused, hits...)
			return nil // the other pods would report the same
		}
		want = want.mountsOnly()
	}
	return nil
}
