package leak

import (
	"strings"
	"testing"
)

// In these lines, % is the credential.
var linesWithCredentials = []string{
	"+ vault write auth/approle/login secret_id=% kept",
	"+ vault write auth/approle/login role_id=% secret_id=%",
	"+ vault login -method=userpass username=admin password=%",
	"+ DB_PASSWORD='%'", `+ DB_PASSWORD="%" kept`, "+ export 'DB_PASSWORD=%'", "+ PGPASSWORD=% psql", "++ db_pass=%",
	"MYSQL_PWD=%", "PASSWORD_PROD=%", "password_prod=%", "AWS_SECRET_ACCESS_KEY=%", "TOKEN_FOR_CI=%", "VAULT_HSM_PIN=%",
	"UNSEAL_KEY_1=%", "secret=%", "token=% kept", "apikey=%", "clientSecret=%", "spring.datasource.password=%", "jwt=%",
	"host=db user=vault password=% sslmode=require",
	"kubectl create secret generic db --from-literal=password=%",
	"postgres://vault:%@db:5432/vault?sslmode=disable", "redis://:%@cache", "https://me@example.com:%@proxy:3128",
	"vault:%@tcp(db:3306)/vault", "https://db/x?user=a&password=%&b=c", "https://blob/x?sv=1&sig=%",
	`{"role_id":"%","secret_id":"%"}`, `{"password": "%", "user": "kept"}`, `{'password': '%'}`, `{"password" : "%"}`,
	`{"msg":"sent {\"secret_id\": \"%\"} kept"}`, `{"msg":"password=% kept"}`, `{"msg":"password=%"}`, `msg="password=%\nkept"`,
	`{"Authorization":["%"]}`, `password = "%"`, `:password => "%"`, `os.environ["DB_PASSWORD"] = "%"`,
	"password: %", "  secretId: %", `  password: "%"`, "2026-12-01T10:00:00.1Z   - client_secret: '%'",
	"  - name: DB_PASSWORD\n    value: %\n", `{"name":"API_TOKEN","value":"%"}`, "    - --password\n    - %\n",
	"Using password: %", "logging in with token: % kept", "Secret ID: %", "API key: %", "map[password:% user:kept]",
	"secret_id             %", "the password is %", "machine db login vault password %", "ALTER ROLE vault PASSWORD '%';",
	"tool --password % --verbose", "tool --password=%", "tool -token %", "tool --client-secret '%'", `["tool","--password","%"]`,
	"+ curl -sS -u admin:% https://db", "curl --user admin:% https://db", "curl -su 'admin:%' https://db", "curl -uadmin:%",
	"+ curl -H 'Authorization: Bearer %' https://db", `curl -H "Authorization: Basic %" kept`, "> Authorization: Bearer %",
	"+ curl -H X-Vault-Token: % https://vault", "+ curl -H 'X-Vault-Token: %' kept", "authorization: %", "Cookie: %",
	`+ curl -d '{"password":"%"}' https://vault`,
	"mysql -h db -p% vault", "sshpass -p % ssh db", "redis-cli -h cache -a % ping", "docker login -u me -p % registry",
	"+ vault login -no-print %", "+ vault operator unseal %",
}

func TestRedactorRemovesCredentials(t *testing.T) {
	for _, line := range linesWithCredentials {
		for _, credential := range []string{"841771dc-11c9-bbc7-bcac-6a3945a69cd9", "hunter2", "Tr0ub4dor!x/y+z=="} {
			want := strings.ReplaceAll(line, "%", Redacted)
			if got := RedactText(strings.ReplaceAll(line, "%", credential)); got != want {
				t.Errorf("got  %s\nwant %s", got, want)
			}
			if got := RedactText(want); got != want {
				t.Errorf("a second redaction changed %s to %s", want, got)
			}
		}
	}
}

func TestRedactorFindsTheEndOfACredential(t *testing.T) {
	for line, want := range map[string]string{
		`+ DB_PASSWORD='correct horse' kept`:                       `+ DB_PASSWORD='%' kept`,
		`+ DB_PASSWORD='it'\''s mine' kept`:                        `+ DB_PASSWORD='%' kept`,
		`+ vault write x 'password=correct horse' kept`:            `+ vault write x 'password=%' kept`,
		`+ password=$'a\tb' kept`:                                  `+ password=$'%' kept`,
		`password=ab"c&d;e kept`:                                   `password=% kept`,
		`password=swordfish`:                                       `password=%`,
		`password="a \"b\" c\\" kept`:                              `password="%" kept`,
		`{"msg":"{\"password\":\"a \\\"b\\\" c\"} kept"}`:          `{"msg":"{\"password\":\"%\"} kept"}`,
		"password: correct horse\nuser: kept":                      "password: %\nuser: kept",
		"password=\"cut in the mid…\nkept":                         "password=\"%\nkept",
		"postgres://vault:p@ss/w:rd@db/vault kept":                 "postgres://vault:%@db/vault kept",
		"postgres://vault:1234@db kept":                            "postgres://vault:%@db kept",
		"https://ghp_0123456789abcdefghij@example.com":             "https://%@example.com",
		"read eyJhbGciOiJSUzI1NiJ9.eyJzdWIiOiJhIn0.c2ln kept":      "read eyJhbGciOiJSUzI1NiJ9.% kept",
		"-----BEGIN EC PRIVATE KEY-----\nMHc+\nAQ==\n-----END EC ": "-----BEGIN EC PRIVATE KEY-----%\n-----END EC ",
	} {
		if got := RedactText(line); got != strings.ReplaceAll(want, "%", Redacted) {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
}

func TestRedactorKeepsUsefulLines(t *testing.T) {
	for _, line := range []string{
		`[ERROR] core: failed to renew token: permission denied`,
		`error="pq: password authentication failed for user \"vault\""`,
		`Access denied for user 'vault'@'10.0.0.1' (using password: YES)`,
		`reading the token: Get "https://vault:8200/v1/auth/token/lookup-self": EOF`,
		`reading "vault-root-token": rpc error: code = PermissionDenied`,
		`invalid secret_id or role_id`, `the password is wrong`, `missing client token`, `failed to read password: EOF`,
		`{"msg":"stored","secret":"vault-unseal-share-0"}`, `secret="vault/serving-cert"`, `Secret vault/keys: not found`,
		`gcloud secrets versions enable 3 --secret prod-unseal-share-1`,
		`token_ttl=1h token_type=batch secret_id_ttl=10m secret_shares=5 token_policies=[admin] key=core/seal-config`,
		`VAULT_TOKEN_FILE=/vault/token SECRET_NAME=unseal PWD=/vault GOOGLE_APPLICATION_CREDENTIALS=/var/run/key.json`,
		`password=$DB_PASSWORD token="${TOKEN}" jwt=@/var/run/token token_reviewer_jwt="" PASSWORD= kept`,
		`{"auth":{"client_token":"hmac-sha256:0a1b","token_type":"service"},"secret":{"lease_id":"db/1"}}`,
		"automountServiceAccountToken: false\nsecret:\n  secretName: vault-tls\nserviceAccountToken:\n  path: token",
		`https://vault:8200/v1/x?mail=a@b docker://registry:5000/vault@sha256:0a1b secret-manager:8443`,
		`user "system:serviceaccount:vault:vault-token:x" cannot create tokenreviews`,
		`docker login --password-stdin -u me`, `run vault login first, then vault operator unseal on each pod`,
		`+ vault login -method=oidc role=admin`, `--- PASS: TestCase1`, `bypass=on design=flat`,
	} {
		if got := RedactText(line); got != line {
			t.Errorf("got  %s\nwant %s", got, line)
		}
	}
}

func TestRedactorRemembersCredentialsOfAShellTrace(t *testing.T) {
	var r Redactor
	r.Redact([]byte("2026-12-01T10:00:00Z + SECRET_ID=841771dc-11c9\n+ PGPASSWORD=postgres\n"))
	got := string(r.Redact([]byte("+ '[' -z 841771dc-11c9 ']'\nconnected to postgres")))
	if want := "+ '[' -z (redacted) ']'\nconnected to postgres"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func FuzzRedactorKeepsTheNextLine(f *testing.F) {
	for _, line := range linesWithCredentials {
		f.Add(line)
	}
	f.Fuzz(func(t *testing.T, line string) {
		const next = "\n]\n(the next line)"
		if got := RedactText(line + next); !strings.HasSuffix(got, "(the next line)") {
			t.Errorf("%q became %q", line, got)
		}
		RedactText(line) // a label at the very end must not cause a panic
	})
}
