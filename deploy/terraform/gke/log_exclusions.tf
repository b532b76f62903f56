# The sidecars poll the init claim and their pods, which causes almost all of the audit records. Neither contains
# anything sensitive. Reads of keys, tokens and Kubernetes Secrets, and all changes, stay in the log.
locals {
  data_access_log = "log_id(\"cloudaudit.googleapis.com/data_access\")"
}

resource "google_logging_project_exclusion" "claim_polls" {
  project     = var.project
  name        = "${var.name}-claim-polls"
  description = "Reads of the secret ${var.name}-init-claim, which the Vault sidecars poll."

  # A record names the project by its ID or by its number.
  filter = join(" AND ", [
    local.data_access_log,
    "protoPayload.methodName=\"google.cloud.secretmanager.v1.SecretManagerService.AccessSecretVersion\"",
    "protoPayload.resourceName:\"/secrets/${var.name}-init-claim/versions/\"",
  ])
}

resource "google_logging_project_exclusion" "pod_reads" {
  project     = var.project
  name        = "${var.name}-pod-reads"
  description = "Reads of pods by the Vault sidecars in cluster ${var.name}."

  filter = join(" AND ", [
    local.data_access_log,
    "resource.type=\"k8s_cluster\"",
    "resource.labels.cluster_name=\"${var.name}\"",
    "protoPayload.authenticationInfo.principalEmail=\"system:serviceaccount:${var.namespace}:${var.service_account}\"",
    "protoPayload.methodName=(\"io.k8s.core.v1.pods.get\" OR \"io.k8s.core.v1.pods.list\")",
  ])
}
