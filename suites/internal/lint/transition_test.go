package lint

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/base/issuer"
	"github.com/vaultproof/vaultproof/pkg/testkit/testprogram"
)

func scaledTo(replicas int) []string {
	return []string{"replicas: 3", fmt.Sprint("replicas: ", replicas)}
}

func TestTransitions(t *testing.T) {
	testprogram.Integration(t)
	and := slices.Concat[[]string]
	image := func(name string) []string { return []string{"hashicorp/vault:2.0.4", name} }
	ordinals := func(start string) []string {
		return []string{"replicas: 3", "replicas: 3\n  ordinals: {start: " + start + "}"}
	}
	service := func(fields string) []string {
		return withObjects("{apiVersion: v1, kind: Service, metadata: {name: api}, spec: {selector: {app: vault}, " + fields + "}}")
	}
	claim := func(size string) []string {
		return withObjects("{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: store}, spec: {resources: {requests: {storage: " + size + "}}}}")
	}
	postgres := func(url string) []string { return withStorage("postgresql", `connection_url = "postgres://`+url+`"`) }
	delegator := func(name string) []string {
		return withObjects("{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRoleBinding, metadata: {name: " + name + "}, roleRef: {kind: ClusterRole, name: 'system:auth-delegator'}, subjects: [{kind: ServiceAccount, name: vault, namespace: vault}]}")
	}
	secret := func() []string {
		ca, err := issuer.NewCA("CA", 365*24*time.Hour)
		if err != nil {
			t.Fatal(err)
		}
		pair, err := ca.Server("vault", []string{"*.vault-internal"}, 365*24*time.Hour)
		if err != nil {
			t.Fatal(err)
		}
		return withObjects(fmt.Sprintf("{apiVersion: v1, kind: Secret, metadata: {name: vault-tls}, stringData: {tls.crt: %q, ca.crt: %q, tls.key: %q}}", pair.Cert, ca.PEM(), pair.Key))
	}
	removed := func(kind string) []string {
		return []string{"kind: " + kind + "\nmetadata: {name: vault-labels}", "kind: " + kind + "\nmetadata: {name: other, namespace: other}"}
	}
	const sharedRole = "{apiVersion: rbac.authorization.k8s.io/v1, kind: RoleBinding, metadata: {name: new}, roleRef: {kind: ClusterRole, name: shared}, subjects: [{kind: ServiceAccount, name: vault}]}"
	toGroup := []string{"shared}, subjects: [{kind: ServiceAccount, name: vault}", "shared}, subjects: [{kind: Group, name: 'system:authenticated'}"}
	terminated, onlyUI := []string{"ssl-passthrough", "ssl-redirect"}, []string{"{path: /, ", "{path: /ui, "}
	balancer := func(fields string) []string { return service("type: LoadBalancer, ports: [{port: 8200}], " + fields) }
	annotated := func(text string) []string { return []string{"{name: api}", "{name: api, annotations: {" + text + "}}"} }
	const port, peers = "ports: [{port: 8200}]", `"*.vault-internal"`
	const clientRule = "\"true\"}}}]\n      ports: [{port: "
	podID, onClaim, certificate := fieldEnv("VAULT_RAFT_NODE_ID", "metadata.name"), dataOn("persistentVolumeClaim: {claimName: store}"), secret()
	credentials := []string{firstEnv, "          envFrom: [{secretRef: {name: aws}}]\n" + firstEnv}
	keyInSecret := and(credentials, withSeal(`seal "gcpckms" {}`), []string{"name: VAULT_GCPCKMS_SEAL_CRYPTO_KEY", "name: UNUSED"},
		withObjects("{apiVersion: v1, kind: Secret, metadata: {name: aws}, stringData: {VAULT_GCPCKMS_SEAL_CRYPTO_KEY: first}}"))
	// want is a part of the only finding: "error CAUSE" or "warning MESSAGE".
	for name, c := range map[string]struct {
		both, base, next []string
		want             string
	}{
		"no change":        {both: and(podID, certificate, credentials)},
		"3 to 1":           {next: scaledTo(1), want: "error raft-quorum-lost/3-to-1"},
		"2 to 1":           {base: scaledTo(2), next: scaledTo(1), want: "error raft-quorum-lost/2-to-1"},
		"5 to 3":           {base: scaledTo(5), want: "warning remove-peer"},
		"3 to 5":           {next: scaledTo(5)},
		"3 to 1 on Consul": {both: withStorage("consul", ""), next: scaledTo(1)},
		"shifted ordinals": {next: ordinals("2"), want: "error raft-quorum-lost"},
		"new ordinals":     {next: ordinals("3"), want: "error data-volume-lost"},
		"node ID added":    {both: credentials, next: podID, want: "error raft-node-id-changed/vault-0"},
		"node ID removed":  {base: podID, want: "error raft-node-id-changed/generated"},
		"same node ID":     {both: scaledTo(1), base: podID, next: withStorage("raft", `node_id = "vault-0"`)},
		"cluster port":     {next: and(addListener(`cluster_address = "[::]:8301"`), []string{"internal:8201", "internal:8301"}), want: "error raft-address-removed"},
		"longer peer name": {next: []string{"internal:8201", "internal.vault.svc:8201"}},

		"to OpenBao":           {next: image("quay.io/openbao/openbao:2.6.2"), want: "error product-changed/openbao"},
		"from OpenBao":         {base: image("openbao/openbao:latest"), want: "error product-changed/vault"},
		"documented migration": {base: image("hashicorp/vault:1.14.1"), next: image("openbao/openbao:2.2.0"), want: "warning migration guide"},
		"from Enterprise":      {base: image("hashicorp/vault-enterprise:2.0.4-ent"), want: "error product-changed"},
		"to Enterprise":        {next: image("hashicorp/vault-enterprise:2.0.4-ent")},
		"mirror":               {next: image("example.com/mirror/vault:2.0.4")},

		"path with envFrom":     {both: credentials, next: []string{`"/vault/data"`, `"/vault/data/raft"`}, want: "error next-start"},
		"seal with envFrom":     {both: credentials, next: withSeal(`seal "gcpckms" {}`), want: "error next-start"},
		"other AWS key":         {next: []string{"alias/vault", "alias/b"}, want: "warning old key"},
		"other Google project":  {both: withSeal(`seal "gcpckms" {}`), next: []string{"value: example", "value: second"}, want: "error next-start"},
		"key in envFrom":        {both: keyInSecret, next: []string{"KEY: first", "KEY: second"}, want: "error next-start"},
		"same key in envFrom":   {both: keyInSecret},
		"envFrom now included":  {base: keyInSecret[:len(keyInSecret)-2], next: keyInSecret},
		"first auto-unseal":     {base: withSeal(""), next: credentials, want: "error next-start"},
		"no restart":            {both: and(scaledTo(1), dataOn("emptyDir: {}")), next: service(port)},
		"restart without a PVC": {both: and(scaledTo(1), dataOn("emptyDir: {}")), next: addSetting("ui = true"), want: "error next-start"},
		"moved mount":           {next: []string{`"/vault/data"`, `"/data"`, "mountPath: /vault/data", "mountPath: /data"}},
		"other database":        {base: postgres("db/vault"), next: postgres("db/new"), want: "error backend-changed"},
		"other database host":   {base: postgres("db/vault"), next: postgres("pool/vault"), want: "warning same data"},
		"renamed on Consul":     {both: withStorage("consul", ""), base: []string{"  name: vault\n  namespace", "  name: old\n  namespace"}},
		"PVC removed":           {both: onClaim, base: claim("2Gi"), want: "error data-volume-lost/store"},
		"PVC not pruned":        {both: onClaim, base: and(claim("2Gi"), []string{"{name: store}", "{name: store, annotations: {argocd.argoproj.io/sync-options: Prune=false}}"})},
		"smaller PVC":           {both: onClaim, base: claim("2Gi"), next: claim("1Gi"), want: "error update-rejected"},
		"larger PVC":            {both: onClaim, base: claim("2Gi"), next: claim("3Gi")},
		"other role":            {next: []string{"kind: Role, name: vault-labels", "kind: Role, name: other"}, want: "error update-rejected"},
		"immutable ConfigMap":   {both: []string{"kind: ConfigMap", "kind: ConfigMap\nimmutable: true"}, next: addSetting("ui = true"), want: "error update-rejected"},
		"other user":            {next: []string{"runAsUser: 100", "runAsUser: 200"}, want: "warning runAsUser"},
		"other account":         {next: []string{"serviceAccountName: vault", "serviceAccountName: new"}, want: "warning workload identity"},
		"plugins removed":       {base: addSetting(`plugin_directory = "/plugins"`), want: "warning plugin_directory"},
		"audit mount removed":   {base: []string{dataMount, dataMount + "\n            - {name: data, subPath: log, mountPath: /vault/audit}"}, want: "warning audit device"},
		"Secret removed":        {base: certificate, want: "warning still require"},
		"Namespace removed":     {next: []string{"  name: vault\n  labels", "  name: other\n  labels"}, want: "warning prunes"},
		"delegator removed":     {base: delegator("a"), want: "warning logins"},
		"delegator renamed":     {base: delegator("a"), next: delegator("b")},

		"label role removed":      {next: removed("Role"), want: "error label-permission-removed"},
		"label binding removed":   {next: and(removed("Role"), removed("RoleBinding")), want: "error label-permission-removed"},
		"label role replaced":     {next: and(removed("Role"), removed("RoleBinding"), withObjects(sharedRole))},
		"role for all accounts":   {next: and(removed("Role"), removed("RoleBinding"), withObjects(sharedRole), toGroup)},
		"image without a version": {next: image("hashicorp/vault:latest"), want: "warning not a version"},

		"only the UI":            {both: terminated, next: onlyUI, want: "error client-address-removed/vault.example.com"},
		"only the API":           {both: terminated, next: []string{"{path: /, ", "{path: /v1, "}},
		"path with passthrough":  {next: onlyUI},
		"route only for the UI":  {both: withObjects(httpRoute), next: []string{"[{backendRefs", "[{matches: [{path: {value: /ui}}], backendRefs"}, want: "error client-address-removed/v.example.com"},
		"other Gateway":          {both: withObjects(httpRoute), next: []string{"{name: shared}", "{name: new}"}, want: "warning DNS record"},
		"other ingress class":    {next: []string{"  rules:\n    - host", "  ingressClassName: new\n  rules:\n    - host"}, want: "warning DNS record"},
		"other load balancer IP": {base: balancer("loadBalancerIP: 10.0.0.1"), next: balancer("loadBalancerIP: 10.0.0.2"), want: "warning old address"},
		"first source range":     {base: balancer(""), next: balancer("loadBalancerSourceRanges: [10.0.0.0/16]"), want: "warning every client"},
		"IP family removed":      {base: service(port + ", ipFamilies: [IPv4, IPv6]"), next: service(port + ", ipFamilies: [IPv4]"), want: "warning ipFamilies"},
		"IP family added":        {base: service(port + ", ipFamilies: [IPv4]"), next: service(port + ", ipFamilies: [IPv4, IPv6]")},
		"internal load balancer": {both: balancer(""), next: annotated("networking.gke.io/load-balancer-type: Internal"), want: "warning another address"},
		"load balancer tags":     {both: balancer(""), next: annotated("service.beta.kubernetes.io/aws-load-balancer-additional-resource-tags: a=b")},
		"other TLS Secret":       {next: []string{"secretName: vault-tls", "secretName: new"}, want: "warning same names and CA"},
		"source range added":     {both: balancer("loadBalancerSourceRanges: [10.7.0.0/16]"), next: []string{"10.7.0.0/16", "10.7.0.0/16, 10.8.0.0/16"}},

		"Service added":         {next: service(port)},
		"Service removed":       {base: service(port), want: "error client-address-removed/api:8200"},
		"metrics removed":       {base: service("ports: [{port: 9102}]")},
		"Service port":          {base: service(port), next: service("ports: [{port: 443, targetPort: 8200}]"), want: "error client-address-removed"},
		"Service selector":      {both: service(port), next: []string{"spec: {selector: {app: vault}", "spec: {selector: {app: web}"}, want: "error client-address-removed"},
		"no load balancer":      {base: service("type: LoadBalancer, " + port), next: service(port), want: "error client-address-removed"},
		"node port":             {both: service("type: NodePort, ports: [{port: 8200, nodePort: 30001}]"), next: []string{"30001", "30002"}, want: "error client-address-removed"},
		"now headless":          {base: service(port), next: service("clusterIP: None, " + port), want: "error update-rejected"},
		"other host":            {next: []string{"vault.example.com", "new.example.com"}, want: "error client-address-removed/vault.example.com"},
		"Ingress to route":      {base: []string{"vault.example.com", "v.example.com"}, next: withObjects(httpRoute)},
		"Ingress to Traefik":    {next: []string{"name: vault-active, port", "name: web, port", "", "{apiVersion: traefik.io/v1alpha1, kind: IngressRouteTCP, metadata: {name: vault}, spec: {routes: [{services: [{name: vault-active, port: 8200}]}]}}"}},
		"other clients allowed": {next: []string{"vault-client", "other"}, want: "warning every client"},
		"other port allowed":    {next: []string{clientRule + "8200", clientRule + "8300"}, want: "warning every client"},
		"port range allowed":    {next: []string{clientRule + "8200", clientRule + "8100, endPort: 8200"}},
		"first ingress policy":  {base: []string{"[Ingress, Egress]", "[Egress]"}, want: "warning every client"},
		"no ingress policy":     {next: []string{"[Ingress, Egress]", "[Egress]"}},
		"client policy removed": {base: withObjects("{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: apps}, spec: {podSelector: {}, ingress: [{from: [{podSelector: {}}]}]}}"), want: "warning every client"},
		"TLS enabled":           {base: withoutTLS(), want: "error client-protocol-changed/https"},
		"TLS disabled":          {next: withoutTLS(), want: "error client-protocol-changed/http:"},
		"client certificates":   {next: addListener("tls_require_and_verify_client_cert = true"), want: "error client-protocol-changed"},
		"no cert auth":          {next: addListener("tls_disable_client_certs = true"), want: "warning cert auth"},
		"only TLS 1.3":          {next: addListener(`tls_min_version = "tls13"`), want: "warning TLS 1.3"},
		"other CA":              {base: certificate, next: secret(), want: "error certificate-changed"},
		"name removed":          {base: withCertificate(peers + ", vault.example.com, vault-active"), next: withCertificate(peers), want: "error certificate-changed"},
		"name added":            {base: withCertificate(peers), next: withCertificate(peers + ", vault-active")},
		"other issuer":          {both: and(withCertificate(peers), []string{"dnsNames", "issuerRef: {name: old}, dnsNames"}), next: []string{"{name: old}", "{name: new}"}, want: "warning issuerRef"},
	} {
		t.Run(name, func(t *testing.T) {
			result := run(t, edited(t, and(c.both, c.next)...), Options{Base: parse(t, edited(t, and(c.both, c.base)...))})
			found := slices.DeleteFunc(result.Findings, func(f Finding) bool { return f.Check != "next-start" && f.Check != "immutable-fields" })
			severity, text, wanted := strings.Cut(c.want, " ")
			if !wanted && len(found) > 0 || wanted && (len(found) != 1 || string(found[0].Severity) != severity || !strings.Contains(cmp.Or(found[0].Cause, found[0].Message), text)) {
				t.Errorf("want %q, got:%s", c.want, describe(found))
			}
		})
	}
}

func TestOnlyItsOwnAcceptanceCoversATransition(t *testing.T) {
	next := edited(t, append(scaledTo(1), poolSelector, "")...)
	opts := Options{Base: parse(t, validManifests), FailOn: RiskOutage}
	for _, opts.Accepted = range []string{recordedFindings(t, next), acceptedFile(t, "next-start", "2999-01-01")} {
		if run(t, next, opts).Verdict != Failed {
			t.Error("another acceptance hides the loss of the quorum")
		}
	}
	opts.Accepted = acceptedFile(t, "next-start, cause: raft-quorum-lost/3-to-1", "2999-01-01")
	if result := run(t, next, opts); result.Verdict != Passed {
		t.Errorf("the acceptance does not apply:%s", describe(result.Findings))
	}
	if opts.Base = parse(t, edited(t, scaledTo(5)...)); run(t, next, opts).Verdict != Failed {
		t.Error("the acceptance covers another change")
	}
}

func TestEveryChangeOfAServiceIsReported(t *testing.T) {
	base := publicService("type: LoadBalancer, loadBalancerIP: 10.0.0.1")
	next := slices.Concat(publicService("type: LoadBalancer, loadBalancerIP: 10.0.0.2, loadBalancerSourceRanges: [10.0.0.0/16]"),
		addListener(`tls_disable_client_certs = true, tls_min_version = "tls13"`))
	result := run(t, edited(t, next...), Options{Base: parse(t, edited(t, base...))})
	for _, want := range []string{"cert auth method", "TLS 1.3", "old address", "every client"} {
		wantMessage(t, result, Warning, "next-start", want)
	}
}
