package nextstart

import (
	"context"
	"errors"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/vault/vaulthcl"
)

// CheckFiles verifies that a restarted pod would get its objects, files and volumes, and that its certificate would be
// accepted by the clients and peers that accept the current one.
func (s *Start) CheckFiles(ctx context.Context, c Cluster, live *Running, plugins Catalog, now time.Time) Report {
	var r Report
	next := s.stanzas()
	s.checkObjects(&r)
	objects := len(r.Defects)
	if s.checkTLS(&r, next, now); len(r.Defects) == objects {
		s.checkReplacement(&r, next, live, now)
	}
	s.checkUnmounted(ctx, &r, next, live)
	s.checkOtherFiles(&r, next)
	s.checkOwnCAs(&r, live)
	s.checkPluginDirectory(ctx, &r, next, live.current(), plugins)
	s.checkServiceAccount(&r, c)
	s.checkClaims(&r, c, live)
	for object, content := range s.Contents {
		for i, d := range r.Defects {
			if content.Missing() && d.Topic == RequiredObjects && d.Where == object.String() {
				r.Defects[i].Topic = MissingObjects
			}
		}
	}
	return r
}

const fileExists = `if [ -e "$1" ]; then echo yes; else echo no; fi`

// injectedFile matches the directories in which admission webhooks mount volumes.
var injectedFile = regexp.MustCompile(`^(/var)?/run/|^/(vault|openbao)/secrets/|^/etc/(certs|ssl)/`)

// checkUnmounted reports a file of a listener or a seal that is on no volume and not in the image.
func (s *Start) checkUnmounted(ctx context.Context, r *Report, next stanzas, live *Running) {
	current, onlyManifests := live.current(), len(live.pods) == 0
	if !onlyManifests && (current.err != nil || s.Vault().Image != current.vault.Image) {
		return
	}
	files := s.sealFiles()
	for _, l := range vaulthcl.TCPListeners(next.Listeners) {
		if cert, key := listenerTLS.cert, listenerTLS.key; !l.Plaintext {
			files = append(files, startupFile{l.Attributes[cert], cert, l.File.Name}, startupFile{l.Attributes[key], key, l.File.Name})
		}
	}
	for _, f := range files {
		name, setting := f.path, f.setting
		if mount, _ := podspec.MountOf(s.Vault(), name); mount != nil || !path.IsAbs(name) || !podspec.Literal(name) || s.scriptsMention(path.Dir(name)) {
			continue
		}
		if onlyManifests {
			if stockImage.MatchString(s.Vault().Image) && !injectedFile.MatchString(name) {
				r.failFor(notMounted.Of(path.Dir(name)).With(path.Base(name)), TLS, f.where, "%s is %s, which is on no volume, and the image has no such file", setting, name)
			}
		} else if mount, _ := podspec.MountOf(current.vault, name); mount != nil {
			if !s.upToDate(current.pod) && slices.ContainsFunc(podspec.VolumeReferences(podspec.VolumeNamed(current.pod.Spec, mount.Name), s.Namespace), func(ref podspec.Reference) bool { return ref.Name != "" }) {
				r.fail("tls-volume-removed/"+setting, TLS, s.workloadName(), "no longer mounts volume %s, which provides %s for %s", mount.Name, name, setting)
			}
		} else if found, err := current.shell(ctx, fileExists, name); err != nil {
			r.skip(TLS, tlsFiles, execFailed(current, err))
		} else if strings.TrimSpace(found) == "no" && s.upToDate(current.pod) {
			r.fail("tls-file-missing/"+setting, TLS, f.where, "%s is %s, which is on no volume and does not exist in pod %s", setting, name, current.pod.Name)
		}
	}
}

// checkOtherFiles looks for the license, and for the credentials and certificates of the storage and the seal.
func (s *Start) checkOtherFiles(r *Report, next stanzas) {
	require := func(name, user string) {
		if f, err := s.FileAt(name); name != "" && errors.Is(err, podspec.ErrNoFile) && !r.lacksFile(name) {
			r.failMissingFile(RequiredObjects, f.Source, name, user)
		}
	}
	if license := s.Variable("VAULT_LICENSE", "VAULT_LICENSE_PATH"); license.Name == "VAULT_LICENSE_PATH" {
		require(license.Value, license.Origin())
	} else if name, _ := next.Setting("license_path"); license.Name == "" && license.Err == nil {
		require(name, "license_path")
	}
	for _, one := range slices.Concat(next.EffectiveStorage(), next.Seals) {
		switch one.Type {
		case "gcpckms", "gcs", "spanner":
			if name := one.Attributes["credentials"]; name != "" {
				require(name, "the setting credentials")
			} else if v := s.Variable("GOOGLE_APPLICATION_CREDENTIALS"); v.Err == nil {
				require(v.Value, v.Origin())
			}
		case "consul", "etcd", "mysql":
			if one.Type != "consul" || one.Attributes["scheme"] == "https" || strings.HasPrefix(one.Attributes["address"], "https://") {
				names := tlsSettings{"tls_cert_file", "tls_key_file", "tls_ca_file"}
				s.checkPair(r, one.Attributes, names)
				s.checkCA(r, one.Attributes, names)
			}
		}
	}
	for _, f := range s.sealFiles() {
		require(f.path, f.setting)
	}
}

// checkOwnCAs reports a missing CA file of an unsealer or a readiness probe in Vault's pod. For manifests, CheckClients
// evaluates the probes.
func (s *Start) checkOwnCAs(r *Report, live *Running) {
	for _, c := range append(s.Sidecars(), s.Vault()) {
		name := s.Environment(c)["VAULT_CACERT"].Value
		needed := s.UnsealsDirectly(c) || len(live.pods) > 0 && slices.ContainsFunc(s.CommandsOf(c, podspec.Readiness), isRequiredRequest)
		if f, err := s.FileIn(c, name); needed && errors.Is(err, podspec.ErrNoFile) && !r.lacksFile(name) {
			r.failMissingFile(TLS, f.Source, name, "VAULT_CACERT of container "+c.Name)
		}
	}
}

func (s *Start) checkServiceAccount(r *Report, c Cluster) {
	name := s.serviceAccount()
	if name == "default" { // Kubernetes recreates it
		return
	}
	switch err := c.serviceAccount(name); {
	case apierrors.IsNotFound(err):
		r.fail("service-account-missing", ServiceAccount, "ServiceAccount "+s.Namespace+"/"+name, "does not exist, so Kubernetes would not create a new pod")
	case err != nil:
		r.skip(ServiceAccount, "ServiceAccount "+name, requestFailed("get serviceaccounts", err))
	}
}

// checkClaims reports a PVC that a recreated pod could not use. A StatefulSet creates its own PVCs if they are missing.
func (s *Start) checkClaims(r *Report, c Cluster, live *Running) {
	seen := map[string]bool{}
	for _, pod := range s.pods() {
		for i, v := range pod.Spec.Volumes {
			fromTemplate := i >= len(s.Spec.Volumes)
			if v.PersistentVolumeClaim == nil || seen[v.PersistentVolumeClaim.ClaimName] || fromTemplate && len(live.pods) == 0 {
				continue
			}
			name := v.PersistentVolumeClaim.ClaimName
			seen[name] = true
			where := "PVC " + s.Namespace + "/" + name
			switch claim, err := c.claim(name); {
			case apierrors.IsNotFound(err) && fromTemplate:
			case apierrors.IsNotFound(err):
				r.fail("pvc-missing", Volumes, where, "does not exist, so a new pod would stay Pending")
			case err != nil:
				r.skip(Volumes, "the PVCs", requestFailed("get persistentvolumeclaims", err))
				return
			case claim.DeletionTimestamp != nil:
				r.fail("pvc-terminating", Volumes, where, "is Terminating, so Kubernetes deletes it as soon as its pod stops; set the reclaim policy of PersistentVolume %s to Retain to keep the data", claim.Spec.VolumeName)
			case claim.Status.Phase == corev1.ClaimLost:
				r.fail("pvc-lost", Volumes, where, "has lost its PersistentVolume %s, so a new pod could not mount it", claim.Spec.VolumeName)
			}
		}
	}
}
