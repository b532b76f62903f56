# Target file for --target. Any field that you delete is discovered again.
activeLabel: vault-active
backup:
  external: a nightly job
  maxAge: 36h
clientBudget: 2m
container: vault
custody:
  audience: https://secretmanager.example.com
  caFile: custody-ca.pem
  configMap: vault/vault-custody
  endpoint: 203.0.113.8:443
  prefix: vault
  project: my-project
fence: our controller
ingress:
- address: 203.0.113.7:443
  host: vault.example.com
namespace: vault
outside: 203.0.113.9:443
performanceMultiplier: 1
port: 8200
probes:
- login:
    audience: vault
    mount: kubernetes
    role: shop
    serviceAccount: shop/api
  name: shop
  read: secret/data/shop
- http:
    caFile: shop-ca.pem
    status: 204
    url: https://api.shop.svc/health
  name: health
services:
  active: vault-active
  clients:
  - vault
  headless: vault-internal
sharesFile: keys
standbyReads: true
statefulSet: vault
storage: raft
tls:
  caKey: ca.pem
  caSecret: vault-tls
  plaintext: false
  serverName: vault.vault.svc
tokenFile: token
unsealer: our operator
