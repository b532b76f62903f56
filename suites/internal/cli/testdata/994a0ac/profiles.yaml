release: [audit, ACT-0*, "!ACT-05"]
