# Fails the nightly run if it regresses from the report.json in a ConfigMap. Use a baseline with
# many trials, such as the last certification:
#
#   kubectl apply -k deploy/nightly/base
#   kubectl create configmap vaultproof-baseline -n vaultproof-system --from-file=report.json=artifacts/latest/report.json
#   kubectl apply -k deploy/nightly/overlays/baseline
#
# This overlay sets no registry. Add components/values to it, or components/baseline to overlays/values.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../../base
components:
  - ../../components/baseline
