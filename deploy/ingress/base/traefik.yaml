apiVersion: apps/v1
kind: Deployment
metadata:
  name: traefik
  labels:
    app.kubernetes.io/name: traefik
    app.kubernetes.io/part-of: ingress
spec:
  # Losing one replica causes no downtime.
  replicas: 2
  selector:
    matchLabels:
      app.kubernetes.io/name: traefik
  strategy:
    rollingUpdate:
      maxUnavailable: 0
      maxSurge: 1
  template:
    metadata:
      labels:
        app.kubernetes.io/name: traefik
        app.kubernetes.io/part-of: ingress
        # Vault's network policy requires this label.
        vaultproof.dev/client: vault
    spec:
      serviceAccountName: traefik
      # The token is mounted explicitly; see the volume below.
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 20
      # Vault's Service name is fully qualified, so skip the search domains.
      dnsConfig:
        options:
          - name: ndots
            value: "1"
      affinity:
        podAntiAffinity:
          # Preferred, not required: a small cluster may have only one node for both pods.
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    app.kubernetes.io/name: traefik
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        # Group that may read the projected token.
        fsGroup: 65532
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: traefik
          image: traefik:v3.7.23
          imagePullPolicy: IfNotPresent
          command: ["/usr/local/bin/traefik"]
          # There is no dashboard, no API and no metrics port.
          args:
            - --global.checkNewVersion=false
            - --global.sendAnonymousUsage=false
            - --log.format=json
            - --log.level=INFO
            # Redirect all plain HTTP to HTTPS. The provider creates no HTTP router for a
            # passthrough Ingress, so the redirect must be here. The port is the Service's, not the
            # container's.
            - --entryPoints.web.address=:8000
            - --entryPoints.web.http.redirections.entryPoint.to=:443
            - --entryPoints.web.http.redirections.entryPoint.scheme=https
            - --entryPoints.web.http.redirections.entryPoint.permanent=true
            # Ingress routes use only this entry point.
            - --entryPoints.websecure.address=:8443
            - --entryPoints.websecure.asDefault=true
            # Only for the kubelet's probes.
            - --entryPoints.health.address=:8082
            - --ping.entryPoint=health
            # Watch only this namespace.
            - --providers.kubernetesIngressNGINX.watchNamespace=ingress
            - --providers.file.filename=/etc/traefik/routes.toml
            - --providers.file.watch=false
          ports:
            # Above 1024: no capability is needed to listen there.
            - name: web
              containerPort: 8000
            - name: websecure
              containerPort: 8443
            - name: health
              containerPort: 8082
          resources:
            requests:
              cpu: 20m
              memory: 64Mi
            limits:
              memory: 256Mi
          readinessProbe:
            httpGet:
              port: health
              path: /ping
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 2
          livenessProbe:
            httpGet:
              port: health
              path: /ping
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            runAsNonRoot: true
            capabilities:
              drop: ["ALL"]
            seccompProfile:
              type: RuntimeDefault
          volumeMounts:
            - name: config
              mountPath: /etc/traefik
              readOnly: true
            - name: kube-api-access
              mountPath: /var/run/secrets/kubernetes.io/serviceaccount
              readOnly: true
            - name: tmp
              mountPath: /tmp
      volumes:
        - name: config
          configMap:
            name: traefik-config
        - name: tmp
          emptyDir:
            medium: Memory
            sizeLimit: 16Mi
        - name: kube-api-access
          projected:
            defaultMode: 0o440
            sources:
              - serviceAccountToken:
                  path: token
                  expirationSeconds: 3600
              - configMap:
                  name: kube-root-ca.crt
                  items:
                    - key: ca.crt
                      path: ca.crt
              - downwardAPI:
                  items:
                    - path: namespace
                      fieldRef:
                        fieldPath: metadata.namespace
