module example.org/vault-tests

go 1.27.0

require (
	github.com/hashicorp/vault/api v1.23.0
	github.com/jackc/pgx/v5 v5.14.1
	github.com/onsi/gomega v1.47.9
	github.com/vaultproof/vaultproof v0.0.0
	sigs.k8s.io/e2e-framework v0.7.0
)

replace github.com/vaultproof/vaultproof => ../..
