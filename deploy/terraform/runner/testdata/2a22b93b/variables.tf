variable "name" {
  description = "Short name of the tenant. All of its Vault resources are prefixed with tenant-<name>."
  type        = string

  validation {
    condition     = can(regex("^[a-z0-9]([a-z0-9-]{0,28}[a-z0-9])?$", var.name))
    error_message = "The name must be 1 to 30 lowercase letters, digits and dashes, and must not start or end with a dash, because it is used in paths, policies and a Kubernetes namespace."
  }
}

variable "kubernetes_host" {
  description = "URL at which Vault reaches the tenant's API server."
  type        = string

  validation {
    # Without TLS, a man-in-the-middle could approve logins.
    condition     = can(regex("^https://[^/]+$", var.kubernetes_host))
    error_message = "kubernetes_host must be the https URL of the tenant's API server, without a path, such as https://10.0.0.1:6443."
  }
}

variable "kubernetes_ca" {
  description = "PEM-encoded CA certificates of the tenant's API server. Not sensitive. Can be empty only with review = \"local\"."
  type        = string

  validation {
    condition     = var.kubernetes_ca == "" || can(regex("-----BEGIN CERTIFICATE-----", var.kubernetes_ca))
    error_message = "kubernetes_ca must be PEM certificates: the ca.crt of ConfigMap kube-root-ca.crt in the tenant's cluster."
  }
}

variable "review" {
  description = <<-EOT
    Which token authenticates the TokenReview for a login.
    "client": the token that is logging in. Its service account needs the system:auth-delegator
    ClusterRole in the tenant's cluster, and the audience must be the API server's. Vault stores
    no credentials for the tenant's cluster.
    "local": the token of Vault's pod. Vault must run in the tenant's cluster and have a service
    account token, which the vaultproof stack deliberately does not mount.
    A long-lived reviewer JWT is not supported, because it would be stored in the state.
  EOT
  type        = string
  default     = "client"

  validation {
    condition     = contains(["client", "local"], var.review)
    error_message = "review must be \"client\" or \"local\"."
  }
}

variable "audience" {
  description = "Audience that the tenant's service account tokens must have. With review = \"client\", it must be one of the API server's audiences."
  type        = string

  validation {
    # A role without an audience accepts tokens issued for any other service.
    condition     = trimspace(var.audience) != "" && var.audience == trimspace(var.audience)
    error_message = "The audience must not be empty: without one, a token that the tenant's workload gave to another service could log in to Vault."
  }
}

variable "namespace" {
  description = "Kubernetes namespace of the workload; tenant-<name> if null."
  type        = string
  default     = null

  validation {
    condition     = var.namespace == null || can(regex("^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$", var.namespace))
    error_message = "The namespace must be a single Kubernetes namespace name. * would allow every namespace in the cluster."
  }
}

variable "service_account" {
  description = "Service account of the workload, in that namespace."
  type        = string
  default     = "app"

  validation {
    condition     = can(regex("^[a-z0-9]([a-z0-9.-]{0,251}[a-z0-9])?$", var.service_account))
    error_message = "The service account must be a single name. * would allow every pod in the namespace."
  }
}

variable "role" {
  description = "Name of the workload's role, for logins and in the database engine; tenant-<name>-app if null."
  type        = string
  default     = null

  validation {
    condition     = var.role == null || can(regex("^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$", var.role))
    error_message = "The role must be lower-case letters, digits and dashes."
  }
}

variable "token_ttl" {
  description = "TTL of the workload's token, in seconds."
  type        = number
  # Long enough to outlast an election or a drain, and short enough to limit the use of a stolen
  # token.
  default = 900

  validation {
    condition     = var.token_ttl >= 60 && floor(var.token_ttl) == var.token_ttl
    error_message = "token_ttl must be an integer of at least 60 seconds. A shorter token could expire during a leader election."
  }
}

variable "token_max_ttl" {
  description = "Maximum TTL of the workload's token, in seconds. After it, the workload logs in again and its service account is reviewed again."
  type        = number
  default     = 3600

  validation {
    condition     = var.token_max_ttl >= 60 && var.token_max_ttl <= 86400 && floor(var.token_max_ttl) == var.token_max_ttl
    error_message = "token_max_ttl must be an integer from 60 to 86400 seconds, because a deleted service account keeps its access for that long."
  }
}

variable "token_bound_cidrs" {
  description = "CIDR blocks from which the workload's tokens can be used. Empty allows any address. Vault sees the ingress's address unless the ingress preserves the client's."
  type        = list(string)
  default     = []
}

variable "additional_policy" {
  description = "ACL rules that are appended to the workload's policy. They can grant paths outside the tenant."
  type        = string
  default     = ""
}

variable "database" {
  description = <<-EOT
    The tenant's PostgreSQL database, or null if it has none.
    host, port, name: how Vault connects. TLS is fully verified, so the certificate must include host.
    ca: PEM-encoded CA certificates, or null for the system roots.
    username: Vault's database account, which needs CREATEROLE. Terraform never sees its password.
    member_of: the database role granted to each account. Vault's account must be able to grant it.
    owner_service_account: a service account in the tenant's namespace that can set and rotate that password.
    ttl, max_ttl: default and maximum lifetime of an account, in seconds.
    creation_statements, revocation_statements: SQL that overrides the defaults.
  EOT
  type = object({
    host                  = string
    port                  = optional(number, 5432)
    name                  = string
    ca                    = optional(string)
    username              = string
    member_of             = string
    owner_service_account = optional(string, "database-owner")
    ttl                   = optional(number, 900)
    max_ttl               = optional(number, 3600)
    creation_statements   = optional(list(string))
    revocation_statements = optional(list(string))
  })
  default = null

  validation {
    condition = var.database == null || alltrue([
      for part in [try(var.database.host, ""), try(var.database.name, ""), try(var.database.username, "")] : can(regex("^[A-Za-z0-9._-]+$", part))
    ])
    error_message = "The database host, name and username are used in a URL. They must be non-empty and contain only letters, digits, dots, dashes and underscores."
  }

  validation {
    # It is quoted in SQL.
    condition     = var.database == null || can(regex("^[A-Za-z_][A-Za-z0-9_-]*$", try(var.database.member_of, "")))
    error_message = "member_of must be the name of a database role: letters, digits, dashes and underscores."
  }

  validation {
    condition     = var.database == null || can(regex("^[a-z0-9]([a-z0-9.-]{0,251}[a-z0-9])?$", try(var.database.owner_service_account, "")))
    error_message = "owner_service_account must be a single service account name. * would allow every pod in the namespace to set the database password."
  }

  validation {
    condition     = var.database == null || try(var.database.ttl >= 60 && var.database.max_ttl >= var.database.ttl, false)
    error_message = "The database ttl must be at least 60 seconds, and max_ttl must be at least ttl."
  }
}
