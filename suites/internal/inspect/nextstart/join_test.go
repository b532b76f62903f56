package nextstart

import (
	"regexp"
	"testing"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
)

// joinWith replaces the retry_join blocks.
func (d *deployment) joinWith(settings string) {
	data := d.Contents[configObject].Data
	data["vault.hcl"] = regexp.MustCompile(`retry_join \{[^}]*\}`).ReplaceAll(data["vault.hcl"], nil)
	if settings != "" {
		d.edit(`path = "/vault/data"`, "path = \"/vault/data\"\nretry_join {\nleader_ca_cert_file = \"/vault/tls/ca.crt\"\n"+settings+"\n}")
	}
}

func TestCheckJoin(t *testing.T) {
	const (
		ca         = `leader_ca_cert_file = "/vault/tls/ca.crt"`
		serverName = "\nleader_tls_servername = \"vault.example.com\""
		discovery  = `auto_join = "provider=k8s namespace=vault label_selector=\"app=vault\""`
	)
	cases{
		"unchanged":          {func(*deployment) {}, nil},
		"only manifests":     {(*deployment).manifestsOnly, nil},
		"no retry_join":      {func(d *deployment) { d.joinWith("") }, []string{"warn has no retry_join"}},
		"only the first pod": {func(d *deployment) { d.joinWith(`leader_api_addr = "https://vault-0.vault-internal:8200"`) }, []string{"warn no other pod than vault-0"}},
		"only the first pod, with an unknown CA": {func(d *deployment) {
			d.joinWith(`leader_api_addr = "https://vault-0.vault-internal:8200"`)
			d.replace(ca, "")
		}, []string{"warn the image must trust", "warn no other pod than vault-0"}},
		"the active Service": {func(d *deployment) {
			d.joinWith(`leader_api_addr = "https://vault-active.vault.svc.cluster.local:8200"` + serverName)
		}, nil},
		"an unknown Service port":    {func(d *deployment) { d.joinWith(`leader_api_addr = "https://vault-active"` + serverName) }, []string{"fail Service vault-active has no port 443"}},
		"an external address":        {func(d *deployment) { d.joinWith(`leader_api_addr = "https://vault.example.com"`) }, []string{"warn cannot be verified"}},
		"a missing Service":          {func(d *deployment) { d.replace("vault-internal", "peers") }, []string{"fail vault-0, vault-1, vault-2 could not join the Raft cluster: retry_join https://vault-0.peers:8200: Service vault/peers does not exist"}},
		"another namespace":          {func(d *deployment) { d.replace("vault-internal", "vault-internal.old.svc") }, []string{"fail Service old/vault-internal does not exist"}},
		"another namespace, offline": {func(d *deployment) { d.manifestsOnly(); d.replace("vault-internal", "vault-internal.old.svc") }, []string{"warn namespace old", "warn namespace old"}},
		"a wrong selector":           {func(d *deployment) { d.services[0].Spec.Selector = map[string]string{"app": "old"} }, []string{"fail selects no Vault pod"}},
		"a selector for one pod": {func(d *deployment) {
			d.joinWith(`leader_api_addr = "https://vault-0.vault-internal:8200"`)
			d.services[0].Spec.Selector = map[string]string{"statefulset.kubernetes.io/pod-name": "vault-1"}
		}, []string{"fail selects no pod vault-0"}},
		"no selector": {func(d *deployment) { d.services[0].Spec.Selector = nil }, []string{"fail selects no Vault pod"}},
		"more blocks than pods": {func(d *deployment) {
			d.edit("retry_join", "retry_join { leader_api_addr = \"https://vault-4.vault-internal:8200\" }\nretry_join")
		}, []string{"warn 1 of 3 retry_join blocks cannot work"}},
		"http":                {func(d *deployment) { d.replace("https://", "http://") }, []string{"fail the scheme HTTP,"}},
		"https without TLS":   {func(d *deployment) { d.manifestsOnly(); d.replace("tls_key_file", "tls_disable = 1\ntls_key_file") }, []string{"fail the scheme HTTPS,"}},
		"the cluster port":    {func(d *deployment) { d.replace("internal:8200", "internal:8201") }, []string{"fail no listener on port 8201"}},
		"a wrong name":        {func(d *deployment) { d.replace(ca, ca+"\nleader_tls_servername = \"vault\"") }, []string{"fail not valid for vault;"}},
		"a wrong CA":          {func(d *deployment) { d.Contents[tlsObject].Data["ca.crt"] = d.otherCA().PEM() }, []string{"fail the CA in Secret vault/tls, key ca.crt rejects"}},
		"no CA":               {func(d *deployment) { d.replace(ca, ""); d.Spec.Containers[0].Image = "hashicorp/vault:1.21.4" }, []string{"fail not from a public CA"}},
		"no CA, custom image": {func(d *deployment) { d.replace(ca, "") }, []string{"warn the image must trust", "warn the image must trust"}},
		"auto_join":           {func(d *deployment) { d.joinWith(discovery + serverName) }, nil},
		"auto_join by IP":     {func(d *deployment) { d.joinWith(discovery) }, []string{"fail set leader_tls_servername"}},
		"auto_join in AWS":    {func(d *deployment) { d.joinWith(`auto_join = "provider=aws secret_access_key=s3cr3t"`) }, []string{"warn cannot be verified"}},
		"no default class":    {func(d *deployment) { d.classes = nil }, []string{"fail the cluster has no default"}},
		"a deleted class":     {func(d *deployment) { d.workload.claims[0].Spec.StorageClassName = new("fast") }, []string{"fail StorageClass fast, which does not exist"}},
		"static volumes":      {func(d *deployment) { d.classes, d.claims["data-vault-0"].Annotations = nil, nil }, []string{"warn until an administrator creates"}},
		"a host alias for another name": {func(d *deployment) {
			d.Spec.HostAliases = []corev1.HostAlias{{IP: "192.0.2.7", Hostnames: []string{"kms.example.com"}}}
		}, nil},
		"a host alias for the leader": {func(d *deployment) {
			d.Spec.HostAliases = []corev1.HostAlias{{IP: "192.0.2.7", Hostnames: []string{"leader"}}}
			d.joinWith(`leader_api_addr = "https://Leader:8200"`)
		}, []string{"warn cannot be verified"}},
		"classes are hidden": {func(d *deployment) {
			d.cluster.storageClasses = func() ([]storagev1.StorageClass, error) { return nil, errForbidden }
		}, []string{"gap lacks permission"}},
	}.run(t, func(d *deployment) Report { return d.CheckJoin(d.cluster, d.live, d.now) })
}
