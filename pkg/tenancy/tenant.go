package tenancy

import "cmp"

// DefaultAudience is the API server audience of kubeadm clusters, including kind.
const DefaultAudience = "https://kubernetes.default.svc.cluster.local"

// Prefix is the prefix of a tenant's namespace and of all its names in Vault. The provisioner policy allows no others.
const Prefix = "tenant-"

// Tenant holds a tenant's names in Vault and in its cluster.
type Tenant struct {
	// Name is the short name, such as "a".
	Name string
	// Mount is the path of its auth method, without "auth/" or surrounding slashes.
	Mount string
	// KV, Transit and Database are the paths of its secrets engines.
	KV, Transit, Database string
	// Role is the workload's role in both the auth method and the database engine, where the provisioner may write
	// only roles with such names. Policy is the policy that the role grants.
	Role, Policy string
	// Audience is the required audience of the tenant's service account tokens.
	Audience string
	// Namespace and ServiceAccount identify the workload in the tenant cluster.
	Namespace, ServiceAccount string
}

// NewTenant returns a tenant's conventional names, with DefaultAudience. A real cluster may use another audience; see
// Cluster.Tenant.
func NewTenant(name string) Tenant {
	all := Prefix + name
	return Tenant{
		Name: name, Mount: all,
		KV: all + "-kv", Transit: all + "-transit", Database: "tenant-database/" + name,
		Role: all + "-app", Policy: all + "-app", Audience: DefaultAudience,
		Namespace: all, ServiceAccount: "app",
	}
}

// Tenant returns the names of a tenant whose workload runs in this cluster.
//
// In the stack's review mode, Vault uses the client's own token to authenticate the TokenReview request. The token
// must therefore have the API server's audience.
func (c *Cluster) Tenant(name string) Tenant {
	tenant := NewTenant(name)
	tenant.Audience = cmp.Or(c.Audience, tenant.Audience)
	return tenant
}

// Variables returns the input variables of the tenant module for a tenant without a database.
func (c *Cluster) Variables(t Tenant) map[string]any {
	return map[string]any{
		"name": t.Name, "kubernetes_host": c.APIServer, "kubernetes_ca": string(c.CA),
		"audience": t.Audience, "namespace": t.Namespace, "service_account": t.ServiceAccount, "role": t.Role,
	}
}
