# The positive control of TEN-05: it writes its input to the state, the plan and the log, like a
# module that is given a secret. The search that runs on the tenants' workspaces must find the
# canaries in this one.
variable "canaries" {
  type = map(string)
}

resource "terraform_data" "leak" {
  input = var.canaries
}

output "leak" {
  value = var.canaries
}
