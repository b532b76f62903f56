package behavior

import (
	"fmt"
	"net"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"
)

// connectionReadTimeout limits a request that can wait for Vault's own attempts to reach a database.
const connectionReadTimeout = 5 * time.Second

type databaseRole struct {
	Connection string   `json:"db_name"`
	Revocation []string `json:"revocation_statements"`
	Renewal    []string `json:"renew_statements"`
}

type databaseConnection struct {
	Plugin         string   `json:"plugin_name"`
	AllowedRoles   []string `json:"allowed_roles"`
	PasswordPolicy string   `json:"password_policy"`
	Details        body     `json:"connection_details"`
}

// database creates, renews and revokes a credential of each PostgreSQL role, in the stand-in.
func (a *accessRecorder) database(mount string) {
	for _, name := range a.listRoles(mount + "static-roles/") {
		a.checklist.explain(scope{mount, mount + "static-roles/" + name}, "a static role requires your database's users")
	}
	a.eachRole("database roles", mount+"roles/", func(name string, stored response) {
		role := dataOf[databaseRole](stored)
		got := a.readConnection(mount + "config/" + role.Connection)
		connection := dataOf[databaseConnection](got)
		switch {
		case !a.readable("connection", got):
		case connection.Plugin != "postgresql-database-plugin":
			a.skip("there is no stand-in for " + connection.Plugin)
		case a.requireStandIn(PostgreSQL):
			a.replaced.add(groupKey{text: "they require your database's schema"}, "the SQL statements of "+a.scope.role)
			creds := get(mount + "creds/" + name)
			a.useRole([]roleUse{{area: Database, standIn: PostgreSQL, path: creds.path, send: func(s *session, c caller) {
				// Unless both writes succeed, the role still refers to the user's database.
				redirected := s.prepare(put(mount+"config/"+ownName, connection.forStandIn(s))).worked() &&
					s.prepare(put(mount+"roles/"+name, role.forStandIn())).worked()
				if redirected {
					observeCredential(s, creds.from(c))
				}
			}}})
		}
	})
}

// readConnection reads the settings of a connection. The read needs a lock that Vault holds while it tries to reach
// the database to revoke an expired lease. After a write without verification, it no longer does.
func (a *accessRecorder) readConnection(path string) response {
	read := get(path)
	got, found := a.cache[read.String()]
	if found {
		return got
	}
	a.http.Timeout = connectionReadTimeout
	defer func() { a.http.Timeout = requestTimeout }()
	got = a.sendOnce(read)
	if !got.definitive() {
		a.sendOnce(put(path, body{"verify_connection": false}))
		got = a.sendOnce(read)
	}
	a.cache[read.String()] = got
	return got
}

func observeCredential(s *session, creds request) {
	got, o := s.observeFields(creds)
	if !got.worked() {
		return
	}
	if creds.token == "" { // the lease of an entity ends with its batch token
		o.details = map[string]string{"lease_duration": fmt.Sprint(got.LeaseDuration), "renewable": fmt.Sprint(got.Renewable)}
	}
	s.private = append(s.private, got.LeaseID, dataOf[struct{ Username string }](got).Username)
	note := "a lease of " + creds.path
	if time.Duration(got.LeaseDuration)*time.Second >= expiryMargin {
		s.observe(put("sys/leases/renew", body{"lease_id": got.LeaseID}).about(note))
	}
	s.observe(put("sys/leases/revoke", body{"lease_id": got.LeaseID, "sync": true}).about(note))
}

// forStandIn replaces the statements, which need the user's schema. A role that uses the plugin's defaults keeps them.
func (r databaseRole) forStandIn() body {
	const drop = `DROP ROLE IF EXISTS "{{name}}"`
	role := body{"db_name": ownName, "creation_statements": []string{
		drop, // a username template can give both copies the same name
		`CREATE ROLE "{{name}}" WITH LOGIN PASSWORD '{{password}}' VALID UNTIL '{{expiration}}'`,
	}}
	if len(r.Revocation) > 0 {
		role["revocation_statements"] = []string{drop}
	}
	if len(r.Renewal) > 0 {
		role["renew_statements"] = []string{`ALTER ROLE "{{name}}" VALID UNTIL '{{expiration}}'`}
	}
	return role
}

// forStandIn returns the user's settings with the address and the credentials of the stand-in.
func (c databaseConnection) forStandIn(s *session) body {
	standIn := s.standIn(PostgreSQL).Endpoint
	original, _ := c.Details["connection_url"].(string)
	redirected, options := redirectConnection(original, standIn)
	s.private = append(s.private, options...)
	// Vault merges a write with the settings of the previous role, so each one needs a value.
	config := body{
		"max_open_connections": 0, "max_idle_connections": 0, "max_connection_lifetime": "0s",
		"username_template": "", "disable_escaping": false, "password_authentication": "password",
	}
	for name := range config {
		if c.Details[name] != nil {
			config[name] = c.Details[name]
		}
	}
	config["plugin_name"], config["allowed_roles"], config["password_policy"] = c.Plugin, c.AllowedRoles, c.PasswordPolicy
	config["connection_url"], config["username"], config["password"] = redirected, "postgres", standIn.Password
	config["verify_connection"] = false // a failure then appears in the request that clients send
	return config
}

var (
	// keywordOption matches an entry of a connection string such as "host=db application_name='my app'".
	keywordOption = regexp.MustCompile(`[\w.]+\s*=\s*('(\\.|[^'\\])*'|(\\.|[^\s\\])+)`)
	// serverOption matches the names of the options that select a server, or authenticate to it.
	serverOption = regexp.MustCompile(
		`(?i)^\s*(host|hostaddr|port|dbname|database|user|password|passfile|service|servicefile|` +
			`ssl\w*|krb\w*|channel_binding|require_auth)\s*$`)
)

// redirectConnection returns a connection string for the stand-in in the format of the original, and the options that
// it has kept.
func redirectConnection(original string, to Endpoint) (redirected string, options []string) {
	dropped := func(option string) bool {
		name, _, _ := strings.Cut(option, "=")
		name, err := url.QueryUnescape(name)
		return err != nil || name == "" || serverOption.MatchString(name)
	}
	scheme, _, _ := strings.Cut(original, "://")
	if scheme != "postgres" && scheme != "postgresql" {
		options = slices.DeleteFunc(keywordOption.FindAllString(original, -1), dropped)
		const own = "%s host=%s port=%s user={{username}} password={{password}} dbname=postgres sslmode=disable"
		return strings.TrimSpace(fmt.Sprintf(own, strings.Join(options, " "), to.Host, to.Port)), options
	}
	_, query, _ := strings.Cut(original, "?")
	options = slices.DeleteFunc(strings.Split(query, "&"), dropped)
	own := scheme + "://{{username}}:{{password}}@" + net.JoinHostPort(to.Host, to.Port) + "/postgres?sslmode=disable"
	return strings.Join(append([]string{own}, options...), "&"), options
}
