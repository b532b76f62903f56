# Settings for the workload. None of them is sensitive.

output "mount" {
  description = "Path of the auth mount: auth/<mount>/login."
  value       = local.prefix
}

output "role" {
  description = "Name of the role for logins and for database credentials."
  value       = local.role
}

output "policy" {
  description = "Policy of the workload."
  value       = vault_policy.app.name
}

output "namespace" {
  description = "Kubernetes namespace that the role is bound to."
  value       = local.namespace
}

output "service_account" {
  description = "Service account that the role is bound to."
  value       = var.service_account
}

output "audience" {
  description = "Audience that service account tokens must have."
  value       = var.audience
}

output "kv" {
  description = "Mount of the tenant's secrets (kv version 2)."
  value       = local.kv
}

output "transit" {
  description = "Mount of the tenant's transit secrets engine. Its key is named app."
  value       = local.transit
}

output "database" {
  description = "Mount of the tenant's database secrets engine, or null if it has no database."
  value       = one(vault_mount.database[*].path)
}

output "credentials" {
  description = "Path from which the workload reads PostgreSQL credentials, or null if it has no database."
  value       = var.database == null ? null : "${local.postgres}/creds/${local.role}"
}

output "database_owner" {
  description = "Role with which the database owner sets the password of Vault's account, or null if there is no database."
  value       = var.database == null ? null : "${local.prefix}-database-owner"
}
