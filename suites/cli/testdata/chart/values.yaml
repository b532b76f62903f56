global: {tlsDisable: true}
server:
  affinity: null
  dataStorage: {enabled: true, size: 10Gi}
  extraEnvironmentVars: {}
  networkPolicy: {enabled: false, ingress: [{}], egress: []}
  readinessProbe: {enabled: true}
  service: {publishNotReadyAddresses: true}
  serviceAccount: {serviceDiscovery: {enabled: true}}
  statefulSet: {securityContext: {pod: {}, container: {}}}
  ha:
    replicas: 3
    disruptionBudget: {enabled: true}
    raft:
      config: |
        disable_mlock = true
        listener "tcp" {
          address     = "[::]:8200"
          tls_disable = true
        }
        storage "raft" { path = "/vault/data" }
        service_registration "kubernetes" {}
