# Ships the audit records of the hardened stack to a syslog server, with RELP over TLS. See README.md.
apiVersion: v1
kind: Namespace
metadata:
  name: vault-audit
  labels: {pod-security.kubernetes.io/enforce: privileged} # for hostPath
---
apiVersion: v1
kind: ConfigMap
metadata: {name: rsyslog, namespace: vault-audit}
data:
  rsyslog.conf: |
    # A record of more than 4 MB is truncated. Set the same limit on the server.
    global(workDirectory="/var/lib/rsyslog" maxMessageSize="4m")
    module(load="imfile")
    module(load="omrelp")
    input(type="imfile" file="/var/log/pods/vault_vault-*/vault/*.log" tag="vault-audit" ruleset="audit"
      persistStateInterval="1")
    template(name="record" type="string" string="<110>1 %timereported:::date-rfc3339% %hostname% vault-audit - - - %$.record%")

    ruleset(name="audit") {
      # A line is "TIME STREAM TAG TEXT". Vault writes its own log to stderr.
      if field($msg, 32, 2) != "stdout" then stop
      # The container runtime splits a long record, and tags its last part with F.
      set $/parts = $/parts & re_extract($msg, "^[^ ]+ [^ ]+ [PF] (.*)", 0, 1, "");
      if field($msg, 32, 3) != "F" then stop
      set $.record = $/parts;
      set $/parts = "";
      if $.record startswith "{" then {
        # Replace both names with your server's. While it is down, the node keeps up to 1 GB of records.
        # Plain syslog has no acknowledgments, and would lose records whenever the connection breaks.
        action(type="omrelp" target="syslog.example.com" port="2514" template="record"
          tls="on" tls.authMode="name" tls.permittedPeer="syslog.example.com" tls.caCert="/etc/syslog-tls/ca.crt"
          tls.myCert="/etc/syslog-tls/tls.crt" tls.myPrivKey="/etc/syslog-tls/tls.key"
          action.resumeRetryCount="-1" action.resumeInterval="5"
          queue.type="Disk" queue.filename="audit" queue.maxDiskSpace="1g" queue.checkpointInterval="1")
      }
    }
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: rsyslog, namespace: vault-audit}
spec:
  selector: {matchLabels: {app: rsyslog}}
  template:
    metadata: {labels: {app: rsyslog}}
    spec:
      automountServiceAccountToken: false
      nodeSelector: {dedicated: vault}
      tolerations: [{key: dedicated, value: vault, effect: NoSchedule}]
      containers:
        - name: rsyslog
          # Replace with an image that has rsyslog's RELP module, such as Debian with the package rsyslog-relp.
          image: registry.example.com/rsyslog:8
          command: [rsyslogd, -n, -iNONE, -f, /etc/shipper/rsyslog.conf]
          resources: {requests: {cpu: 20m, memory: 64Mi}, limits: {memory: 256Mi}}
          securityContext:
            runAsUser: 0 # the owner of the logs
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
            seccompProfile: {type: RuntimeDefault}
          volumeMounts:
            - {name: logs, mountPath: /var/log/pods, readOnly: true}
            - {name: state, mountPath: /var/lib/rsyslog}
            - {name: config, mountPath: /etc/shipper}
            - {name: tls, mountPath: /etc/syslog-tls}
      volumes:
        - {name: logs, hostPath: {path: /var/log/pods}}
        - {name: state, hostPath: {path: /var/lib/vault-audit, type: DirectoryOrCreate}}
        - {name: config, configMap: {name: rsyslog}}
        - {name: tls, secret: {secretName: syslog-tls}}
