package nextstart

import (
	"context"
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/go-secure-stdlib/parseutil"
	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/vault/vaulthcl"
)

var restartsPods = regexp.MustCompile(`rollout\s+restart|delete\s+pods?\b`)

const reloadInterval = "tls_reload_interval"

// withoutReloadInterval matches the images that ignore reloadInterval.
var withoutReloadInterval = regexp.MustCompile(`(^|/)vault(-enterprise)?:([01]\.|2\.[01]\b)|bao\b`)

// reloadsEvery returns how often Vault itself loads the certificate of a listener again, or 0 if it does not.
func (s *Start) reloadsEvery(l vaulthcl.Listener) time.Duration {
	if withoutReloadInterval.MatchString(s.Vault().Image) {
		return 0
	}
	every, _ := parseutil.ParseDurationSecond(l.Attributes[reloadInterval]) // an invalid value reloads nothing
	return every
}

// CheckRenewal warns about a certificate that cert-manager renews, or any other file that changes, and that Vault would
// not load again.
func (s *Start) CheckRenewal(ctx context.Context, t *target.Target, c Cluster) (r Report) {
	byJob := slices.ContainsFunc(readHelpers(ctx, t, s.Namespace, "batch/cronjobs"), func(job helper) bool {
		return slices.ContainsFunc(job.pod.Spec.Containers, func(c corev1.Container) bool {
			return sendsHangup.MatchString(job.pod.Script(c)) || restartsPods.MatchString(job.pod.Script(c))
		})
	})
	for _, l := range vaulthcl.TCPListeners(s.stanzas().Listeners) {
		const stale = "Vault serves the old certificate until it expires, although cert-manager renews Certificate %s: %s"
		switch name, reloader := s.requestedCertificate(c, l).Metadata.Name, s.reloader(s.pods()[0], l); {
		case name == "" || l.Plaintext || byJob || l.Enabled("tls_auto_reload"):
		case reloader == "":
			r.Warn(stale, name, "nothing sends SIGHUP or restarts the pods; set "+reloadInterval+" from Vault 2.2, or add a loop that sends SIGHUP when the file changes")
		case strings.HasPrefix(reloader, "the controller") && s.workload.onDelete:
			r.Warn(stale, name, "with updateStrategy OnDelete, "+reloader+" restarts no pod; send SIGHUP when the file changes")
		}
	}
	s.warnAboutSubPaths(&r)
	return r
}

// warnAboutSubPaths reports the mounts through which Vault would keep an old file. A ConfigMap counts only if Vault is
// known to read the mount, because it may be a script or a file for operators.
func (s *Start) warnAboutSubPaths(r *Report) {
	if s.reloadController() != "" && !s.workload.onDelete {
		return // it recreates the pods
	}
	// With a checksum in the pod template, a chart recreates the pods when it changes their configuration.
	rolls := !s.workload.onDelete && slices.ContainsFunc(slices.Collect(maps.Keys(s.workload.template.Annotations)),
		func(key string) bool { return strings.Contains(key, "checksum") })
	config, named := s.Config(), fmt.Sprint(environmentOf(&s.Pod, s.Vault(), corev1.Pod{}))
	for _, f := range slices.Concat(config.Files, config.Scripted) {
		named += "\n" + string(f.Data)
		if !rolls {
			named += "\n" + f.Path
		}
	}
	for _, m := range s.Vault().VolumeMounts {
		volume := podspec.VolumeNamed(s.Spec, m.Name)
		sources := podspec.VolumeReferences(volume, s.Namespace)
		read := volume.ConfigMap == nil || strings.Contains(named, path.Clean(m.MountPath)) || systemRoots.MatchString(m.MountPath)
		if m.SubPath+m.SubPathExpr != "" && read && (len(sources) > 0 || volume.Projected != nil || volume.CSI != nil) {
			r.Warn("%s: volume %s is mounted at %s with subPath, so the kubelet never updates that file, and Vault keeps the old content "+
				"until its pod is recreated: mount the directory instead", s.workloadName(), m.Name, m.MountPath)
		}
	}
}

// systemRoots matches the directories from which Vault loads the CAs that it trusts by default.
var systemRoots = regexp.MustCompile(`^/etc/(ssl|pki)/`)

// renewsTokens matches a sidecar that may renew the token of a seal.
var renewsTokens = regexp.MustCompile(`(vault|bao)\S*[- ](agent|proxy)\b|renew`)

var sealTokenExpires = conformance.Cause{
	ID: "seal-token-not-renewed", Risk: conformance.RiskOutage,
	Fix: "Let Vault renew the token of the transit seal: remove disable_renewal and its variable.",
}

// CheckSealLifetime warns about credentials of the seal that expire while Vault runs. The end date of a transit seal's
// token is stored in the other Vault, and reading it would require using the token.
func (s *Start) CheckSealLifetime() (r Report) {
	for _, seal := range s.Seals() {
		switch {
		case seal.Type == "transit":
			s.checkTransitRenewal(&r, seal)
		case seal.Type == "awskms" && (seal.Has("session_token") || s.Variable("AWS_SESSION_TOKEN").Name != ""):
			r.Warn("%s: the seal uses an AWS session token, which expires within 36 hours: use workload identity", seal.File.Name)
		}
	}
	return r
}

func (s *Start) checkTransitRenewal(r *Report, seal vaulthcl.Block) {
	const expires = "the seal's token expires unless another program renews it, and then no pod unseals"
	row := report.Expiry{Kind: "token", Name: "the token of the transit seal", Detail: "its end date is stored in the transit Vault; "}
	renewer := s.workload.template.Annotations["vault.hashicorp.com/agent-inject"] == "true" ||
		slices.ContainsFunc(s.Sidecars(), func(c corev1.Container) bool {
			return renewsTokens.MatchString(c.Name + "\n" + c.Image + " " + s.Script(c))
		})
	switch disabled := s.SettingOf(seal, "disable_renewal"); {
	case disabled.Enabled():
		row.Detail += "Vault does not renew it"
		if !renewer {
			r.WarnOf(sealTokenExpires, "%s: with disable_renewal, "+expires, disabled.Where)
		}
	case disabled.Known:
		row.Detail += "it must be periodic"
	default:
		row.Detail += "whether Vault renews it is unknown"
		if seal.Enabled("disable_renewal") && !renewer {
			r.WarnOf(sealTokenExpires, "%s: with disable_renewal, and unless %s overrides that, "+expires, seal.File.Name, disabled.Where)
		} else if disabled.Variable != "" || disabled.InFile {
			r.Omitted = append(r.Omitted, "whether the transit seal renews its token, because "+disabled.Where+" cannot be read")
		}
	}
	r.Row(row)
}
