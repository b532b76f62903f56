package upgrade

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/version"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/assess"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/nextstart"
	"github.com/vaultproof/vaultproof/suites/internal/vaultversion"
)

// The checks that only manifests have.
const (
	ImmutableID = "immutable-fields"
	downgradeID = "downgrade"
)

var (
	immutableCheck = Change{ID: ImmutableID, Effect: EffectStart, Title: "the new manifests can be applied to the existing workload"}
	downgradeCheck = Change{ID: downgradeID, Effect: EffectStart, Title: "the new version is not older than the current one"}
	sameDataCheck  = Change{ID: NextStartID, Effect: EffectStart, Title: "the new manifests work with the existing data, Raft servers and clients"}
)

// ManifestIDs returns the IDs that the findings of [CheckManifests], [Check] and a rehearsal can have.
func ManifestIDs(changes []Change) []string {
	ids := slices.Concat(reservedIDs, []string{
		ImmutableID, downgradeID, report.RehearseNewID, report.RehearseBackID, report.RehearseKeysID, report.BackupAgeID,
	})
	for _, c := range changes {
		ids = append(ids, c.ID)
	}
	return ids
}

// ManifestResult is the result of [CheckManifests].
type ManifestResult struct {
	// From and To are empty if the tag of the image is not a version.
	From, To string
	// Image is the new image if it is in another repository than the current one.
	Image string
	// Uncovered explains why the list of changes does not cover this upgrade; empty if it does, or if the image stays.
	Uncovered string
	// Checks are failed for each of Findings, and skipped or inconclusive if manifests cannot decide them.
	Checks   []report.Check
	Findings []Finding
	// Defects are the findings with causes of their own, by check.
	Defects  map[string][]assess.Defect
	Warnings []string
}

// Fail adds a defect to the check [ImmutableID] or [NextStartID].
func (m *ManifestResult) Fail(id string, d assess.Defect) {
	c := &m.Checks[slices.IndexFunc(m.Checks, func(c report.Check) bool { return c.ID == id })]
	m.Defects[id] = append(m.Defects[id], d)
	if c.Status != report.Failed {
		c.Status, c.Reason = report.Failed, d.Where+": "+d.What
	}
}

// CheckManifests is the part of [Check] that manifests can decide. Both targets come from [target.FindInManifests].
// base has the manifests that run now, and is nil if next has them. to is a version or an image that replaces the one
// in next, and may be empty if base is set.
func CheckManifests(ctx context.Context, base, next *target.Target, to string, changes []Change) (*ManifestResult, error) {
	found, err := manifestFacts(ctx, next)
	if err != nil {
		return nil, err
	}
	current := found
	if base != nil {
		if current, err = manifestFacts(ctx, base); err != nil {
			return nil, err
		}
	}
	r := &Result{Product: current.product(), ToProduct: found.product(), From: current.version, To: found.version}
	if to != "" {
		image, err := vaultversion.ImageFor(found.image, to)
		if err != nil {
			return nil, err
		}
		_, r.To = kube.SplitTag(image)
		r.ToProduct = productIn(image, found.image, r.ToProduct)
	}
	found.version, found.runsWithoutIPCLock = current.version, current.runsWithoutIPCLock
	result := &ManifestResult{From: r.From, To: r.To, Defects: map[string][]assess.Defect{}}
	currentRepository, _ := kube.SplitTag(current.image)
	newRepository, _ := kube.SplitTag(found.image)
	if newRepository != currentRepository {
		result.Image = found.image
	}
	if err := result.compareVersions(r, found, changes, to != ""); err != nil {
		return nil, err
	}
	if to == "" && found.image == current.image {
		result.Uncovered = ""
	}
	if base != nil {
		err = result.compareWorkloads(ctx, base, next)
	}
	slices.SortFunc(result.Checks, func(a, b report.Check) int { return cmp.Compare(a.ID, b.ID) })
	return result, err
}

func (f *facts) product() string {
	if f.openBao {
		return target.ProductOpenBao
	}
	return target.ProductVault
}

func manifestFacts(ctx context.Context, t *target.Target) (*facts, error) {
	traits, err := t.Traits(ctx)
	if err != nil {
		return nil, err
	}
	start, err := nextstart.ReadManifests(ctx, t)
	if err != nil {
		return nil, err
	}
	f := &facts{container: t.Container, unread: map[part]string{}, version: traits.Version, openBao: traits.Product == target.ProductOpenBao}
	if err := f.readPods(ctx, t); err != nil {
		return nil, err
	}
	f.podNamespace, f.objects, f.pod.Volumes, f.image = start.Namespace, start.Contents, start.Spec.Volumes, f.vault().Image
	f.config = map[string]string{}
	config := start.Config()
	for _, file := range config.Files {
		f.config[file.Name()] = string(file.Data)
	}
	if config.Incomplete != nil && !start.DevMode() {
		f.unread[partConfig] = config.Incomplete.Error()
	}
	if err := f.envFromError(); err != nil {
		f.unread[partVariables] = err.Error()
	}
	for _, part := range authenticatedParts {
		f.unread[part] = "run vaultproof gate on the cluster"
	}
	return f, nil
}

// compareVersions searches for the changes between the versions. requested means that the user named the new one.
func (m *ManifestResult) compareVersions(r *Result, found *facts, changes []Change, requested bool) error {
	from, badFrom := version.ParseGeneric(r.From)
	to, badTo := version.ParseGeneric(r.To)
	switch {
	case requested && badTo != nil:
		return errors.New("the tag in --to is not a Vault version: specify a version, such as --to 2.0.4")
	case requested && badFrom != nil:
		return errors.New("--to requires the current version, but the tag of Vault's image is not a version: pin the image to one")
	case badFrom != nil || badTo != nil:
		m.Uncovered = "the tag of Vault's image is not a version"
		m.Checks = append(m.Checks, unlistedCheck.check(report.Skipped, m.Uncovered))
		return nil
	case r.Product == r.ToProduct && to.LessThan(from) && requested:
		return vaultversion.NotOlder(r.From, to.String())
	case r.Product == r.ToProduct && to.LessThan(from):
		m.add(downgradeCheck, "the new version is older, and Vault does not support a downgrade", "restore a snapshot that was taken before the upgrade",
			[]Hit{{"container " + found.container, fmt.Sprintf("its image changes from %s to %s", r.From, r.To), causeOf(r.From, r.To)}})
		return nil
	}
	r.classifyAll(changes, found, from, to)
	m.Uncovered = r.uncovered(from, to)
	// OPS-18 reports an invalid configuration.
	m.Findings = slices.DeleteFunc(slices.Clone(r.Findings), func(f Finding) bool { return f.ID == configurationID })
	m.Checks = slices.DeleteFunc(r.checks(), func(c report.Check) bool { return c.ID == configurationID })
	return nil
}

// add records a check, which fails if there are hits.
func (m *ManifestResult) add(c Change, problem, fix string, hits []Hit) {
	if len(hits) == 0 {
		m.Checks = append(m.Checks, c.check(report.Passed, ""))
		return
	}
	m.Checks = append(m.Checks, c.check(report.Failed, hitsText(hits)))
	c.Title, c.Fix = problem, fix
	m.Findings = append(m.Findings, Finding{c, hits})
}

func (m *ManifestResult) compareWorkloads(ctx context.Context, base, next *target.Target) error {
	before, err := immutableFields(ctx, base)
	if err != nil {
		return err
	}
	after, err := immutableFields(ctx, next)
	if err != nil {
		return err
	}
	var rejected, lost []Hit
	if base.Namespace == next.Namespace && base.Workload() == next.Workload() {
		for _, field := range changedFields(before, after) {
			rejected = append(rejected, Hit{next.Workload(), "spec." + field + " changes, but it is immutable", causeOf("spec." + field)})
		}
	} else if traits, _ := base.Traits(ctx); len(before.VolumeClaimTemplates) > 0 && (traits.Storage == "" || traits.DataInFolder()) {
		lost = append(lost, Hit{next.Workload(), fmt.Sprintf("it replaces %s in namespace %s, so its pods get new, empty PVCs", base.Workload(), base.Namespace), causeOf("replaces", base.Namespace, base.Workload())})
	}
	m.add(immutableCheck, "the API server will reject the update",
		"revert the change, or delete the workload with --cascade=orphan before you apply it; existing PVCs keep their size and class", rejected)

	compared, err := compareRevisions(ctx, base, next)
	if err != nil {
		return err
	}
	m.Warnings = compared.Warnings
	for _, d := range compared.Defects {
		if d.Cause.Legacy {
			lost = append(lost, Hit{d.Where, d.What, d.Cause})
		}
	}
	if len(lost) == 0 && len(compared.Gaps) > 0 {
		var gaps []string
		for _, g := range compared.Gaps {
			gaps = append(gaps, g.What+": "+g.Why)
		}
		m.Checks = append(m.Checks, sameDataCheck.check(report.Skipped, strings.Join(gaps, "; ")))
	} else {
		m.add(sameDataCheck, "a restarted pod would not find or unseal Vault's data", "revert the change, or migrate the storage or the seal as a separate step", lost)
	}
	for _, d := range compared.Defects {
		if !d.Cause.Legacy {
			m.Fail(NextStartID, d)
		}
	}
	return nil
}

// immutableFields returns the fields of the workload that cannot be updated, with the defaults of the API server.
func immutableFields(ctx context.Context, t *target.Target) (appsv1.StatefulSetSpec, error) {
	if t.Deployment != "" {
		deployment, err := t.Client.AppsV1().Deployments(t.Namespace).Get(ctx, t.Deployment, metav1.GetOptions{})
		if err != nil {
			return appsv1.StatefulSetSpec{}, err
		}
		return appsv1.StatefulSetSpec{Selector: deployment.Spec.Selector}, nil
	}
	set, err := t.Client.AppsV1().StatefulSets(t.Namespace).Get(ctx, t.StatefulSet, metav1.GetOptions{})
	if err != nil {
		return appsv1.StatefulSetSpec{}, err
	}
	set.Spec.PodManagementPolicy = cmp.Or(set.Spec.PodManagementPolicy, appsv1.OrderedReadyPodManagement)
	for i := range set.Spec.VolumeClaimTemplates {
		claim := &set.Spec.VolumeClaimTemplates[i]
		claim.TypeMeta, claim.Status = metav1.TypeMeta{}, corev1.PersistentVolumeClaimStatus{}
		claim.Spec.VolumeMode = cmp.Or(claim.Spec.VolumeMode, new(corev1.PersistentVolumeFilesystem))
	}
	return set.Spec, nil
}

func changedFields(before, after appsv1.StatefulSetSpec) (changed []string) {
	for _, field := range []struct {
		name string
		same bool
	}{
		{"selector", equality.Semantic.DeepEqual(before.Selector, after.Selector)},
		{"serviceName", before.ServiceName == after.ServiceName},
		{"podManagementPolicy", before.PodManagementPolicy == after.PodManagementPolicy},
		{"volumeClaimTemplates", equality.Semantic.DeepEqual(before.VolumeClaimTemplates, after.VolumeClaimTemplates)},
	} {
		if !field.same {
			changed = append(changed, field.name)
		}
	}
	return changed
}
