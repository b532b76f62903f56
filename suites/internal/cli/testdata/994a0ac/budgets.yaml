RES-01: 8s, median 2s
RES-02: 12s
