injector:
  replicas: 1
server:
  replicas: 1
  tag: 1.21.4
  env: {}
  dev: {enabled: false}
  livenessProbe: {enabled: false}
  affinity: ""
  config: |
    listener "tcp" { tls_disable = true }
    storage "file" { path = "/vault/data" }
