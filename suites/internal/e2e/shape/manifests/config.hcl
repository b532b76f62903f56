ui            = true
disable_mlock = true

listener "tcp" {
  address         = "[::]:8200"
  cluster_address = "[::]:8201"
{{- if .TLS}}
  tls_cert_file   = "/vault/userconfig/vault-tls/tls.crt"
  tls_key_file    = "/vault/userconfig/vault-tls/tls.key"
{{- else}}
  tls_disable     = 1
{{- end}}
}
{{- if .LoopbackListener}}

listener "tcp" {
  address     = "127.0.0.1:8100"
  tls_disable = 1
}
{{- end}}

storage "{{.Storage}}" {
{{- if eq .Storage "postgresql"}}
  ha_enabled = "true"
{{- else}}
  path = "/vault/data"
{{- end}}
{{- if and .InitConfig (eq .Storage "raft")}}
  node_id = "POD_NAME"
{{- end}}
{{- if .RetryJoin}}{{range .Replicas}}
  retry_join {
    leader_api_addr = "{{$.PodAddress .}}"
  {{- if $.TLS}}
    leader_ca_cert_file = "/vault/userconfig/vault-tls/ca.crt"
  {{- end}}
  }
{{- end}}{{end}}
}
{{- if and (eq .Unsealer "transit") (not .SealFromEnv)}}

seal "transit" {
  address    = "{{.TransitAddress}}"
  mount_path = "transit/"
  key_name   = "autounseal"
}
{{- end}}
{{- if eq .Unsealer "awskms"}}

# The emulator accepts any credentials. With static ones, Vault does not search for others.
seal "awskms" {
  region     = "eu-west-2"
  endpoint   = "http://kms.{{.HelperNamespace}}.svc:8080"
  kms_key_id = "{{.KMSKeyID}}"
  access_key = "emulator"
  secret_key = "emulator"
}
{{- end}}
{{- if .Registers}}

service_registration "kubernetes" {}
{{- end}}
