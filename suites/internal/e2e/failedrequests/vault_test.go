package failedrequests

import (
	"cmp"
	"fmt"
	"net/http"
	"strings"
	"time"
)

const (
	permissionDenied = `{"errors":["permission denied"]}`
	sanitized        = "sys/config/state/sanitized"
	raftServers      = "sys/storage/raft/configuration"
	autopilot        = "sys/storage/raft/autopilot/state"
	authConfig       = "auth/kubernetes/config"
	authRole         = "auth/kubernetes/role/web"
)

func healthyData() map[string]string {
	each := func(format string) string {
		return fmt.Sprintf(format+","+strings.ReplaceAll(format, "[1]", "[2]")+","+strings.ReplaceAll(format, "[1]", "[3]"), "vault-0", "vault-1", "vault-2")
	}
	own := fmt.Sprintf(`{"accessor":"own","policies":["provisioner"],"type":"service","orphan":true,"renewable":true,"period":86400,"ttl":80000,"creation_time":%d}`, time.Now().Unix())
	return map[string]string{
		sanitized: `{"disable_mlock":true,"log_level":"info","raw_storage_endpoint":false,"enable_unauthenticated_access":[],
			"storage":{"type":"raft","raft":{"path":"/vault/data"}},"listeners":[{"type":"tcp","config":{"address":"[::]:8200"}}]}`,
		raftServers:                    `{"config":{"servers":[` + each(`{"node_id":"%[1]s","voter":true,"address":"%[1]s.vault-internal:8201"}`) + `]}}`,
		autopilot:                      `{"healthy":true,"servers":{` + each(`"%[1]s":{"healthy":true}`) + `}}`,
		"sys/ha-status":                `{"nodes":[` + each(`{"hostname":"%[1]s","api_address":"https://%[1]s.vault-internal:8200"}`) + `]}`,
		"sys/metrics":                  `{"Gauges":[{"Name":"vault.expire.num_leases","Value":10}]}`,
		"sys/audit":                    `{"file/":{"type":"file","options":{"file_path":"/vault/data/audit.log"}}}`,
		"sys/mounts":                   `{}`,
		"sys/mounts/auth/token/tune":   `{"max_lease_ttl":2764800}`,
		"sys/key-status":               fmt.Sprintf(`{"term":1,"install_time":%q,"encryptions":1}`, ago(day)),
		"sys/leases/count":             `{"lease_count":0,"counts":{}}`,
		"sys/plugins/catalog":          `{"detailed":[]}`,
		"sys/capabilities-self":        `{"capabilities":["update"],"auth/token/create/provisioner":["update"]}`,
		"sys/auth":                     `{"kubernetes/":{"type":"kubernetes"}}`,
		authConfig:                     `{"kubernetes_host":"https://kubernetes.default.svc","token_reviewer_jwt_set":false}`,
		"auth/kubernetes/role/":        `{"keys":["web"]}`,
		authRole:                       `{"bound_service_account_names":["web"],"bound_service_account_namespaces":["vault"],"token_policies":["admin"],"token_ttl":3600}`,
		"sys/policies/acl/admin":       `{"policy":"path \"*\" { capabilities = [\"create\",\"read\",\"update\",\"delete\",\"list\",\"sudo\"] }"}`,
		"sys/policies/acl/default":     `{"policy":""}`,
		"auth/token/lookup-self":       own,
		"auth/token/accessors/":        `{"keys":["own","other"]}`,
		"accessor own":                 own,
		"accessor other":               `{"accessor":"other","policies":["default"]}`,
		"auth/token/roles/provisioner": `{"orphan":true,"renewable":true,"token_period":86400,"allowed_policies":["provisioner"],"token_no_default_policy":true}`,
	}
}

// vault serves Vault's API. Standbys respond as if they forwarded requests, and writes change nothing.
func (c *cluster) vault(p *pod) handler {
	return func(r *http.Request, body []byte) (int, string) {
		path, token := strings.Trim(strings.TrimPrefix(r.URL.Path, "/v1/"), "/"), r.Header.Get("X-Vault-Token")
		if text := cmp.Or(p.public[path], c.status(p, path)); text != "" {
			return http.StatusOK, text
		}
		switch {
		case token != adminToken && (token != rootToken || !c.rootValid), !strings.HasPrefix(path, c.tokenPaths):
			return http.StatusForbidden, permissionDenied
		case r.URL.Query().Has("list") || r.Method == "LIST":
			path += "/"
		case path == "auth/token/lookup-accessor":
			if path = "accessor " + decode[struct{ Accessor string }](body).Accessor; c.data[path] == "" {
				return http.StatusForbidden, `{"errors":["invalid accessor"]}`
			}
		case strings.HasPrefix(path, "auth/token/create/"):
			return http.StatusOK, fmt.Sprintf(`{"auth":{"client_token":%q}}`, adminToken)
		}
		switch data := c.data[path]; {
		case data != "": // some system endpoints have their fields at the top level
			return http.StatusOK, strings.Replace(`{"data":`+data+","+data[1:], ",}", "}", 1)
		case r.Method == http.MethodGet || r.Method == "LIST":
			return http.StatusNotFound, `{"errors":[]}`
		}
		return http.StatusNoContent, ""
	}
}

// status returns the response of an endpoint that needs no token, or "" for any other.
func (c *cluster) status(p *pod, path string) string {
	active := p == &c.pods[0]
	switch path {
	case "sys/health":
		return fmt.Sprintf(`{"initialized":true,"standby":%t,"version":"2.0.4","enterprise":false,"cluster_id":%q,"server_time_utc":%d,"ha_connection_healthy":%t}`,
			!active, p.clusterID, time.Now().Add(p.clockOffset).Unix(), !p.disconnected)
	case "sys/seal-status":
		return `{"type":"awskms","initialized":true,"t":1,"n":1,"version":"2.0.4","recovery_seal":true,"storage_type":"raft"}`
	case "sys/seal-backend-status":
		return `{"healthy":true}`
	case "sys/leader":
		return fmt.Sprintf(`{"ha_enabled":true,"is_self":%t,"leader_address":"https://vault-0.vault-internal:8200"}`, active)
	}
	return ""
}

// sidecar serves the status port of the vaultproof sidecar.
func (c *cluster) sidecar(p *pod) handler {
	return func(r *http.Request, _ []byte) (int, string) {
		if r.URL.Path == "/keys" {
			return http.StatusOK, cmp.Or(p.public["keys"], `{"result":"verified"}`)
		}
		if r.URL.Path == "/metrics" {
			return http.StatusOK, cmp.Or(p.public["metrics"], fmt.Sprintf("vaultproof_certificate_ttl_seconds %.0f\n", time.Until(c.certificate.Leaf.NotAfter).Seconds()))
		}
		return http.StatusOK, cmp.Or(p.public["status"], `{"tokenTTLSeconds":{"provisioner":80000}}`)
	}
}
