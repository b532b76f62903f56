// Package tenants has the end-to-end tests of what a full `make certify` omits from the tenancy checks: tenants during
// faults, and OpenTofu. The program creates the tenant cluster.
package tenants
