# The findings that you accept; see suites/docs/findings.md.
[]
