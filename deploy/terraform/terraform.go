// Package terraform embeds the Terraform modules for a Vault tenant, administrator login, and the GKE cluster. Package
// deploy/terraform/runner applies them; they also work with Terraform, OpenTofu and Atlantis.
// Not intended for use outside vaultproof.
package terraform

import (
	"embed"
	"fmt"
	"io/fs"
)

// Names of the modules.
const (
	Tenant = "tenant"
	Admin  = "admin"
	GKE    = "gke"
)

// FS holds one directory per module, and the templates for Atlantis. Local state and providers are not embedded.
//
//go:embed tenant/*.tf admin/*.tf gke/*.tf gke/*.yaml atlantis.yaml atlantis-server.yaml
var FS embed.FS

// Module returns the directory of one module.
func Module(name string) (fs.FS, error) {
	files, err := fs.Sub(FS, name)
	if err == nil {
		_, err = fs.Stat(files, "versions.tf")
	}
	if err != nil {
		return nil, fmt.Errorf("unknown Terraform module %q: %w", name, err)
	}
	return files, nil
}
