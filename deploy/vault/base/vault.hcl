# The UI adds attack surface, and the API provides all of its functions.
ui = false

# Raft requires an explicit setting. Locking memory needs CAP_IPC_LOCK, which the restricted Pod
# Security Standard forbids, so the nodes must run without swap.
disable_mlock = true

# Machine-readable logs. The levels debug and trace can log the contents of requests.
log_format = "json"
log_level  = "info"

# Short leases limit the use of a leaked token. Clients that need more time renew.
default_lease_ttl = "1h"
max_lease_ttl     = "768h"

# Both would let a privileged token read internal data directly.
raw_storage_endpoint   = false
introspection_endpoint = false

# Each response names the pod that served it, which lets a client verify the routing.
enable_response_header_hostname     = true
enable_response_header_raft_node_id = true

# All pods share this file, so each gets its addresses and node ID from VAULT_API_ADDR,
# VAULT_CLUSTER_ADDR and VAULT_RAFT_NODE_ID.

listener "tcp" {
  # IPv4 only. Loopback connections use the same listener, and so the same TLS settings.
  address         = "0.0.0.0:8200"
  cluster_address = "0.0.0.0:8201"

  tls_cert_file   = "/vault/tls/tls.crt"
  tls_key_file    = "/vault/tls/tls.key"
  tls_min_version = "tls12"

  # The default of 30 s would interrupt the upload of a large snapshot, so this limits the duration
  # of a restore. The timeout for headers remains 10 s.
  http_read_timeout = "30m"

  # Metrics, profiles and in-flight requests require a token.
  telemetry {
    unauthenticated_metrics_access = false
  }
  profiling {
    unauthenticated_pprof_access = false
  }
  inflight_requests_logging {
    unauthenticated_in_flight_requests_access = false
  }

  custom_response_headers {
    # HSTS: browsers do not fall back to plain HTTP for one year.
    # After a step-down, the supervisor enables the second header, so that clients reconnect.
    "default" = {
      "Strict-Transport-Security" = ["max-age=31536000; includeSubDomains"]
      #"Connection" = ["close"] # draining
    }
    # A Service routes only new connections, so clients would stay with a former leader that has
    # lost its peers (500) or is sealed (503). On HTTP/2, Vault sends GOAWAY instead of this header,
    # and completes the other requests on the connection.
    "500" = { "Connection" = ["close"] }
    "503" = { "Connection" = ["close"] }
  }
}

storage "raft" {
  path = "/vault/data"

  # The default multiplies Raft's timeouts (1 s for heartbeat and election) by five. With 1, a
  # failed active pod is detected after 1 s. The supervisor raises it for a moment when the leader
  # is silent, which makes Raft check its timer, and on a pod that is stopping.
  performance_multiplier = "1"

  # Every pod lists all three, so they can start in any order. The certificate is verified for the
  # name that was dialed.
  retry_join {
    leader_api_addr       = "https://vault-0.vault-internal:8200"
    leader_ca_cert_file   = "/vault/tls/ca.crt"
    leader_tls_servername = "vault-0.vault-internal"
  }
  retry_join {
    leader_api_addr       = "https://vault-1.vault-internal:8200"
    leader_ca_cert_file   = "/vault/tls/ca.crt"
    leader_tls_servername = "vault-1.vault-internal"
  }
  retry_join {
    leader_api_addr       = "https://vault-2.vault-internal:8200"
    leader_ca_cert_file   = "/vault/tls/ca.crt"
    leader_tls_servername = "vault-2.vault-internal"
  }
}

# Publishes Vault's state as pod labels, by which the Service vault-active selects the active pod.
service_registration "kubernetes" {}

telemetry {
  prometheus_retention_time = "1h"
  # The scrape already adds the pod name as a label.
  disable_hostname = true
}
