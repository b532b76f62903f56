# Findings recorded by vaultproof --write-accepted. Pass this file with --accepted to fail only on new ones.
# Review each entry and set its owner and reason. A finding counts again after its "until" date.
# Lost writes and checks that did not run cannot be accepted.
- check: "OPS-10"
  reason: "existing finding: The Raft cluster has dead servers or an even number of voters"
  owner: "unassigned"
  until: "2027-03-29"
