# What discovery misses, such as the unsealer; see suites/docs/configuration.md.
{}
