package machine

// superseded reports whether another Vault serves in place of this one's data. An empty Vault can be restored into.
func (f Facts) superseded() bool {
	return f.Standing.SupersededBy != "" && !f.Restoring && f.Fresh == "" && (f.AwaitsStart || f.Answers && f.Initialised)
}

var supersededRows = []Row{
	// A Vault with auto-unseal would unseal itself.
	{Name: "superseded-running", State: Blocked, Step: StopOld, Pace: Slow,
		When:    func(f Facts) bool { return f.superseded() && !f.AwaitsStart && (!f.Sealed || f.AutoUnseal) },
		Trouble: ending, Why: with("another Vault has superseded this one; stopping it", ending)},
	{Name: "superseded", State: Blocked, Pace: Slow, When: Facts.superseded, Why: func(f Facts) string {
		by := f.Standing.SupersededBy
		return "the Vault " + by + " has superseded this one, which has outdated data and stays sealed. If that was a " +
			"mistake, return to this data with: " + bootstrapCommand(f) + " take-over --supersede " + by
	}},
	{Name: "cloned", State: Blocked, Step: Ask, Pace: Slow, When: func(f Facts) bool { return f.asks() && f.Cloned },
		Why: func(f Facts) string {
			return "this data last served as the Vault " + f.Predecessor + ", which is still running, so this Vault stays " +
				"sealed. If it is a clone, remove it with `vaultproof remove --context CONTEXT -n NAMESPACE --data`. " +
				"To stop " + f.Predecessor +
				" and serve this data instead, run: " + bootstrapCommand(f) + " take-over --supersede " + f.Predecessor
		}},
	{Name: "renamed", State: Waiting, Step: Ask, Pace: Slow, When: Facts.asks, Why: func(f Facts) string {
		return "this data last served as the Vault " + f.Predecessor + ", so its volume was cloned or the cluster's CA " +
			"has changed; Vault is unsealed shortly unless that Vault answers"
	}},
}

// asks reports whether only the earlier deployment of the data keeps Vault sealed.
func (f Facts) asks() bool {
	return f.Predecessor != "" && !f.Held && !f.Restoring && f.Fresh == "" && (f.AwaitsStart || f.Answers && f.Initialised && f.Sealed)
}

// bootstrapCommand returns the start of a command that runs in this pod's sidecar.
func bootstrapCommand(f Facts) string {
	return kubectlInNamespace(f) + " exec " + f.Pod + " -c bootstrap -- /usr/local/bin/bootstrap"
}
