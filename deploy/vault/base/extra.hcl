# Additional configuration, which Vault loads after vault.hcl. Set it with a patch in the settings file.
