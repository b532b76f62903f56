package nextstart

import (
	"context"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
)

func TestCheckFiles(t *testing.T) {
	cases{
		"unchanged":             {func(*deployment) {}, nil},
		"only manifests":        {(*deployment).manifestsOnly, nil},
		"a renewed certificate": {func(d *deployment) { d.issue(d.ca, 20*time.Hour, podNames...) }, nil},
		"a wrong key":           {func(d *deployment) { d.Contents[tlsObject].Data["tls.key"] = newPair(d.t).Key }, []string{"fail Secret vault/tls, key tls.key: the private key does not match"}},
		"a missing Secret":      {func(d *deployment) { d.Contents[sealObject] = podspec.Content{Err: errNotFound} }, []string{"fail (missing objects)"}},
		"a missing key":         {func(d *deployment) { delete(d.Contents[sealObject].Data, "token") }, []string{"fail (required objects)"}},
		"a forbidden Secret":    {func(d *deployment) { d.Contents[tlsObject] = podspec.Content{Err: errForbidden} }, []string{"gap lacks permission", "gap lacks permission"}},
		"another CA":            {func(d *deployment) { d.issue(d.otherCA(), time.Hour, podNames...) }, []string{"fail leader_ca_cert_file (Secret vault/tls, key ca.crt) accepts"}},
		"another CA that is trusted": {func(d *deployment) {
			other := d.otherCA()
			d.issue(other, time.Hour, podNames...)
			d.live.clientCA = append(d.live.clientCA, other.PEM()...)
			d.Contents[tlsObject].Data["ca.crt"] = d.live.clientCA
		}, []string{"warn issuer changes"}},
		"a peer's name is lost":  {func(d *deployment) { d.issue(d.ca, time.Hour, "vault-0.vault-internal") }, []string{"fail not valid for vault-1.vault-internal,"}},
		"an unused name is lost": {func(d *deployment) { d.issue(d.ca, time.Hour, podNames[0]) }, []string{"warn not valid for vault.example.com"}},
		"the TLS volume is not mounted": {func(d *deployment) {
			d.workload.revision = "2"
			d.Spec.Containers[0].VolumeMounts[1].MountPath = "/tls"
		}, []string{"fail no longer mounts volume tls", "fail no longer mounts volume tls", "gap tls.crt", "gap tls.key", "gap ca.crt"}},
		"a path outside all volumes": {func(d *deployment) {
			d.replace("/vault/tls/tls.key", "/etc/tls.key")
			d.live.pods[0].shell = func(context.Context, string, ...string) (string, error) { return "no\n", nil }
		}, []string{"fail /etc/tls.key, which is on no volume", "gap /etc/tls.key"}},
		"a missing license":        {func(d *deployment) { d.setEnv("VAULT_LICENSE_PATH", "/vault/tls/license") }, []string{"fail /vault/tls/license, which variable VAULT_LICENSE_PATH requires"}},
		"a missing ServiceAccount": {func(d *deployment) { d.cluster.serviceAccount = func(string) error { return errNotFound } }, []string{"fail ServiceAccount vault/vault: does not exist"}},
		"a hidden ServiceAccount":  {func(d *deployment) { d.cluster.serviceAccount = func(string) error { return errForbidden } }, []string{"gap lacks permission"}},
		"a missing PVC":            {func(d *deployment) { d.Spec.Volumes = append(d.Spec.Volumes, claim("audit", "audit")) }, []string{"fail PVC vault/audit: does not exist"}},
		"a PVC that is recreated":  {func(d *deployment) { delete(d.claims, "data-vault-2") }, nil},
		"a deleted PVC":            {func(d *deployment) { d.claims["data-vault-1"].DeletionTimestamp = new(metav1.Now()) }, []string{"fail PVC vault/data-vault-1: is Terminating"}},
	}.run(t, func(d *deployment) Report { return d.CheckFiles(d.t.Context(), d.cluster, d.live, Catalog{}, d.now) })
}

func TestCheckReload(t *testing.T) {
	renew := func(d *deployment) { d.issue(d.ca, 100*time.Hour, podNames...) }
	reloading := func(d *deployment) {
		d.Spec.Containers = append(d.Spec.Containers, corev1.Container{Name: "watch", Command: []string{"sh", "-c", "inotifywait /vault/tls; pkill -HUP vault"}})
		d.start()
		renew(d)
	}
	cases{
		"unchanged":            {func(*deployment) {}, nil},
		"only manifests":       {(*deployment).manifestsOnly, []string{"gap no initialized"}},
		"renewed":              {renew, []string{"fail kubectl --context CONTEXT -n vault exec vault-0 -c vault -- sh -c 'kill -HUP"}},
		"renewed and reloaded": {func(d *deployment) { renew(d); d.start() }, nil},
		"one pod is left": {func(d *deployment) {
			old := d.live.pods[2]
			renew(d)
			d.start()
			d.live.pods[2] = old
		}, []string{"fail but pod vault-2 still serves"}},
		"a reloader has time": {reloading, []string{"warn container watch is expected to reload it"}},
		"a reloader is late":  {func(d *deployment) { reloading(d); d.touch(tlsObject, reloadWithin) }, []string{"fail pods vault-0, vault-1, vault-2 still serve"}},
		"a controller restarts the pods": {func(d *deployment) {
			d.workload.Annotations = map[string]string{"reloader.stakater.com/auto": "true"}
			renew(d)
		}, []string{"warn reloader.stakater.com/auto"}},
		"subPath": {func(d *deployment) {
			d.Spec.Containers[0].VolumeMounts = append(d.Spec.Containers[0].VolumeMounts, corev1.VolumeMount{Name: "tls", MountPath: "/vault/tls/tls.crt", SubPath: "tls.crt"})
			d.start()
			renew(d)
		}, []string{"fail delete the pods one at a time"}},
		"a wrong key": {func(d *deployment) { renew(d); d.Contents[tlsObject].Data["tls.key"] = newPair(d.t).Key }, []string{"fail fix that first"}},
		"a forbidden Secret": {func(d *deployment) {
			d.Contents[tlsObject], d.files = podspec.Content{Err: errForbidden}, nil
		}, []string{"gap lacks permission"}},
		"a CSI volume": {func(d *deployment) {
			renew(d)
			d.Spec.Volumes[1].VolumeSource = corev1.VolumeSource{CSI: &corev1.CSIVolumeSource{}}
			for i := range d.live.pods {
				d.live.pods[i].shell = func(context.Context, string, ...string) (string, error) {
					return "1000\n" + string(d.Contents[tlsObject].Data["tls.crt"]), nil
				}
			}
		}, []string{"fail file /vault/tls/tls.crt: has a certificate"}},
	}.run(t, func(d *deployment) Report { return d.CheckReload(d.t.Context(), d.live, d.now) })

	d := newDeployment(t)
	renew(d)
	served, mounted := d.live.pods[0].chain[0], firstCertificate(d.Contents[tlsObject].Data["tls.crt"])
	expectReport(t, d.CheckReload(t.Context(), d.live, d.now), "fail Secret vault/tls, key tls.crt: has a certificate that expires on "+
		mounted.NotAfter.UTC().Format(time.RFC3339)+", but pods vault-0, vault-1, vault-2 still serve one that expires on "+served.NotAfter.UTC().Format(time.RFC3339))
}
