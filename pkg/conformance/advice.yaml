# What the owner of a Vault reads first of a check that failed: what is wrong in a line, what it
# costs, how to mend it, and, where they are known, the lines to change. What the check saw is in
# the report beside it. The rank puts the worst first: 1, keys or data can be lost or read; 2, clients
# are not served; 3, a safeguard is missing.

ACT-01:
  rank: 2
  problem: Not exactly one pod is labelled as the active one
  cost: Clients are led to a pod that cannot answer them, or to none.
  mend: Let Vault label its own pods, and look why the label is wrong now; a pod that lost its place keeps the old one until it can reach the API server.
  change: |
    service_registration "kubernetes" {}
ACT-02:
  rank: 2
  problem: The Service of the active pod leads elsewhere too
  cost: A part of all requests goes to pods that are sealed, gone or pass them on.
  mend: Have the Service select the label of the active pod.
  change: |
    selector:
      vault-active: "true"
ACT-03:
  rank: 2
  problem: A Service for clients leads to pods that are not ready
  cost: Sealed and starting pods get requests, which fail.
  mend: Publish addresses of pods that are not ready by the headless Service alone.
  change: |
    publishNotReadyAddresses: false
ACT-04:
  rank: 1
  problem: Clients waited too long for an active pod, or another pod answered them
  cost: While they wait their requests fail. From another pod they read old data, or believe that a write was kept.
  mend: See in the timeline of the run which pod was active and which answered; let clients in by a Service that follows the active pod.
ACT-05:
  rank: 2
  problem: A crash-looping pod stays the target of the Service
  cost: Clients fail for as long as the pod keeps its label, though another one is active.
  mend: Vault takes its label off its own pod only; something that watches the pods has to do it for a dead one, as the sidecar of the hardened stack does.
ACT-06:
  rank: 2
  problem: A pod on a dead node stays the target of the Service
  cost: Clients wait for a machine that is off.
  mend: Something that watches the pods has to correct the label of a dead one, as the sidecar of the hardened stack does.
ACT-07:
  rank: 2
  problem: A pod that was cut off still gets traffic
  cost: Clients are led to a pod that has lost its leadership and cannot serve them.
  mend: Something that watches the pods has to correct the label of one that is cut off, as the sidecar of the hardened stack does.
ACT-08:
  rank: 2
  problem: No standby takes over while the API server is away
  cost: An outage of the control plane becomes one of Vault.
  mend: Vault wants to label its pod before it serves. A registrar beside it that takes the label down and writes it later, as the sidecar of the hardened stack does, keeps them apart.
ACT-09:
  rank: 3
  problem: Refused label changes are not counted
  cost: Nobody is alerted when Vault may no longer label its pods.
  mend: Export the counter of the sidecar, and alert on it; deploy/monitoring has the rule.
ACT-10:
  rank: 3
  problem: A wrong label, set by hand, stays
  cost: One command of an operator leads clients to a standby until somebody notices.
  mend: Something that watches the pods has to take it back, as the sidecar of the hardened stack does.
ACT-11:
  rank: 2
  problem: A pod is labelled active before it can serve
  cost: Each failover costs clients the time in between.
  mend: See in the timeline what the pod waited for; much data and many leases take long to load.
ACT-12:
  rank: 2
  problem: Clients keep on asking a dead node over old connections
  cost: Their outage lasts for as long as their connections do.
  mend: Give clients a timeout of a few seconds for each request, and end idle connections sooner.

BOOT-01:
  rank: 2
  problem: The pods are not one cluster with a vote each
  cost: The next pod that goes can be one too many.
  mend: List raft's servers, remove those that are gone for good, and let pods join that have not.
  change: |
    vault operator raft list-peers
    vault operator raft remove-peer NODE
BOOT-02:
  rank: 1
  problem: Vault was initialised before its keys had a safe place
  cost: A failure at that moment loses the keys, and the data with them.
  mend: Prove that custody takes a write and gives it back before sys/init is called.
BOOT-03:
  rank: 1
  problem: A crash of the sidecar during the first start is not survived
  cost: A cluster that was interrupted has to be made anew.
  mend: Use a released build of the sidecar; the crash that was not survived stands in crash-matrix.json.
BOOT-04:
  rank: 3
  problem: A restart writes into custody again
  cost: Keys get versions that nobody needs, and a wrong one may be read one day.
  mend: Use a released build of the sidecar, and see which secret got a new version.
BOOT-05:
  rank: 1
  problem: A Vault whose keys are missing does not say so
  cost: Somebody initialises it anew, and its data is lost.
  mend: Leave such a pod not Ready, with a message that names the missing secrets.
BOOT-06:
  rank: 1
  problem: More than one pod may initialise Vault
  cost: Two clusters come up, and one of them keeps the data.
  mend: Let the first pod of the StatefulSet do it alone.
BOOT-07:
  rank: 1
  problem: The first root token still works
  cost: Whoever reads it can do everything, for ever.
  mend: Revoke it, and disable its versions in custody.
  change: |
    vault token revoke -self
BOOT-08:
  rank: 1
  problem: Tokens with the policy root are alive
  cost: Whoever finds one can do everything, for ever.
  mend: Revoke each by the accessor that stands below, and make a root token only when one is needed.
  change: |
    vault token revoke -accessor ACCESSOR
BOOT-09:
  rank: 1
  problem: Shares alone make a root token, without any login
  cost: Whoever collects enough shares owns Vault, and no policy is asked.
  mend: Take enable_unauthenticated_access out of the configuration.
BOOT-10:
  rank: 2
  problem: No root token can be made in an emergency
  cost: An admin who is locked out stays out.
  mend: Enable the shares in custody, and from Vault 2.0 on the token that may begin.
BOOT-11:
  rank: 2
  problem: The provisioner token is not what it should be
  cost: Terraform stops working when its token ends, or has more rights than it needs.
  mend: Replace it by one that is orphan, periodic and has the policy provisioner alone.
BOOT-12:
  rank: 2
  problem: The provisioner token is about to end
  cost: Terraform and the suites lose their access at that moment.
  mend: See in the log of the sidecar why it was not renewed.
BOOT-13:
  rank: 1
  problem: Others than Vault may read its keys in custody
  cost: Whoever runs a pod under such an account can open Vault's data.
  mend: Grant access secret by secret, to the service account of Vault alone.
BOOT-14:
  rank: 1
  problem: Shares are sent without verifying who gets them
  cost: Whoever answers in Vault's place learns the unseal keys.
  mend: Give the unsealer the CA of Vault, and the address of its own pod.
BOOT-15:
  rank: 2
  problem: Wrong shares from a stranger keep Vault sealed
  cost: Anybody who reaches port 8200 can keep a restarted pod out of service.
  mend: Let the unsealer reset the attempt and begin again, and only peers and clients reach the port.
BOOT-16:
  rank: 3
  problem: A deliberate seal is undone
  cost: Operators cannot close Vault in an incident.
  mend: Let the unsealer respect a hold on the pod.

ISO-01:
  rank: 3
  problem: Vault shares its nodes with other workloads
  cost: A neighbour that breaks out of its container is beside Vault's memory, and a greedy one starves it.
  mend: Reserve a pool of nodes by a label and a taint, and bind Vault's pods to it.
  change: |
    nodeSelector: {dedicated: vault}
    tolerations:
      - {key: dedicated, operator: Equal, value: vault, effect: NoSchedule}
ISO-02:
  rank: 2
  problem: Two Vault pods may run on one node
  cost: That node takes the quorum with it.
  mend: Require that each pod has a node of its own.
  change: |
    affinity:
      podAntiAffinity:
        requiredDuringSchedulingIgnoredDuringExecution:
          - topologyKey: kubernetes.io/hostname
            labelSelector: {matchLabels: {app.kubernetes.io/name: vault, component: server}}
ISO-03:
  rank: 2
  problem: The pods are not spread over zones
  cost: One zone can take the quorum with it.
  mend: Spread them, and use volumes that are bound where their pod runs. A pod whose volume is in a zone that has its share already would not start again; replace the volume first.
  change: |
    topologySpreadConstraints:
      - maxSkew: 1
        topologyKey: topology.kubernetes.io/zone
        whenUnsatisfiable: DoNotSchedule
        labelSelector: {matchLabels: {app.kubernetes.io/name: vault, component: server}}
ISO-04:
  rank: 3
  problem: Nothing keeps privileged pods out of Vault's namespace
  cost: Whoever may create a pod there gets at the node and at Vault's memory.
  mend: Make Vault's own pods fit Pod Security restricted, and restart them one after the other; only then enforce it, for a pod that does not fit is refused at its next start.
  change: |
    securityContext: {runAsNonRoot: true, seccompProfile: {type: RuntimeDefault}}      # of the pod
    securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}    # of each container
    kubectl label namespace NAMESPACE pod-security.kubernetes.io/enforce=restricted
ISO-05:
  rank: 3
  problem: Ports of Vault are open to pods that have no business there
  cost: Every pod of the cluster can try logins, shares and the raft port.
  mend: Let clients reach 8200, the Vault pods 8201, and nobody else anything. Label the namespaces of all clients first, for the rest is shut out at once.
  change: |
    kind: NetworkPolicy
    spec:
      podSelector: {matchLabels: {app.kubernetes.io/name: vault}}
      policyTypes: [Ingress]
      ingress:
        - from: [{podSelector: {matchLabels: {app.kubernetes.io/name: vault}}}]
          ports: [{port: 8200}, {port: 8201}]
        - from: [{namespaceSelector: {matchLabels: {vault-client: "true"}}}]
          ports: [{port: 8200}]
ISO-06:
  rank: 3
  problem: Vault's pods can connect to where they need not
  cost: What gets into such a pod can carry secrets out.
  mend: Let them reach each other, DNS, the API server and what keeps their keys, and nothing else. Ports 8200 and 8201 between them are both needed, for joins and for raft.
ISO-07:
  rank: 3
  problem: Vault's service account may do too much
  cost: Whoever gets into a Vault pod can go on from there through the Kubernetes API.
  mend: Let it patch its own pods by name, and nothing else.
  change: |
    rules:
      - {apiGroups: [""], resources: [pods], resourceNames: [vault-0, vault-1, vault-2], verbs: [get, patch]}
ISO-08:
  rank: 3
  problem: Vault's memory can end up on a disk
  cost: Keys and secrets lie there in clear.
  mend: Limit core dumps to nothing, where Vault starts or on its nodes (kernel.core_pattern=|/bin/false), keep swap off the node or the container, and choose disable_mlock for raft.
  change: |
    command: ["/bin/sh", "-c", "ulimit -c 0 && exec vault server -config=/vault/config"]
ISO-09:
  rank: 2
  problem: Nothing keeps maintenance from taking the quorum
  cost: Two drains at a time are an outage; or a sealed pod blocks every drain.
  mend: Give the pods one disruption budget that leaves a majority and lets unhealthy pods go.
  change: |
    kind: PodDisruptionBudget
    spec:
      maxUnavailable: 1
      unhealthyPodEvictionPolicy: AlwaysAllow
ISO-10:
  rank: 3
  problem: The sidecar can see into Vault's process
  cost: A fault in the one exposes the memory of the other.
  mend: Do not share the process namespace, and leave the sidecar without capabilities.
  change: |
    shareProcessNamespace: false

OPS-01:
  rank: 2
  problem: The audit log fails in a way that hurts
  cost: Vault stops serving when its only device fails, or goes on without a record.
  mend: Enable two devices of different kinds, and alert on their failures.
  change: |
    vault audit enable -path=file file file_path=/vault/audit/audit.log
    vault audit enable -path=stdout file file_path=stdout
OPS-02:
  rank: 1
  problem: There is no audit log that can be trusted
  cost: After an incident nobody can tell who read what; or the log itself gives secrets away.
  mend: Enable an audit device, with log_raw off, and a second one of another kind, for Vault refuses all requests while none can be written.
  change: |
    vault audit enable -path=stdout file file_path=stdout
    vault audit enable -path=file file file_path=/vault/audit/audit.log    # on a volume of its own: server.auditStorage in HashiCorp's chart
OPS-03:
  rank: 1
  problem: Keys were read without a reason that can be shown
  cost: Somebody else may have them.
  mend: Compare the reads that stand below with who was at work; replace the shares if one stays unexplained.
  change: |
    vault operator rekey
OPS-04:
  rank: 3
  problem: An alert that should fire does not
  cost: An outage is noticed by clients first.
  mend: Take the rules of deploy/monitoring, and see that every metric in them is scraped.
OPS-05:
  rank: 3
  problem: Vault's inside can be read without a token
  cost: Profiles and metrics tell paths, names and load to everybody who reaches the port.
  mend: Leave unauthenticated access to metrics, pprof and requests in flight off in the listener.
  change: |
    telemetry { unauthenticated_metrics_access = false }
OPS-06:
  rank: 3
  problem: The clocks of the pods disagree
  cost: Tokens and certificates end too early or too late, and logins fail.
  mend: Run a time service on every node.
OPS-07:
  rank: 3
  problem: The records of the run are not complete
  cost: A failure cannot be explained afterwards.
  mend: See which part is missing, and whether the account of the run may read it.
OPS-08:
  rank: 1
  problem: Logs tell too much
  cost: Secrets lie in the log store, for everybody who can read it.
  mend: Set the level to info, and replace each secret that stood in a log.
  change: |
    log_level = "info"

RES-01:
  rank: 2
  problem: Clients wait too long when the active pod is deleted
  cost: Every rollout and every drain is an outage.
  mend: Let Vault end by SIGTERM at once, which hands its leadership over, and give raft its production timing.
  change: |
    storage "raft" { performance_multiplier = 1 }
RES-02:
  rank: 2
  problem: Clients wait too long when Vault is killed
  cost: Each crash is a longer outage than it has to be.
  mend: Give raft its production timing.
  change: |
    storage "raft" { performance_multiplier = 1 }
RES-03:
  rank: 2
  problem: Draining nodes one by one hurts
  cost: A node upgrade can cost the quorum.
  mend: Let a disruption budget hold the next drain until the last pod is unsealed and votes again.
RES-04:
  rank: 2
  problem: Clients wait too long when a node dies
  cost: The loss of one machine is an outage.
  mend: Give raft its production timing, and have something correct the label of the dead pod.
RES-05:
  rank: 1
  problem: A cut-off zone keeps clients waiting, or takes writes
  cost: Writes that were acknowledged can be lost; or one zone stops all others.
  mend: Run a pod in each of three zones, with raft's production timing.
  change: |
    storage "raft" { performance_multiplier = 1 }
RES-06:
  rank: 2
  problem: The loss of a zone is an outage
  cost: Clients wait though a majority is well.
  mend: Run a pod in each of three zones, with raft's production timing, and have something correct the label of the lost pod.
RES-07:
  rank: 1
  problem: Vault does not cope with a lost quorum
  cost: Writes are acknowledged that nobody keeps; or Vault does not come back by itself.
  mend: See in the timeline which pod answered, and whether pods join again by name.
RES-08:
  rank: 2
  problem: Vault does not come back by itself when all pods were gone
  cost: A power cut needs people with keys, at night.
  mend: Let something unseal pods that restart, with keys that do not depend on this Vault.
RES-09:
  rank: 2
  problem: An outage of custody outlasts itself
  cost: Pods stay sealed though their keys can be read again.
  mend: Ask again at a bounded rate, and without an end.
RES-10:
  rank: 1
  problem: Acknowledged writes are missing, or reads contradict each other
  cost: Secrets that applications believe to be stored are gone.
  mend: Stop relying on this Vault for new secrets, and see the key and its history in the run's violation page.
RES-11:
  rank: 2
  problem: A Vault that hangs is not bypassed
  cost: Clients wait for a process that never answers.
  mend: Have a liveness or readiness probe with a timeout, and clients with one of their own.
RES-12:
  rank: 2
  problem: A full disk takes Vault down
  cost: One volume that fills up is an outage.
  mend: Alert on free space, and keep audit files and data on volumes of their own.
RES-13:
  rank: 2
  problem: Vault did not recover from a fault of the random walk
  cost: Faults that follow each other leave it down.
  mend: Replay the run with its seed, and look at the first fault after which Vault was not whole.
RES-14:
  rank: 2
  problem: The only pod does not recover from a restart
  cost: Every node upgrade or eviction is an outage that lasts until an operator acts.
  mend: Keep the data on a PersistentVolumeClaim, and use auto-unseal or an unsealer that watches the pod.
RES-15:
  rank: 2
  problem: A node drain hangs, or interrupts clients for too long
  cost: Node upgrades stall, or each of them is an outage.
  mend: Allow one unavailable pod in the PodDisruptionBudget, and give Vault enough of a grace period to release its lock.
RES-16:
  rank: 2
  problem: A pod does not recover from an outage of its key service
  cost: A short outage of the KMS or of the transit Vault leaves pods sealed after it has ended.
  mend: Let the container restart when the seal cannot be set up, and give the seal credentials that are valid for more than one start.

TEN-01:
  rank: 1
  problem: A login lets the wrong workload in, or keeps the right one out
  cost: One tenant reads what is another's, or an application does not start.
  mend: Bind each role to one service account, one namespace and one audience.
TEN-02:
  rank: 2
  problem: Replacing the reviewer's token or the CA costs logins
  cost: Every rotation is an outage for tenants.
  mend: Let Vault review tokens with the client's own token, and write the new CA beside the old one first.
TEN-03:
  rank: 1
  problem: Tokens of deleted pods still let in
  cost: A token that was stolen outlives its workload.
  mend: Review tokens at the API server instead of verifying their signature only.
TEN-04:
  rank: 3
  problem: Accounts of tenants may review tokens of others
  cost: Whoever has such a token learns who somebody else is.
  mend: Bind system:auth-delegator to the accounts that log in to Vault, and to no group.
TEN-05:
  rank: 1
  problem: Terraform leaves secrets behind
  cost: Whoever reads its state can log in.
  mend: Take tokens out of variables and data sources, replace those that stood there, and encrypt the state.
TEN-06:
  rank: 3
  problem: Terraform does not see what was changed past it
  cost: A right that somebody added by hand stays.
  mend: Manage each policy and role in one place, and run a plan every night.
TEN-07:
  rank: 1
  problem: Tenants reach each other's secrets
  cost: A breach of one is a breach of all.
  mend: Give each tenant a prefix of its own, and no policy a wildcard above it.
TEN-08:
  rank: 2
  problem: An outage of one tenant's cluster hurts others
  cost: Everybody waits for an API server that is not theirs.
  mend: Give each cluster a login mount of its own.
TEN-09:
  rank: 1
  problem: The provisioner token may do too much
  cost: Whoever has it can read tenants' secrets or give itself rights.
  mend: Write the policy provisioner as deploy and bootstrap have it.
TEN-10:
  rank: 1
  problem: Admins' logins by Google are too wide
  cost: Accounts that nobody listed become admins.
  mend: List service accounts by name, and limit how long their tokens are good for.
TEN-11:
  rank: 2
  problem: Tenants suffer longer than the fault lasts
  cost: Each failover of Vault is an outage of every application.
  mend: See in the report which login or lease failed, and give clients a retry.
TEN-12:
  rank: 2
  problem: An interrupted Terraform run cannot be gone on with
  cost: Somebody has to mend the state by hand.
  mend: Run apply again, and import what it says exists already.
TEN-13:
  rank: 2
  problem: What a tenant had is not all there after a restart
  cost: Applications lose tokens, secrets or database accounts.
  mend: See below what changed, and whether leases were revoked on the way.

TLS-01:
  rank: 1
  problem: TLS ends before Vault
  cost: Whoever runs the proxy can read every token and secret.
  mend: Pass TLS through to Vault's pods.
  change: |
    nginx.ingress.kubernetes.io/ssl-passthrough: "true"
TLS-02:
  rank: 1
  problem: The proxy holds a private key for Vault's name
  cost: Whoever takes it can pose as Vault.
  mend: Take the Secret out of the Ingress or Gateway, and have the certificate in Vault's pods alone.
TLS-03:
  rank: 3
  problem: Vault shows itself to who does not know its name
  cost: Everybody who scans the address finds out that a Vault is there.
  mend: Route by Vault's name, with another default.
TLS-04:
  rank: 1
  problem: Plain HTTP is let through, or not redirected
  cost: A client with a wrong address sends its token in clear.
  mend: Answer plain HTTP with a redirect, and pass nothing on.
TLS-05:
  rank: 1
  problem: Vault speaks plain HTTP
  cost: Tokens and secrets cross the network in clear.
  mend: Give every listener a certificate.
  change: |
    listener "tcp" {
      address       = "[::]:8200"
      tls_cert_file = "/vault/tls/tls.crt"
      tls_key_file  = "/vault/tls/tls.key"
    }
TLS-06:
  rank: 3
  problem: Old or weak TLS is accepted
  cost: Recorded traffic may be read one day.
  mend: Leave tls_min_version and tls_cipher_suites at Vault's defaults.
TLS-07:
  rank: 2
  problem: The certificate does not fit the names that are used
  cost: Clients or peers fail to connect, or have verification turned off.
  mend: Have the certificate issued for every name that stands below, and api_addr be one of them.
  change: |
    env:
      - {name: VAULT_API_ADDR, value: "https://$(VAULT_K8S_POD_NAME).vault-internal:8200"}
TLS-08:
  rank: 3
  problem: A probe does not verify Vault's certificate
  cost: A pod that shows a wrong certificate gets traffic.
  mend: Give the probe Vault's CA instead of turning verification off.
  change: |
    command: ["/bin/sh", "-ec", "VAULT_CACERT=/vault/tls/ca.crt vault status"]
TLS-09:
  rank: 1
  problem: The cluster port answers strangers
  cost: Somebody else can take part in raft.
  mend: Let nothing in front of port 8201 end its TLS.
TLS-10:
  rank: 2
  problem: A new certificate costs requests, or a restart
  cost: Every renewal is an outage.
  mend: Have Vault read its certificate anew by SIGHUP when the file changes.
TLS-11:
  rank: 2
  problem: Nobody is told before the certificate ends
  cost: One day all clients fail at once.
  mend: Alert a week before; deploy/monitoring has the rule.
TLS-12:
  rank: 3
  problem: Browsers and proxies are not told to insist on TLS
  cost: The first visit can be led to plain HTTP.
  mend: Send Strict-Transport-Security, and run an ingress controller that is maintained.
  change: |
    listener "tcp" {
      custom_response_headers {
        "default" = { "Strict-Transport-Security" = ["max-age=31536000"] }
      }
    }

OPS-09:
  rank: 2
  problem: A rollout is half way
  cost: The next pod that restarts changes its version, when nobody expects it.
  mend: Finish the rollout, standbys first; with the strategy OnDelete each pod has to be deleted.
  change: |
    kubectl delete pod POD
OPS-10:
  rank: 2
  problem: Raft counts servers that are gone, or an even number of votes
  cost: The quorum is lost one pod earlier than you think.
  mend: Remove servers whose pods are gone for good, and run three or five replicas.
  change: |
    vault operator raft list-peers
    vault operator raft remove-peer NODE
OPS-11:
  rank: 2
  problem: Vault's pods give addresses that lead nowhere
  cost: Standbys cannot pass requests on, and new pods cannot join.
  mend: Set VAULT_API_ADDR and VAULT_CLUSTER_ADDR to names of the headless Service.
  change: |
    env:
      - {name: VAULT_API_ADDR, value: "https://$(VAULT_K8S_POD_NAME).vault-internal:8200"}
      - {name: VAULT_CLUSTER_ADDR, value: "https://$(VAULT_K8S_POD_NAME).vault-internal:8201"}
OPS-12:
  rank: 2
  problem: A probe would kill a Vault that only waits
  cost: A sealed or slow pod is restarted for ever, and never opened.
  mend: Leave the liveness probe out, or have it take sealed and standby pods for alive.
  change: |
    livenessProbe:
      httpGet: {scheme: HTTPS, port: 8200, path: "/v1/sys/health?standbyok=true&perfstandbyok=true&drsecondarycode=200&sealedcode=200&uninitcode=200&removedcode=200&haunhealthycode=200"}
OPS-13:
  rank: 2
  problem: Leases and tokens pile up
  cost: A new active Vault reads them all before it serves, which can take minutes.
  mend: Find the role whose clients log in again and again, and give its tokens a short life.
  change: |
    vault write auth/kubernetes/role/ROLE token_ttl=1h token_max_ttl=24h
OPS-14:
  rank: 3
  problem: Roles give tokens that live for weeks
  cost: A stolen token is good for as long, and each login leaves one behind.
  mend: Shorten token_ttl of these roles; programs log in again.
OPS-15:
  rank: 2
  problem: Vault is about to run out of files or disk
  cost: It stops serving when it can open or write no more.
  mend: Raise the limit of open files, enlarge the volume, and rotate the audit log.
OPS-16:
  rank: 2
  problem: Vault may not review the tokens that pods log in with
  cost: Every login by Kubernetes fails.
  mend: Bind the account that reviews to system:auth-delegator.
  change: |
    kubectl create clusterrolebinding vault-token-review --clusterrole=system:auth-delegator --serviceaccount=NAMESPACE:vault
OPS-17:
  rank: 2
  problem: An address in the pods' environment is no URL
  cost: This version may take it; another one ends at its start.
  mend: Write VAULT_API_ADDR and VAULT_CLUSTER_ADDR as URLs, an IPv6 address in brackets.
OPS-18:
  rank: 2
  problem: The configuration would stop the next start
  cost: Vault runs on what it read before; the next restart of a pod is its last.
  mend: Mend the line that stands below before any pod restarts.
OPS-19:
  rank: 2
  problem: A restarted pod is not unsealed automatically
  cost: Pods that restart stay sealed until an operator acts.
  mend: Use auto-unseal or run an unsealer. If there is one, restore its keys, its access to them, or the object that a pod mounts.
OPS-20:
  rank: 2
  problem: A standby has lost the active pod
  cost: Requests that reach it fail, and it cannot take over.
  mend: Restart it; if it was removed from raft, give it an empty volume.
OPS-21:
  rank: 1
  problem: Vault's data goes with its pod
  cost: When the only pod restarts, or most of several do at once, everything is lost.
  mend: Keep the data on a volume that a claim of the StatefulSet makes.
OPS-22:
  rank: 2
  problem: A certificate or a licence is about to end
  cost: One day all clients fail at once, or Vault seals itself.
  mend: Renew it now, and find out why nobody did.
REH-01:
  rank: 2
  problem: A standby did not come back from a restart
  cost: The next upgrade of its node would have been an outage.
  mend: Mend what keeps it from coming back before anything else restarts; the log of the pod tells.
REH-02:
  rank: 2
  problem: A standby with an empty volume does not join
  cost: A lost disk is never made good, and the next loss costs the quorum.
  mend: Look whether pods reach each other on ports 8200 and 8201, and whether retry_join names them all.
REH-03:
  rank: 2
  problem: Not every pod can be the active one
  cost: A failover to it is an outage.
  mend: See what the pod said when it took over, and restart it with the configuration of the others.
REH-04:
  rank: 2
  problem: Restarting a standby costs the active pod its place
  cost: A rolling update is an outage for each pod instead of one.
  mend: Look for a preStop hook that steps the active pod down, let a pod's network outlive its Vault, and run Vault 1.18 or newer.
REH-05:
  rank: 2
  problem: A Vault that crashes in its pod stays sealed
  cost: The container restarts alone, nobody notices, and the second crash costs the quorum.
  mend: Have whoever unseals ask each Vault for sys/seal-status every few seconds, instead of waiting for new pods.
REH-06:
  rank: 3
  problem: A restarted pod waits long for its keys
  cost: Until it is unsealed the loss of one pod more is an outage, and one of all pods lasts that long.
  mend: Let whoever unseals look every few seconds, and try again at once when Vault did not listen yet.
