RES-01: 8s, median 2s
OPS-04: 90s
