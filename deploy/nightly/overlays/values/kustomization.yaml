# The nightly run with your registry, schedule and exports. Set them in
# deploy/nightly/components/values/values.env, then run:
#
#   kubectl apply -k deploy/nightly/overlays/values
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../../base
components:
  - ../../components/values
  # Uncomment this if Chaos Mesh is not installed:
  # - ../../components/without-chaos-mesh
  # Uncomment this to fail on regressions from ConfigMap vaultproof-baseline (deploy/README.md):
  # - ../../components/baseline
