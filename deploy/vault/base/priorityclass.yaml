apiVersion: scheduling.k8s.io/v1
kind: PriorityClass
metadata:
  name: vaultproof-vault
# Below the system classes (2,000,000,000) and above Vault's clients. They cannot start without
# Vault, so they must not preempt it.
value: 1000000000
preemptionPolicy: PreemptLowerPriority
description: Vault servers; their clients depend on them.
