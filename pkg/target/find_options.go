package target

// FindOptions returns options with which another process finds this Vault and its token again. They contain paths,
// but no secret.
func (t *Target) FindOptions() (Options, error) {
	file, err := t.File()
	file.Probes = nil // their URLs may contain credentials
	opts := Options{Settings: file, CustodyEndpoint: t.options.CustodyEndpoint, TokenFromEnv: t.options.TokenFromEnv}
	if t.UsesLogin() {
		opts.Login = t.options.Login
	}
	return opts, err
}
