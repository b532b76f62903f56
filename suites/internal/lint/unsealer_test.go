package lint

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

const (
	unsealCommand = `vault operator unseal "$KEY"`
	// allPods is a Service of the Ready pods, like the chart's with publishNotReadyAddresses=false.
	allPods = "{apiVersion: v1, kind: Service, metadata: {name: vault}, spec: {selector: {app: vault}, ports: [{port: 8200}]}}"
)

// shamirVault has no seal, and admits the pods with the label of its unsealers.
var shamirVault = []string{seal, "", "    - from: [{namespaceSelector", "    - from: [{podSelector: {matchLabels: {app: unsealer}}}, {namespaceSelector"}

func unsealerContainer(script, fields string) string {
	return fmt.Sprintf("{name: unseal, image: example/vault-cli, command: [sh, -c, %q], %s}", script, fields)
}

func unsealerCronJob(name, container string) []string {
	return withObjects("{apiVersion: batch/v1, kind: CronJob, metadata: {name: " + name + "}, spec: {schedule: '* * * * *', jobTemplate: {spec: {template: " +
		"{metadata: {labels: {app: unsealer}}, spec: {containers: [" + container + "]}}}}}}")
}

func unsealsAt(address string) []string {
	return slices.Concat(shamirVault, unsealerCronJob("unseal", unsealerContainer(unsealCommand, "env: [{name: VAULT_ADDR, value: '"+address+"'}]")))
}

func unsealsBy(script string) []string {
	return slices.Concat(shamirVault, unsealerCronJob("unseal", unsealerContainer(script, "")))
}

func unsealsEach(words, address string) []string {
	return unsealsBy("for i in " + words + "; do VAULT_ADDR=" + address + " " + unsealCommand + "; done")
}

// severityCase is a change of the valid manifests, with the severity and a part of the message of the only finding of a
// check. An empty want means that the check has none.
type severityCase struct {
	edits []string
	want  string
}

func runSeverityCases(t *testing.T, check string, cases map[string]severityCase) {
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			all := run(t, edited(t, c.edits...), Options{}).Findings
			var found []Finding
			for _, f := range all {
				found = append(found, slices.DeleteFunc(append([]Finding{f}, f.Related...), func(f Finding) bool { return f.Check != check })...)
			}
			severity, text, wanted := strings.Cut(c.want, " ")
			if !wanted && len(found) > 0 || wanted && (len(found) != 1 || string(found[0].Severity) != severity || !strings.Contains(found[0].Message, text)) {
				t.Errorf("want %q of %s, got:%s", c.want, check, describe(all))
			}
		})
	}
}

func TestUnsealerReachesSealedPods(t *testing.T) {
	and := slices.Concat[[]string]
	const eachPod = "https://vault-$i.vault-internal:8200"
	ready := withObjects(allPods)
	published := withObjects(strings.Replace(allPods, "spec: {", "spec: {publishNotReadyAddresses: true, ", 1))
	onePod := func(i string) []string {
		return unsealerCronJob("unseal-"+i, unsealerContainer("VAULT_ADDR=https://vault-"+i+".vault-internal:8200 "+unsealCommand, ""))
	}
	program := func(variables string) []string {
		return and(shamirVault, ready, unsealerCronJob("unseal", "{name: main, image: example/vault-unsealer, env: ["+variables+"]}"))
	}
	sidecar := func(address string) []string {
		return and(shamirVault, ready, withSidecar("unseal", "command: [vault, operator, unseal], env: [{name: VAULT_ADDR, value: '"+address+"'}], "))
	}
	policy := func(spec string) []string {
		return withObjects("{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: jobs}, spec: " +
			"{podSelector: {matchLabels: {app: unsealer}}, policyTypes: [Egress], " + spec + "}}")
	}
	const ownNamespace = "{podSelector: {matchLabels: {k8s-app: kube-dns}}}"
	named := func(name string) string {
		return "{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: " + name + "}}}"
	}
	dnsIn := func(peer, podFields string) []string {
		job := unsealsEach("0 1 2", eachPod)
		for i := range job {
			job[i] = strings.Replace(job[i], "containers: [{name: unseal", podFields+"containers: [{name: unseal", 1)
		}
		return and(job, policy("egress: [{ports: [{port: 8200}]}, {to: ["+peer+"], ports: [{port: 53, protocol: UDP}]}]"))
	}
	runSeverityCases(t, "OPS-19", map[string]severityCase{
		"each pod":              {edits: unsealsEach("0 1 2", eachPod)},
		"a range":               {edits: unsealsEach("$(seq 0 2)", eachPod)},
		"a computed list":       {edits: unsealsEach("$(seq 0 $LAST)", eachPod)},
		"a counter":             {edits: and(ready, unsealsBy("for ((i=0; i<3; i++)); do VAULT_ADDR="+eachPod+" "+unsealCommand+"; done"))},
		"a counter with let":    {edits: and(ready, unsealsBy("i=0; while let i++; do VAULT_ADDR="+eachPod+" "+unsealCommand+"; done"))},
		"quoted parts":          {edits: unsealsEach("0 1 2", `"https://vault-"$i".vault-internal:8200"`)},
		"a list of addresses":   {edits: unsealsEach("vault-{0..2}.vault-internal", "https://$i:8200")},
		"pod addresses":         {edits: and(ready, unsealsEach("$(getent hosts vault-internal)", "https://$i:8200"))},
		"no address":            {edits: unsealsBy(unsealCommand)},
		"another Vault":         {edits: unsealsAt("https://vault.example.org")},
		"one for each pod":      {edits: and(shamirVault, onePod("0"), onePod("1"), onePod("2"))},
		"a Service of all pods": {edits: and(published, unsealsAt("https://vault:8200"))},
		"sealed pods are Ready": {edits: and(ready, unsealsAt("https://vault:8200"), []string{"exec: {command: [vault, status]}", "tcpSocket: {port: 8200}"})},

		"a Service of Ready pods": {and(ready, unsealsAt("https://vault:8200")), "error routes only to Ready pods"},
		"the same with curl":      {and(ready, unsealsBy("A=https://vault.vault.svc:8200; curl -d $KEY $A/v1/sys/unseal")), "error routes only to Ready pods"},
		"the active Service":      {unsealsAt("https://vault-active:8200"), "error vault-active=true"},
		"the Ingress":             {unsealsAt("https://vault.example.com"), "error vault-active=true"},
		"unpublished pod names": {
			and(unsealsEach("0 1 2", eachPod), []string{"publishNotReadyAddresses: true", "publishNotReadyAddresses: false"}), "error Service vault-internal",
		},
		"too few pods":         {unsealsEach("0 1", eachPod), "error no working address for vault-2"},
		"its own pod":          {unsealsAt("https://127.0.0.1:8200"), "error its own pod"},
		"the wrong scheme":     {unsealsEach("0 1 2", "http://vault-$i.vault-internal:8200"), "error uses TLS"},
		"the cluster port":     {unsealsEach("0 1 2", "https://vault-$i.vault-internal:8201"), "error no listener on port 8201"},
		"the wrong Service":    {and(ready, unsealsEach("0 1 2", "https://vault-$i.vault-active:8200")), "error DNS names only in Service vault-internal"},
		"an absent Service":    {unsealsAt("https://vault-unseal:8200"), "warning does not exist"},
		"an unknown program":   {program("{name: VAULT_URL, value: 'https://vault:8200'}"), "warning unless it finds the pods by itself"},
		"one that finds pods":  {edits: program("{name: VAULT_URL, value: 'https://vault:8200'}, {name: LABEL_SELECTOR, value: app=vault}")},
		"a sidecar":            {edits: sidecar("https://127.0.0.1:8200")},
		"a sidecar by Service": {sidecar("https://vault:8200"), "error container unseal: it connects through Service vault"},

		"not admitted":      {and(unsealsEach("0 1 2", eachPod), []string{"{app: unsealer}}}, ", "{app: other}}}, "}), "error does not admit its pods"},
		"no egress":         {and(unsealsEach("0 1 2", eachPod), policy("egress: [{ports: [{port: 53, protocol: UDP}]}]")), "error connect to port 8200"},
		"no DNS":            {and(unsealsEach("0 1 2", eachPod), policy("egress: [{ports: [{port: 8200}]}]")), "error use DNS"},
		"egress by address": {edits: and(unsealsEach("0 1 2", eachPod), policy("egress: [{to: [{ipBlock: {cidr: 10.0.0.0/8}}]}]"))},
		"a Cilium policy":   {edits: and(unsealsEach("0 1 2", eachPod), policy(""), withObjects("{apiVersion: cilium.io/v2, kind: CiliumNetworkPolicy, metadata: {name: a}}"))},
		"kubectl, no role":  {unsealsBy("kubectl exec vault-0 -- " + unsealCommand), "warning no role permits"},

		"DNS in its own namespace": {dnsIn(ownNamespace, ""), "error use DNS"},
		"DNS in Vault's namespace": {dnsIn(named("vault"), ""), "error use DNS"},
		"DNS in kube-system":       {edits: dnsIn(named("kube-system"), "")},
		"DNS by an unknown label":  {edits: dnsIn("{namespaceSelector: {matchLabels: {tier: system}}}", "")},
		"NodeLocal DNSCache":       {edits: dnsIn("{ipBlock: {cidr: 192.0.2.53/32}}", "")},
		"hostAliases":              {edits: dnsIn(ownNamespace, "hostAliases: [{ip: 192.0.2.1, hostnames: [vault-0.vault-internal]}], ")},
		"pinned to a node":         {dnsIn(named("kube-system"), "nodeName: n1, "), "warning can run only on node n1"},
		"another name server":      {dnsIn(ownNamespace, "dnsConfig: {nameservers: [192.0.2.53]}, "), "warning use DNS"},

		"a missing key": {
			and(shamirVault, withObjects("{apiVersion: v1, kind: Secret, metadata: {name: keys}, stringData: {first: a}}"),
				unsealerCronJob("unseal", unsealerContainer(unsealCommand, "env: [{name: KEY, valueFrom: {secretKeyRef: {name: keys, key: key1}}}]"))),
			`error requires the key "key1"`,
		},
		"a Secret from elsewhere": {edits: and(shamirVault, unsealerCronJob("unseal", unsealerContainer(unsealCommand, "envFrom: [{secretRef: {name: keys}}]")))},
	})
}

func TestFixOfSealedEndpointsKeepsTheUnsealer(t *testing.T) {
	published := withObjects(strings.Replace(allPods, "spec: {", "spec: {publishNotReadyAddresses: true, ", 1))
	alwaysReady := []string{"exec: {command: [vault, status]}", "tcpSocket: {port: 8200}"}
	for name, c := range map[string]struct {
		edits   []string
		depends bool
	}{
		"publishNotReadyAddresses": {slices.Concat(published, unsealsAt("https://vault:8200")), true},
		"the readiness probe":      {slices.Concat(withObjects(allPods), alwaysReady, unsealsAt("https://vault:8200")), true},
		"the headless Service":     {slices.Concat(published, unsealsAt("https://vault-internal:8200")), false},
	} {
		result := run(t, strings.ReplaceAll(edited(t, c.edits...), "vault.hcl", "extraconfig-from-values.hcl"), Options{})
		i := slices.IndexFunc(result.Findings, func(f Finding) bool { return f.Check == "ACT-03" })
		if i < 0 {
			t.Fatalf("%s: no finding of ACT-03:%s", name, describe(result.Findings))
		}
		if fix := result.Findings[i].Fix; strings.HasPrefix(fix, "First connect the unsealer (CronJob vault/unseal)") != c.depends {
			t.Errorf("%s: the fix is %q", name, fix)
		}
		if strings.Contains(result.FixValues, "ACT-03") == c.depends {
			t.Errorf("%s: the values are:\n%s", name, result.FixValues)
		}
	}
}
