# A small chart with the value names and the weaknesses of HashiCorp's chart in its Raft mode.
apiVersion: v2
name: vault
version: 0.1.0
