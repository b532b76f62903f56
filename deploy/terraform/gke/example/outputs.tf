locals {
  registry = "${google_artifact_registry_repository.images.location}-docker.pkg.dev/${var.project}/${google_artifact_registry_repository.images.repository_id}"
}

output "region" {
  description = "Region of all resources."
  value       = var.region
}

output "registry" {
  description = "Registry that images are pushed to and that nodes pull from."
  value       = local.registry
}

output "replica_registries" {
  description = "Registries in secret_replica_regions, separated by spaces."
  value       = join(" ", [for r in google_artifact_registry_repository.replica : "${r.location}-docker.pkg.dev/${var.project}/${r.repository_id}"])
}

output "credentials" {
  description = "Command that adds the cluster to the kubeconfig."
  value       = "gcloud container clusters get-credentials ${var.name} --location ${var.region} --project ${var.project} --dns-endpoint"
}

output "stack" {
  description = "Contents of the file for `vaultproof deploy --config`, except for host and digests."
  value = yamlencode(merge({
    registry  = local.registry
    namespace = "vault"
    zones     = 3
    custody   = module.gke.custody
    snapshots = module.gke.snapshots
    with      = ["ingress"]
  }, var.seal == "gcpckms" ? { seal = module.gke.seal } : {}))
}

output "test_stack" {
  description = "Contents of the file for Options.Stack in a Go test, except for host and digests."
  value       = yamlencode(merge(module.gke.test_stack, { registry = local.registry, with = ["chaos"] }))
}
