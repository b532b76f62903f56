package nextstart

import (
	"context"
	"testing"
	"time"
)

func TestStartupRulesOfReplacedStanzas(t *testing.T) {
	const (
		second    = "seal \"awskms\" {}\n"
		disabled  = "seal \"gcpckms\" { disabled = \"true\" }\n"
		multiseal = "enable_multiseal = true\n"
		twoSeals  = "fail enables 2 seals"
	)
	with := func(text string, more ...func(*deployment)) func(*deployment) {
		return func(d *deployment) {
			d.edit("disable_mlock", text+"disable_mlock")
			for _, edit := range more {
				edit(d)
			}
		}
	}
	enterprise := func(d *deployment) { d.Spec.Containers[0].Image = "example.com/our-vault:1.21.4-ent" }
	all := cases{
		"two seals":                {with(second), []string{twoSeals + " (awskms, transit)"}},
		"two seals in two files":   {func(d *deployment) { d.loadDirectly(); d.addFile("seal.hcl", second) }, []string{twoSeals}},
		"a seal migration":         {with(disabled), nil},
		"three seals":              {with(disabled + disabled), []string{"fail has 3 seals"}},
		"only disabled seals":      {with(disabled, func(d *deployment) { d.edit("key_name", "disabled = true\nkey_name") }), []string{"fail disables all of them"}},
		"disabled at startup":      {with("seal \"awskms\" { disabled = \"${MIGRATE}\" }\n"), nil},
		"Seal HA":                  {with(second+multiseal, enterprise), nil},
		"Seal HA in custom image":  {with(second+multiseal, func(d *deployment) { d.setEnv("VAULT_LICENSE_PATH", "/license") }), nil},
		"Seal HA in Community":     {with(second + multiseal), []string{twoSeals}},
		"Enterprise, no Seal HA":   {with(second, enterprise), []string{twoSeals}},
		"ha_storage with Raft":     {with("ha_storage \"consul\" {}\n"), []string{"fail combines storage"}},
		"address and auto_join":    {func(d *deployment) { d.edit("leader_api_addr", "auto_join = \"provider=k8s\"\nleader_api_addr") }, []string{"fail both leader_api_addr and auto_join"}},
		"invalid auto_join_scheme": {func(d *deployment) { d.edit("leader_api_addr", "auto_join_scheme = \"tls\"\nleader_api_addr") }, []string{"fail neither http nor https"}},
		"unknown registration":     {func(d *deployment) { d.edit(`"kubernetes"`, `"k8s"`) }, []string{`fail unknown service_registration "k8s"`}},
		"no pod name":              {func(d *deployment) { d.changeEnv("VAULT_K8S_POD_NAME", "") }, []string{"fail without pod_name"}},
		"pod name in the stanza": {func(d *deployment) {
			d.changeEnv("VAULT_K8S_POD_NAME", "")
			d.edit(`"kubernetes" {}`, `"kubernetes" { pod_name = "HOSTNAME" }`)
		}, nil},
		"one file in two flags": {func(d *deployment) {
			d.edit(transitSeal, "")
			d.addFile("seal.hcl", second)
			d.Spec.Containers[0].Args = []string{"vault server -config=/vault/config -config=/vault/config/seal.hcl"}
		}, nil},
	}
	// OPS-18 and lint use CheckConfig, and the gate uses check.
	all.run(t, func(d *deployment) Report {
		return Report{Defects: d.CheckConfig(d.t.Context(), d.cluster, &Running{}, true).Defects}
	})
	all.run(t, func(d *deployment) Report {
		return Report{Defects: d.check(d.t.Context(), running{err: errNotRunning}, d.now).Defects}
	})
}

func TestUnknownSealType(t *testing.T) {
	misspelled := func(d *deployment) { d.manifestsOnly(); d.edit(`"transit"`, `"aws-kms"`) }
	cases{
		"Vault":   {misspelled, []string{`warn unknown type "aws-kms"`}},
		"OpenBao": {func(d *deployment) { misspelled(d); d.Spec.Containers[0].Image = "example.com/our-openbao:2.5.0" }, nil},
	}.run(t, func(d *deployment) Report { return d.CheckConfig(d.t.Context(), d.cluster, d.live, true) })
}

// OPS-18 blocks restarts, so a running pod must be able to refute what manifests can only suspect.
func TestRunningPodsRefuteStartupRules(t *testing.T) {
	locked := func(limit string, err error) func(*deployment) {
		return func(d *deployment) {
			d.touch(tlsObject, 2*time.Hour)
			d.replace("disable_mlock = true", "disable_mlock = false")
			d.live.pods[0].shell = func(context.Context, string, ...string) (string, error) { return limit + "\n", err }
		}
	}
	// The seal of the deployment has no mount_path.
	official := func(d *deployment) {
		d.Spec.Containers[0].Image = "hashicorp/vault:1.21.4"
		d.setEnv(apiAddrVariable, "https://$(POD).vault-internal:8200")
		d.start()
	}
	const drift = "warn disable_mlock from"
	cases{
		"a low memlock limit":    {locked("8192", nil), []string{"fail the memlock limit is 8192 KiB"}},
		"no memlock limit":       {locked("unlimited", nil), []string{drift}},
		"an unreadable limit":    {locked("", errForbidden), []string{drift, "gap the limit of locked memory"}},
		"pods that lock already": {func(d *deployment) { locked("64", nil)(d); d.touch(configObject, 2*time.Hour) }, nil},

		"a setting is missing":         {official, []string{`fail seal "transit" has no mount_path`}},
		"pods that started without it": {func(d *deployment) { official(d); d.touch(tlsObject, 2*time.Hour) }, nil},
		"a variable from a webhook": {func(d *deployment) {
			d.setEnv("TRANSIT_WRAPPER_MOUNT_PATH", "transit/")
			official(d)
			d.changeEnv("TRANSIT_WRAPPER_MOUNT_PATH", "")
			d.workload.revision = "1"
		}, nil},
	}.run(t, func(d *deployment) Report {
		return d.CheckConfig(d.t.Context(), d.cluster, d.live, true)
	})
}

func TestNodeIDOfADeployment(t *testing.T) {
	cases{
		"the name of the pod": {func(*deployment) {}, []string{"fail changes when a pod is recreated"}},
		"a fixed ID":          {func(d *deployment) { d.changeEnv(nodeIDVariable, "vault") }, nil},
	}.run(t, func(d *deployment) Report {
		d.manifestsOnly()
		d.workload.kind, d.workload.replicas = "Deployment", 1
		return d.CheckConfig(d.t.Context(), d.cluster, d.live, true)
	})
}
