apiVersion: v2
name: vault
version: 1.2.3
