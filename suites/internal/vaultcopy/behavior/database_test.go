package behavior

import (
	"context"
	"net"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/testkit/testprogram"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
	"github.com/vaultproof/vaultproof/pkg/testkit/testvault"
)

func TestAConnectionKeepsNeitherItsServerNorItsCredentials(t *testing.T) {
	const (
		url      = "postgres://{{username}}:{{password}}@[::1]:1/postgres?sslmode=disable"
		keywords = "host=::1 port=1 user={{username}} password={{password}} dbname=postgres sslmode=disable"
	)
	for original, want := range map[string]string{
		"postgres://app:secret@a:5432,b:5432/shop":                      url,
		"postgres:///shop?host=a&h%6Fst=b&password=secret&sslkey=k&x=1": url + "&x=1",
		`host = a password='a \' host=b' x='1 2' service=shop`:          "x='1 2' " + keywords,
		"": keywords,
	} {
		got, _ := redirectConnection(original, Endpoint{Host: "::1", Port: "1"})
		NewWithT(t).Expect(got).To(Equal(want))
	}
}

// An isolated copy keeps trying to revoke expired leases in a database that never responds.
func TestARoleIsComparedWhileVaultWaitsForItsDatabase(t *testing.T) {
	t.Parallel()
	root := testvault.Start(t).Root()
	write := func(path string, data body) {
		t.Helper()
		_, err := root.Logical().Write(path, data)
		testutil.Must(t, err)
	}
	host, port := testprogram.ListenPostgreSQL(t)
	// The first host refuses connections until the test listens there, and then it never responds.
	silent := testprogram.Address(t)
	write("sys/mounts/database", body{"type": "database"})
	write("database/config/shop", body{
		"plugin_name": "postgresql-database-plugin", "allowed_roles": "*",
		"connection_url": "postgres://postgres@" + silent + "," + net.JoinHostPort(host, port) + "/postgres?sslmode=disable",
	})
	write("database/roles/app", body{"db_name": "shop", "creation_statements": `CREATE ROLE "{{name}}"`})
	for range 5 {
		_, err := root.Logical().Read("database/creds/app")
		testutil.Must(t, err)
	}
	listener, err := net.Listen("tcp", silent)
	testutil.Must(t, err)
	defer listener.Close()
	write("sys/plugins/reload/backend", body{"mounts": "database/"}) // closes the connection, as a restore does
	write("sys/leases/revoke-prefix/database/creds/app", body{"sync": false})
	waiting, err := listener.Accept()
	testutil.Must(t, err)
	defer waiting.Close()

	standIns := func(context.Context, StandIn) (Endpoint, error) { return Endpoint{host, port, "unused"}, nil }
	baseline, err := Record(t.Context(), root, standIns, time.Hour)
	testutil.Must(t, err)
	result, err := baseline.Compare(t.Context(), root, standIns)
	testutil.Must(t, err)
	NewWithT(t).Expect(result.Compared).To(HaveKeyWithValue(Database, 3), "%v", result.Omitted)
	NewWithT(t).Expect(result.Broken).To(BeEmpty())
}
