host: vault.example.com
custody: {project: p}
snapshots: none
