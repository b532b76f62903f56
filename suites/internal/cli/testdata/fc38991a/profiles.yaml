release: ["BOOT-0[1-3]", OPS-04, OPS-05, "!TEN-10"]
