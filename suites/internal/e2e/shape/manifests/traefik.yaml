# An ingress controller that terminates TLS and serves only the namespace of this shape.
apiVersion: networking.k8s.io/v1
kind: IngressClass
metadata:
  name: {{.Namespace}}
spec: {controller: traefik.io/ingress-controller}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: traefik
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{.Namespace}}-traefik
rules:
  - {apiGroups: [""], resources: [nodes], verbs: [list, watch]}
  - {apiGroups: [networking.k8s.io], resources: [ingressclasses], verbs: [list, watch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{.Namespace}}-traefik
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{.Namespace}}-traefik}
subjects: [{kind: ServiceAccount, name: traefik, namespace: {{.HelperNamespace}}}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: traefik
  namespace: {{.Namespace}}
rules:
  - {apiGroups: [""], resources: [services, secrets], verbs: [list, watch]}
  - {apiGroups: [discovery.k8s.io], resources: [endpointslices], verbs: [list, watch]}
  - {apiGroups: [networking.k8s.io], resources: [ingresses], verbs: [list, watch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: traefik
  namespace: {{.Namespace}}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: traefik}
subjects: [{kind: ServiceAccount, name: traefik, namespace: {{.HelperNamespace}}}]
---
apiVersion: v1
kind: Service
metadata:
  name: traefik
spec:
  selector: {app: traefik}
  ports: [{name: https, port: 443, targetPort: 8443}]
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: traefik
spec:
  selector: {matchLabels: {app: traefik}}
  template:
    metadata:
      labels: {app: traefik}
    spec:
      serviceAccountName: traefik
      enableServiceLinks: false
      nodeSelector: {vaultproof.dev/role: services}
      securityContext: {runAsNonRoot: true, runAsUser: 65532, runAsGroup: 65532}
      containers:
        - name: traefik
          image: {{.TraefikImage}}
          command: [/usr/local/bin/traefik]
          args:
            - --global.checkNewVersion=false
            - --global.sendAnonymousUsage=false
            - --entryPoints.websecure.address=:8443
            - --entryPoints.websecure.http.tls=true
            - --providers.kubernetesIngress.namespaces={{.Namespace}}
            - --providers.kubernetesIngress.ingressClass={{.Namespace}}
          ports: [{name: websecure, containerPort: 8443}]
