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
}

func contested(f Facts) string {
	return "this Vault serves, but two Vaults may be serving from the same data. " +
		"Resolve that with `" + bootstrapCommand(f) + " take-over`: " + f.Refusal
}

// bootstrapCommand returns the start of a command that runs in this pod's sidecar.
func bootstrapCommand(f Facts) string {
	return kubectlInNamespace(f) + " exec " + f.Pod + " -c bootstrap -- /usr/local/bin/bootstrap"
}
