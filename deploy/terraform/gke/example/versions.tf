# Sets up a Google Cloud project for the gke module: APIs, network, KMS key and registry. Only
# cloudresourcemanager.googleapis.com and compute.googleapis.com must be enabled beforehand. `make
# gke` does that and all later steps.
#
# The state is local. It contains no secrets, but if you lose it you must delete the cluster
# manually. Unless you are only evaluating, configure a backend:
# https://developer.hashicorp.com/terraform/language/backend/gcs
terraform {
  required_version = ">= 1.5.0"

  required_providers {
    google = {
      source  = "hashicorp/google"
      version = ">= 7.33, < 9" # as in the module
    }
  }
}

provider "google" {
  project = var.project
  region  = var.region
  # Some APIs require a quota project for calls made with user credentials.
  user_project_override = true
  billing_project       = var.project
}
