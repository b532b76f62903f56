package report

// hardeningGuide has every item of HashiCorp's production hardening guide of July 2026, in its order and in our words.
var hardeningGuide = []struct {
	name  string
	items []recommendation
}{
	{"Baseline", []recommendation{
		{Text: "Run Vault as a user other than root", Checks: []string{"ISO-04"}, causes: []string{"runAsNonRoot", "runAsUser"}},
		{Text: "Keep Vault from writing to its program and configuration"},
		{Text: "Encrypt every connection with TLS", Checks: []string{"TLS-01", "TLS-04", "TLS-05", "TLS-07", "TLS-08"},
			Gap: "ISO-13, below, examines the connections to the seal and the storage."},
		{Text: "Turn off swap (one result with core dumps)", Checks: []string{"ISO-08"}, causes: []string{OtherCause}},
		{Text: "Turn off core dumps (one result with swap)", Checks: []string{"ISO-08"}, causes: []string{OtherCause}},
		{Text: "Give Vault its own machines", Checks: []string{"ISO-01"}},
		{Text: "Restrict traffic to and from Vault", Checks: []string{"ISO-05", "ISO-06"},
			Gap: "Firewalls outside Kubernetes are not examined."},
		{Text: "Revoke root tokens after use", Checks: []string{"BOOT-08"}, causes: []string{"root-token", "own-root-token"}},
		{Text: "Review the lockout after failed logins"},
		{Text: "Enable an audit device", Checks: []string{"OPS-38"}, causes: []string{"no-audit-device"},
			Gap: "Access to the audit log is not examined."},
		{Text: "Rotate the logs, and store them centrally"},
		{Text: "Keep vault commands out of the shell history"},
		{Text: "Upgrade often", Checks: []string{"OPS-22"}, causes: []string{"unmaintained-release"},
			Gap: "Only whether the release gets security fixes is examined."},
		{Text: "Keep the clocks in sync", Checks: []string{"OPS-06"}},
		{Text: "Let only Vault access its storage"},
		{Text: "Keep the seal's credentials out of the configuration, and encrypt their use", Checks: []string{"ISO-13"}},
		{Text: "Allow only modern TLS versions and ciphers", Checks: []string{"TLS-06"}},
		{Text: "Vet plugins and their configuration"},
		{Text: "Avoid conflicting settings in several configuration files"},
		{Text: "Restrict the permissions of Vault's files"},
		{Text: "Pass secrets on standard input, not as arguments"},
		{Text: "Revoke the access of people who leave"},
		{Text: "Issue short-lived credentials", Checks: []string{"OPS-14"}, Gap: "Only the tokens of machine roles are examined."},
		{Text: "Keep policies minimal and simple", Checks: []string{"ISO-12"}, Gap: "Only roles that accept any client are examined."},
	}},
	{"Extended", []recommendation{
		{Text: "Allow no remote shell, such as SSH or kubectl exec"},
		{Text: "Use the restrictions of systemd", Gap: "A pod does not run under systemd."},
		{Text: "Upgrade by replacing servers"},
		{Text: "Confine Vault with SELinux or AppArmor"},
		{Text: "Raise the limits of the process", Checks: []string{"OPS-15"}, causes: []string{"low-open-file-limit"},
			Gap: "Only the limit on open files is examined."},
		{Text: "Use a container storage driver that supports mlock"},
		{Text: "Choose disable_mlock deliberately with Raft", Checks: []string{"ISO-08"}, causes: []string{"mlock-not-set"}},
		{Text: "Give Raft its own partition", Checks: []string{"OPS-21"}, Gap: "Only that the data has a persistent volume is examined."},
		{Text: "Administer Vault from an administrative namespace", Gap: "This requires Vault Enterprise."},
		{Text: "Put an authenticating proxy in front of an old release"},
		{Text: "Send outgoing traffic through a proxy"},
		{Text: "Set deny_slash_in_templated_paths"},
	}},
}
