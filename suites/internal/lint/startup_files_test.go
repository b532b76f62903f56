package lint

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"slices"
	"testing"
	"time"

	. "github.com/onsi/gomega"
)

const volumes, tlsMount = "      volumes:\n", "            - {name: tls, mountPath: /vault/tls}\n"

// withMount mounts a volume named extra in Vault's container.
func withMount(source, mount string) []string {
	return []string{
		volumes, volumes + "        - {name: extra, " + source + "}\n",
		tlsMount, tlsMount + "            - {name: extra, " + mount + "}\n",
	}
}

func TestSubPathKeepsAnOldFile(t *testing.T) {
	const secret, configMap, never = "secret: {secretName: cloud}", "configMap: {name: files}", "never updates"
	credentials := withMount(secret, "mountPath: /vault/cloud/credentials, subPath: credentials")
	runWorkloadCases(t, map[string]workloadCase{
		"credentials": {credentials, "OPS-24", "/vault/cloud/credentials with subPath"},
		"projected":   {withMount("projected: {sources: [{secret: {name: cloud}}]}", "mountPath: /cloud, subPathExpr: a"), "OPS-24", never},
		"CA of retry_join": {
			slices.Concat(withMount(configMap, "mountPath: /ca.crt, subPath: ca.crt"), inRetryJoin(`leader_ca_cert_file = "/ca.crt"`)), "OPS-24", never,
		},
		"system CAs":    {withMount(configMap, "mountPath: /etc/ssl/certs/team.pem, subPath: ca.crt"), "OPS-24", never},
		"configuration": {[]string{"mountPath: /vault/config}", "mountPath: /vault/config/vault.hcl, subPath: vault.hcl}"}, "OPS-24", never},

		"the directory": {edits: withMount(secret, "mountPath: /vault/cloud")},
		"another file":  {edits: withMount(configMap, "mountPath: /etc/motd, subPath: motd")},
		"an emptyDir":   {edits: withMount("emptyDir: {}", "mountPath: /tmp, subPath: tmp")},
		"a checksum": {edits: []string{
			"mountPath: /vault/config}", "mountPath: /vault/config/vault.hcl, subPath: vault.hcl}",
			"      labels: {app: vault}\n", "      labels: {app: vault}\n      annotations: {checksum/config: a1}\n",
		}},
		"Reloader": {edits: slices.Concat(credentials,
			[]string{"  namespace: vault\n", "  namespace: vault\n  annotations: {reloader.stakater.com/auto: 'true'}\n"})},
	})
}

func TestMigrationMustMatchTheServer(t *testing.T) {
	const own = "https://vault-0.vault-internal:8201"
	file := func(id, address string) string {
		return fmt.Sprintf(`storage_source "file" { path = "/old" } storage_destination "raft" { path = "/vault/data" %s } cluster_addr = %q`, id, address)
	}
	mounted := func(id, address string) []string {
		return withObjects("{apiVersion: v1, kind: ConfigMap, metadata: {name: scripts}, data: {migrate.hcl: '" + file(id, address) + "'}}")
	}
	const command = "command: [vault, operator, migrate, -config=/m/migrate.hcl], volumeMounts: [{name: s, mountPath: /m}]"
	initContainer := func(fields string) []string {
		return []string{volumes, volumes + "        - {name: s, configMap: {name: scripts}}\n", containers,
			"      initContainers: [{name: move, image: hashicorp/vault:2.0.4, " + fields +
				", securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}}]\n" + containers}
	}
	and, byName, migrates := slices.Concat[[]string], fieldEnv("VAULT_RAFT_NODE_ID", "metadata.name"), initContainer(command)
	const old, differs = `node_id = "old-0"`, "is old-0, but that of the server is vault-0"
	runWorkloadCases(t, map[string]workloadCase{
		"another ID":       {and(byName, migrates, mounted(old, own)), "OPS-18", differs},
		"no ID":            {and(byName, migrates, mounted("", own)), "OPS-18", "is generated, but"},
		"no ID of its own": {and(migrates, mounted(old, own)), "OPS-18", "server is generated"},
		"in a Job":         {and(byName, initJob(command), mounted(old, own)), "OPS-18", differs},
		"in a command": {
			and(byName, initContainer(fmt.Sprintf("command: [sh, -c, %q]", "cat >/tmp/m <<END\n"+file(old, own)+"\nEND\nvault operator migrate -config=/tmp/m"))),
			"OPS-18", differs,
		},
		"loopback": {and(byName, migrates, mounted(`node_id = "vault-0"`, "https://127.0.0.1:8201")), "OPS-18", "loopback"},

		"the same ID":    {edits: and(byName, migrates, mounted(`node_id = "vault-0"`, own))},
		"both generated": {edits: and(migrates, mounted("", own))},
		"a placeholder":  {edits: and(byName, migrates, mounted(`node_id = "HOSTNAME"`, own))},
		"a variable":     {edits: and(byName, initContainer(command+", env: [{name: VAULT_RAFT_NODE_ID, value: vault-0}]"), mounted(old, own))},
	})
}

// yearlyCertificate returns a PEM certificate that is valid for a year, of which some days are left.
func yearlyCertificate(t *testing.T, subject, issuer string, daysLeft int) string {
	public, private, err := ed25519.GenerateKey(nil)
	NewWithT(t).Expect(err).NotTo(HaveOccurred())
	end := time.Now().AddDate(0, 0, daysLeft)
	der, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{
		Subject: pkix.Name{CommonName: subject}, NotBefore: end.AddDate(-1, 0, 0), NotAfter: end,
		IsCA: subject == issuer, BasicConstraintsValid: true,
	}, &x509.Certificate{Subject: pkix.Name{CommonName: issuer}}, public, private)
	NewWithT(t).Expect(err).NotTo(HaveOccurred())
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
}

func TestDatesOfCertificatesInTheInput(t *testing.T) {
	ending, next := yearlyCertificate(t, "old", "old", 3), yearlyCertificate(t, "new", "new", 300)
	leaf := yearlyCertificate(t, "server", "old", 300)
	secret := func(name, ca, certificate string) []string {
		return withObjects(fmt.Sprintf("{apiVersion: v1, kind: Secret, metadata: {name: %s}, stringData: {ca.crt: %q, tls.crt: %q}}", name, ca, certificate))
	}
	and, mounted := slices.Concat[[]string], withMount("secret: {secretName: peer}", "mountPath: /peer")
	runWorkloadCases(t, map[string]workloadCase{
		"a CA":          {and(mounted, secret("peer", ending, leaf)), "OPS-22", `"CN=old" of Secret vault/peer, key ca.crt expires`},
		"a leaf":        {and(mounted, secret("peer", next, yearlyCertificate(t, "server", "new", 20))), "OPS-22", "key tls.crt expires"},
		"an expired CA": {and(mounted, secret("peer", yearlyCertificate(t, "old", "old", -1), leaf)), "OPS-22", "expired"},
		"in a chain":    {and(mounted, secret("peer", next, leaf+ending)), "OPS-22", `"CN=old"`},
		"the issuer":    {and(mounted, secret("peer", ending+next, leaf)), "OPS-22", `"CN=old"`},
		"in a ConfigMap": {and(withMount("configMap: {name: roots}", "mountPath: /roots"),
			withObjects(fmt.Sprintf("{apiVersion: v1, kind: ConfigMap, metadata: {name: roots}, data: {ca.crt: %q}}", ending))), "OPS-22", "ConfigMap vault/roots"},

		"a replaced CA":       {edits: and(mounted, secret("peer", ending+next, yearlyCertificate(t, "server", "new", 300)))},
		"another application": {edits: secret("shop", ending, leaf)},
	})
}

func TestCertificateElsewhereIsNamed(t *testing.T) {
	g, set := NewWithT(t), parse(t, edited(t, withCertificate(`"*.vault-internal"`)...))
	last := len(set.Objects) - 1
	set.Objects, set.Elsewhere = set.Objects[:last], set.Objects[last:]
	set.Elsewhere[0].File = "certificates/server.yaml"
	result, err := Run(t.Context(), set, Options{})
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(result.Notes).To(ContainElement(MatchRegexp("^Not checked in full: OPS-24.* certificates/server.yaml")))
}
