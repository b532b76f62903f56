# Additional Vault configuration. To set it, patch this key in the settings file of `vaultproof deploy`.
